/** Tests `qm guest exec` and `qm guest passwd` against an HTTP server on a real Unix socket. */
import { expect, it } from 'vitest';
import { runTest, type TestRun } from '../test-support.ts';
import { fakeDaemon } from '../testing/daemon-testbed.ts';

const daemon = fakeDaemon();

const run = (words: string, options: TestRun = {}) =>
  runTest(words.split(' '), { socket: daemon.socket, sleep: async () => {}, ...options });

const agent = '/nodes/pve1/qemu/100/agent';

/** Simulates a guest program that reports its exit on poll number `polls`. */
function programEndsAfter(polls: number): void {
  let pollCount = 0;
  daemon.handle = ({ path }) => {
    if (path === `${agent}/exec`) return { body: { data: { pid: 7 } } };
    pollCount++;
    const ended = pollCount >= polls;
    return { body: { data: ended ? { exited: 1, exitcode: 3, 'out-data': 'a\n' } : { exited: 0 } } };
  };
}

it('sends the arguments unchanged, polls until exit and prints the result', async () => {
  programEndsAfter(3);
  const { code, out } = await run('qm guest exec 100 -- ls -l /');
  expect(code).toBe(0);
  expect(JSON.parse(out)).toEqual({ exited: 1, exitcode: 3, 'out-data': 'a\n' });
  const [exec, ...statusRequests] = daemon.received;
  expect(exec?.params.getAll('command')).toEqual(['ls', '-l', '/']);
  expect(
    statusRequests.map((request) => `${request.verb} ${request.path} ${request.params.get('pid')}`),
  ).toEqual(Array.from({ length: 3 }, () => `GET ${agent}/exec-status 7`));
});

it('prints the PID when it runs asynchronously or times out', async () => {
  programEndsAfter(Number.POSITIVE_INFINITY);
  expect(JSON.parse((await run('qm guest exec 100 --synchronous 0 sleep')).out)).toEqual({ pid: 7 });
  expect(daemon.received).toHaveLength(1);
  const late = await run('qm guest exec 100 --timeout 1 sleep', {
    sleep: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
  });
  expect(JSON.parse(late.out)).toEqual({ pid: 7 });
  expect(late.err).toMatch(/still runs after 1 s/);
  expect((await run('qm guest exec 100 --synchronous 0 --timeout 5 sleep')).code).toBe(2);
});

it('forwards stdin with --pass-stdin', async () => {
  programEndsAfter(1);
  await run('qm guest exec 100 --pass-stdin 1 -- cat', {
    readInput: async () => Buffer.from('from outside'),
  });
  expect(daemon.received[0]?.params.get('input-data')).toBe('from outside');
});

it('prompts for the password of a guest user', async () => {
  daemon.handle = () => ({ body: { data: { result: {} } } });
  expect(await run('qm guest passwd 100 debian')).toMatchObject({ code: 0, out: '' });
  expect(daemon.received[0]?.params.get('password')).toBe('secret');
});
