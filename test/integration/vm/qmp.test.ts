/** Tests the QMP client against a real QEMU process and the agent client against a real guest agent. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { withAgentSocket } from '../../../packages/server/src/guests/qemu/agent/agent-client.ts';
import { connectQmp, type QmpClient } from '../../../packages/server/src/guests/qemu/qmp/client.ts';

let folder: string;
const children: ChildProcess[] = [];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-qmp-'));
});
afterEach(async () => {
  for (const child of children.splice(0)) {
    const ended = new Promise((resolve) => child.once('exit', resolve));
    if (child.exitCode === null && child.signalCode === null && child.kill('SIGKILL')) await ended;
  }
  rmSync(folder, { recursive: true, force: true });
});

const socketPath = () => join(folder, 'qmp');

function startQemu(): ChildProcess {
  const qmp = `unix:${socketPath()},server=on,wait=off`;
  const machine = ['-machine', 'pc', '-accel', 'tcg', '-m', '32', '-display', 'none', '-nodefaults', '-S'];
  const child = spawn('qemu-system-x86_64', [...machine, '-qmp', qmp], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  children.push(child);
  return child;
}

async function start(): Promise<{ qemu: ChildProcess; qmp: QmpClient }> {
  const qemu = startQemu();
  return { qemu, qmp: await connectQmp(socketPath(), { timeout: 10_000, waitForSocket: true }) };
}

describe('connectQmp', () => {
  it('waits for the socket while QEMU starts and reports the QEMU version', async () => {
    const { qmp } = await start();
    expect(qmp.greeting.version.qemu.major).toBeGreaterThanOrEqual(7);
    const version = await qmp.execute<{ qemu: { major: number } }>('query-version');
    expect(version.qemu).toEqual(qmp.greeting.version.qemu);
  });

  it('fails immediately when nothing listens on the socket', async () => {
    await expect(connectQmp(socketPath())).rejects.toMatchObject({
      code: 'unavailable',
      message: expect.stringContaining(`cannot connect to '${socketPath()}': nobody listens there`),
    });
  });

  it('stops waiting for the socket when the timeout expires', async () => {
    const started = Date.now();
    const attempt = connectQmp(socketPath(), { timeout: 200, waitForSocket: true });
    await expect(attempt).rejects.toThrow('nobody listens there (waited 200 ms)');
    expect(Date.now() - started).toBeLessThan(1_000);
  });

  it('stops waiting for the socket when the signal is aborted', async () => {
    const stop = new AbortController();
    const attempt = connectQmp(socketPath(), { timeout: 60_000, waitForSocket: true, signal: stop.signal });
    setTimeout(() => stop.abort(), 50);
    await expect(attempt).rejects.toMatchObject({
      code: 'failed',
      message: expect.stringContaining('aborted'),
    });
  });

  it('connects despite a stale socket left by a killed QEMU', async () => {
    const first = await start();
    first.qemu.kill('SIGKILL');
    // The listening socket can outlive the connection, and would accept the next client.
    await once(first.qemu, 'exit');
    expect(existsSync(socketPath())).toBe(true);
    const { qmp } = await start();
    expect(await qmp.execute('query-status')).toMatchObject({ status: 'prelaunch' });
  });

  it('times out with a hint when another client is already connected', async () => {
    await start();
    await expect(connectQmp(socketPath(), { timeout: 300 })).rejects.toThrow(
      /did not greet.*is another client connected\? within \d+ ms/,
    );
  });
});

describe('execute', () => {
  it('rejects with the error message and error class from QEMU', async () => {
    const { qmp } = await start();
    await expect(qmp.execute('device_del', { id: 'nothing' })).rejects.toMatchObject({
      name: 'QmpError',
      qmpClass: 'DeviceNotFound',
      command: 'device_del',
      message: "QEMU refused 'device_del': Device 'nothing' not found",
    });
    await expect(qmp.execute('no-such-command')).rejects.toMatchObject({ qmpClass: 'CommandNotFound' });
    expect(await qmp.execute('query-status')).toMatchObject({ status: 'prelaunch' });
  });

  it('matches responses to concurrent commands, including large responses', async () => {
    const { qmp } = await start();
    const names = Array.from({ length: 20 }, (_, i) => `object${i}`);
    await Promise.all(names.map((id) => qmp.execute('object-add', { 'qom-type': 'iothread', id })));
    const types = await Promise.all([
      qmp.execute<unknown[]>('query-qmp-schema'),
      ...names.map((id) => qmp.execute('qom-get', { path: `/objects/${id}`, property: 'type' })),
    ]);
    expect((types[0] as unknown[]).length).toBeGreaterThan(500);
    expect(types.slice(1)).toEqual(names.map(() => 'iothread'));
  });

  it('rejects pending and later commands when QEMU dies', async () => {
    const { qemu, qmp } = await start();
    qemu.kill('SIGSTOP');
    const pending = qmp.execute('query-status');
    qemu.kill('SIGKILL');
    await expect(pending).rejects.toMatchObject({
      code: 'unavailable',
      message: expect.stringContaining('query-status'),
    });
    await qmp.closed;
    await expect(qmp.execute('query-status')).rejects.toMatchObject({ code: 'unavailable' });
  });

  it('remains usable after a command times out or is aborted', async () => {
    const { qemu, qmp } = await start();
    qemu.kill('SIGSTOP');
    await expect(qmp.execute('query-status', {}, { timeout: 100 })).rejects.toThrow(
      "QEMU did not answer 'query-status' within 100 ms",
    );
    const stop = new AbortController();
    const aborted = qmp.execute('query-status', {}, { signal: stop.signal });
    stop.abort();
    await expect(aborted).rejects.toThrow('aborted');
    qemu.kill('SIGCONT');
    expect(await qmp.execute('query-version')).toHaveProperty('qemu');
  });
});

describe('events', () => {
  it('delivers timestamped events until the listener unsubscribes', async () => {
    const { qmp } = await start();
    const seen: string[] = [];
    const unsubscribe = qmp.onEvent((event) => {
      seen.push(event.event);
      expect(Math.abs(event.time - Date.now())).toBeLessThan(10_000);
    });
    const resumed = qmp.waitForEvent('RESUME', { timeout: 5_000 });
    await qmp.execute('cont');
    expect(await resumed).toMatchObject({ event: 'RESUME', data: {} });
    await qmp.execute('stop');
    expect(seen).toEqual(['RESUME', 'STOP']);
    unsubscribe();
    await qmp.execute('cont');
    expect(seen).toHaveLength(2);
  });

  it('resolves a wait on a matching event and rejects other waits when QEMU exits', async () => {
    const { qmp } = await start();
    const where = (event: { data: object }) =>
      'reason' in event.data && event.data.reason === 'host-qmp-quit';
    const shutdown = qmp.waitForEvent('SHUTDOWN', { timeout: 5_000, where });
    const never = qmp.waitForEvent('BLOCK_JOB_COMPLETED', { timeout: 5_000 });
    never.catch(() => {});
    await qmp.execute('quit');
    expect((await shutdown).data).toMatchObject({ guest: false });
    await expect(never).rejects.toMatchObject({ code: 'unavailable' });
    await qmp.closed;
  });

  it('times out when the expected event does not arrive', async () => {
    const { qmp } = await start();
    await expect(qmp.waitForEvent('STOP', { timeout: 50 })).rejects.toThrow(
      'no event STOP from QEMU within 50 ms',
    );
  });
});

const agentProgram = ['/usr/sbin/qemu-ga', '/usr/bin/qemu-ga'].find(existsSync);
const root = process.getuid?.() === 0;

/** Runs a real agent on a Unix socket, as an unprivileged user so that it cannot harm the test host. */
describe.skipIf(!agentProgram || !root)('guest agent sessions (needs qemu-guest-agent and root)', () => {
  const path = () => join(folder, 'qga');
  const callAgent = (command: string, args = {}, timeout = 10_000) =>
    withAgentSocket(path(), (agent) => agent.call(command, args), { timeout });

  async function startAgent(): Promise<ChildProcess> {
    const dangerous =
      'guest-shutdown,guest-suspend-disk,guest-suspend-ram,guest-suspend-hybrid,guest-fsfreeze-freeze';
    const files = ['-p', path(), '-t', folder, '-f', join(folder, 'pid')];
    chownSync(folder, 65534, 65534);
    const options = { stdio: 'ignore', uid: 65534, gid: 65534 } as const;
    const child = spawn(agentProgram ?? '', ['-m', 'unix-listen', '-b', dangerous, ...files], options);
    children.push(child);
    for (let i = 0; i < 250 && !existsSync(path()); i++)
      await new Promise((resolve) => setTimeout(resolve, 20));
    return child;
  }

  it("returns the agent's response", async () => {
    await startAgent();
    expect(await callAgent('guest-ping')).toEqual({});
    expect(await callAgent('guest-get-osinfo')).toMatchObject({ id: 'debian' });
    expect(await callAgent('guest-get-time')).toBeGreaterThan(1.6e18);
  });

  it("rejects with the agent's error message", async () => {
    await startAgent();
    await expect(callAgent('guest-file-open', { path: '/no/such/file' })).rejects.toMatchObject({
      name: 'AgentError',
      message: expect.stringContaining('/no/such/file'),
    });
    // `guest-shutdown` sends a response only on failure. It fails here because the command is blocked.
    await expect(callAgent('guest-shutdown', { mode: 'halt' })).rejects.toMatchObject({
      message: expect.stringContaining('guest-shutdown'),
    });
  });

  it('recovers from a partial command left by another client', async () => {
    await startAgent();
    await new Promise<void>((resolve) => {
      const abruptClient = connect(path(), () =>
        abruptClient.end('{"execute":"guest-pi', () => abruptClient.destroy()),
      );
      abruptClient.once('close', () => resolve());
    });
    expect(await callAgent('guest-ping')).toEqual({});
  });

  it('serializes concurrent callers', async () => {
    await startAgent();
    const responses = await Promise.all(Array.from({ length: 5 }, () => callAgent('guest-ping')));
    expect(responses).toEqual([{}, {}, {}, {}, {}]);
  });

  it('reports that the agent is not running when the socket is missing, stale or unresponsive', async () => {
    const notRunning = { code: 'state', message: 'QEMU guest agent is not running' };
    await expect(callAgent('guest-ping')).rejects.toMatchObject(notRunning);
    const agent = await startAgent();
    agent.kill('SIGSTOP');
    const started = Date.now();
    await expect(callAgent('guest-ping', {}, 300)).rejects.toMatchObject({
      code: 'state',
      message: 'QEMU guest agent is not running: no answer within 300 ms, it may be busy or hang',
    });
    expect(Date.now() - started).toBeLessThan(1_500);
    agent.kill('SIGKILL');
    await new Promise((resolve) => agent.once('exit', resolve));
    await expect(callAgent('guest-ping')).rejects.toMatchObject(notRunning);
  });
});
