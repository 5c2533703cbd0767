import { expect, it } from 'vitest';
import { run } from './exec.ts';

it('rejects on timeout even if a grandchild process keeps the output open', async () => {
  const startedAt = performance.now();
  // Simulates a program blocked on a dead disk, whose output stays open after the kill.
  const work = run('sh', ['-c', 'sleep 20 & wait'], { timeout: 100 });
  await expect(work).rejects.toThrow('sh did not end within 0.1 seconds');
  expect(performance.now() - startedAt).toBeLessThan(15_000);
});

it('tells a timeout from a kill by another process', async () => {
  await expect(run('sleep', ['20'], { timeout: 50 })).rejects.toThrow(
    'sleep did not end within 0.05 seconds',
  );
  await expect(run('sh', ['-c', 'kill -9 $$'], { timeout: 20_000 })).rejects.toThrow('sh ended by SIGKILL');
});

it('streams input to a program without leaking event listeners', async () => {
  const warnings: string[] = [];
  const recordWarning = ({ name }: Error) => void warnings.push(name);
  process.on('warning', recordWarning);
  const inputFrom = (async function* () {
    for (let part = 0; part < 20; part++) yield Buffer.alloc(1024 ** 2);
  })();
  expect((await run('sh', ['-c', 'wc -c'], { inputFrom })).stdout.trim()).toBe(String(20 * 1024 ** 2));
  process.off('warning', recordWarning);
  expect(warnings).toEqual([]);
});
