import { execFileSync, spawnSync } from 'node:child_process';
import { EventEmitter } from 'node:events';
import { expect, test, vi } from 'vitest';
import { guarded, recordUnexpected, reportUnexpected, unexpectedErrors } from './unexpected-errors.ts';

/** Bundles a script and runs it in a separate process. */
function runScript(input: string): { status: number | null; lines: string[] } {
  const options = ['--bundle', '--platform=node', '--format=esm'];
  const bundle = execFileSync('node_modules/.bin/esbuild', options, { input, encoding: 'utf8' });
  const { status, stdout } = spawnSync(process.execPath, ['--expose-gc', '--input-type=module', '-'], {
    input: bundle,
    encoding: 'utf8',
  });
  return { status, lines: stdout.trim().split('\n') };
}

test('records an exception in a guarded callback and runs its cleanup without affecting other listeners', () => {
  const report = vi.fn();
  reportUnexpected(report);
  const source = new EventEmitter();
  const end = vi.fn();
  const other = vi.fn();
  const error = new Error('not expected');
  source.on(
    'data',
    guarded(
      'a console',
      () => {
        throw error;
      },
      end,
    ),
  );
  source.on('data', other);
  const before = unexpectedErrors().count;
  source.emit('data');
  expect(end).toHaveBeenCalledOnce();
  expect(other).toHaveBeenCalledOnce();
  expect(report).toHaveBeenCalledWith(error, 'a console');
  expect(unexpectedErrors()).toMatchObject({
    count: before + 1,
    last: { message: 'not expected', where: 'a console' },
  });
});

test('counts every repeated error but rate-limits reports', () => {
  const report = vi.fn();
  reportUnexpected(report);
  const before = unexpectedErrors().count;
  for (let i = 0; i < 1000; i++) recordUnexpected(new Error('again'), 'a timer');
  expect(unexpectedErrors().count).toBe(before + 1000);
  // The loop may span two one-minute windows.
  expect(report.mock.calls.length).toBeLessThanOrEqual(60);
});

test('does not throw when the reporter fails', () => {
  reportUnexpected(() => {
    throw new Error('the disk is full');
  });
  recordUnexpected(new Error('first'), 'a timer');
});

test('fails only the call whose callback throws', () => {
  const script = `
    import { keepServing, rejectOnCallbackError, unexpectedErrors } from ${JSON.stringify(new URL('./unexpected-errors.ts', import.meta.url).pathname)};
    keepServing();
    const call = (name, fails) => rejectOnCallbackError(() => new Promise((resolve) => {
      setTimeout(() => { if (fails) throw new Error(name); setTimeout(() => resolve(name), 20); }, 5);
    })).then((value) => 'answered ' + value, (error) => 'failed ' + error.message);
    const answers = await Promise.all([call('one', false), call('two', true), call('three', false)]);
    console.log(answers.join(', '), unexpectedErrors().count);`;
  expect(runScript(script)).toEqual({ status: 0, lines: ['answered one, failed two, answered three 1'] });
});

test('keepServing survives exceptions in timers, sockets and promises', () => {
  const script = `
    import { connect, createServer } from 'node:net';
    import { keepServing, reportUnexpected, unexpectedErrors } from ${JSON.stringify(new URL('./unexpected-errors.ts', import.meta.url).pathname)};
    keepServing();
    reportUnexpected((error) => console.log(error.message));
    setTimeout(() => { throw new Error('timer'); }, 1);
    setTimeout(() => void Promise.reject(new Error('promise')), 20);
    const server = createServer((socket) => socket.on('data', () => { throw new Error('socket'); }));
    server.listen(0, '127.0.0.1', () => connect(server.address().port, '127.0.0.1').write('x'));
    setInterval(() => { if (unexpectedErrors().count < 3) return; console.log(unexpectedErrors().count); process.exit(0); }, 20);
    setTimeout(() => process.exit(1), 30_000);`;
  const { status, lines } = runScript(script);
  expect(status).toBe(0);
  expect(lines.at(-1)).toBe('3');
  expect(lines.slice(0, 3).sort()).toEqual(['promise', 'socket', 'timer']);
});

test('surviveLeakedFiles records a file that was never closed, and exits on any other exception', () => {
  const script = `
    import { open } from 'node:fs/promises';
    import { reportUnexpected, surviveLeakedFiles } from ${JSON.stringify(new URL('./unexpected-errors.ts', import.meta.url).pathname)};
    surviveLeakedFiles();
    reportUnexpected((error, where) => {
      console.log(where);
      setTimeout(() => { throw new Error('other'); });
    });
    void open('/dev/null');
    setInterval(() => gc(), 20);
    setTimeout(() => process.exit(2), 30_000);`;
  expect(runScript(script)).toEqual({ status: 1, lines: ['the garbage collector'] });
});
