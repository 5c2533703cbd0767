import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { run } from './exec.ts';
import { pausableInput, pauseWriterWhile } from './pause-when-full.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

it('pauses a program and its children while mustWait returns true', async () => {
  let mustWait = false;
  let pid = '';
  let feed = () => {};
  const fed = new Promise<void>((resolve) => {
    feed = resolve;
  });
  const program = run('sh', ['-c', `sh -c 'echo $$; read line; echo $line'; true`], {
    inputFrom: (async function* () {
      await fed;
      yield Buffer.from('done\n');
    })(),
    mustWait: async () => mustWait,
    onLine: (line) => {
      pid ||= line;
    },
  });
  const state = () => /^State:\s+(\w)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
  await vi.waitFor(() => expect(pid).not.toBe(''), { timeout: 10_000 });
  mustWait = true;
  await vi.advanceTimersByTimeAsync(5000);
  await vi.waitFor(() => expect(state()).toBe('T'), { timeout: 10_000 });
  mustWait = false;
  await vi.advanceTimersByTimeAsync(5000);
  feed();
  expect((await program).stdout).toBe(`${pid}\ndone\n`);
});

it('stays paused when the check fails and resumes when monitoring stops', async () => {
  const results = [async () => true, () => Promise.reject(new Error('no answer')), async () => true];
  const held: boolean[] = [];
  const end = pauseWriterWhile(
    () => (results.shift() ?? (async () => true))(),
    (isHeld) => void held.push(isHeld),
  );
  await vi.advanceTimersByTimeAsync(12_000);
  expect(held).toEqual([true]);
  end();
  await vi.advanceTimersByTimeAsync(12_000);
  expect(held).toEqual([true, false]);
});

it('passes a stream through, pauses it when required and aborts while paused', async () => {
  vi.useRealTimers();
  const input = async function* () {
    yield* [1, 2];
  };
  const stop = new AbortController();
  const free = pausableInput(input(), async () => false, stop.signal);
  expect([(await free.next()).value, (await free.next()).value]).toEqual([1, 2]);
  const held = pausableInput(input(), async () => true, stop.signal).next();
  await expect(Promise.race([held, new Promise((resolve) => setTimeout(resolve, 50, 'held'))])).resolves.toBe(
    'held',
  );
  stop.abort();
  await expect(held).rejects.toThrow(/abort/i);
});
