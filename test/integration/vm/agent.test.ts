/**
 * Tests the guest agent API with real QEMU and a real qemu-ga, including an agent that hangs. The guest has
 * no agent, so the test runs qemu-ga on the host. The socket of that qemu-ga replaces the VM's agent socket.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { chown, mkdir, readFile, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { ApiSession } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';

let node: TestNode;
let admin: ApiSession;
let agent: ChildProcess | undefined;

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  // An ISA serial port is reported as open from the start, whether or not an agent is listening.
  await admin.run('POST', `${node.path}/qemu`, { vmid: 400, memory: 64, agent: 'enabled=1,type=isa' });
  await admin.run('POST', `${node.path}/qemu`, { vmid: 401, memory: 64, agent: 1 });
  await admin.run('POST', `${node.path}/qemu`, { vmid: 402, memory: 64 });
  for (const vmid of [400, 401, 402]) await admin.run('POST', `${node.path}/qemu/${vmid}/status/start`);
});
afterAll(async () => {
  agent?.kill('SIGKILL');
  await node?.stop();
});

const path = (vmid: number, command = '') => `${node.path}/qemu/${vmid}/agent${command}`;
const guestFile = () => join(node.dataDir, 'run/qemu/guest-file');
const result = async <T>(call: Promise<{ result: T }>) => (await call).result;

/** Starts a real qemu-ga that listens on the agent socket path of VM 400. */
async function startAgent(): Promise<void> {
  const socket = node.guestSocket(400, 'qga');
  await rm(socket, { force: true });
  const state = join(node.dataDir, 'run/qemu/agent');
  await mkdir(state, { recursive: true });
  await chown(state, 65534, 65534);
  await chown(join(node.dataDir, 'run/qemu'), 65534, 65534);
  const blocked =
    'guest-shutdown,guest-suspend-disk,guest-suspend-ram,guest-suspend-hybrid,guest-fsfreeze-freeze';
  const args = ['-m', 'unix-listen', '-b', blocked, '-p', socket, '-t', state, '-f', join(state, 'pid')];
  agent = spawn('/usr/sbin/qemu-ga', args, { stdio: 'ignore', uid: 65534, gid: 65534 });
  // The socket file appears before the agent listens on it.
  const responds = async () => (await admin.request('POST', path(400, '/ping'))).status === 200;
  await waitFor(responds, { timeout: 10, what: 'the first response of the agent' });
}

describe('without a guest agent', () => {
  test('fails immediately if the agent is not configured, the agent is not running or the VM does not exist', async () => {
    expect((await admin.request('POST', path(402, '/ping'))).reason).toMatch(
      /^No QEMU guest agent configured/,
    );
    const started = Date.now();
    expect((await admin.request('POST', path(401, '/ping'))).reason).toBe('QEMU guest agent is not running');
    expect(Date.now() - started).toBeLessThan(1500);
    expect((await admin.request('POST', path(499, '/ping'))).reason).toMatch(/does not exist|not running/);
  });

  test('times out all concurrent requests when the channel does not respond', async () => {
    const answers = await Promise.all([1, 2].map(() => admin.request('POST', path(400, '/ping'))));
    for (const answer of answers)
      expect(answer.reason).toMatch(/^QEMU guest agent is not running: no answer/);
  });
});

describe('with a guest agent', () => {
  beforeAll(startAgent);

  test('responds to queries, including concurrent ones', async () => {
    expect(await result(admin.call('POST', path(400, '/ping')))).toEqual({});
    expect(await result(admin.get(path(400, '/get-osinfo')))).toMatchObject({ id: 'debian' });
    expect(await result(admin.call('POST', path(400), { command: 'get-host-name' }))).toHaveProperty(
      'host-name',
    );
    const many = Array.from({ length: 8 }, () => admin.request('POST', path(400, '/ping')));
    expect((await Promise.all(many)).map((answer) => answer.status)).toEqual(Array(8).fill(200));
    const index = await admin.get<{ name: string }[]>(path(400));
    expect(index.map((entry) => entry.name)).toEqual(
      expect.arrayContaining(['exec', 'fstrim', 'suspend-ram']),
    );
  });

  test('runs a command with arguments and stdin, and returns its exit code and output', async () => {
    const { pid } = await admin.call<{ pid: number }>('POST', path(400, '/exec'), {
      command: ['/bin/sh', '-c', 'cat; echo "ü $1" >&2; exit 3', 'sh', 'a b'],
      'input-data': 'from outside',
    });
    const finalStatus = await waitFor(
      async () => {
        const status = await admin.get<{ exited: number }>(path(400, '/exec-status'), { pid });
        return status.exited === 1 ? status : undefined;
      },
      { timeout: 10, what: 'the end of the program' },
    );
    expect(finalStatus).toMatchObject({ exitcode: 3, 'out-data': 'from outside', 'err-data': 'ü a b\n' });
    const single = await admin.call<{ pid: number }>('POST', path(400, '/exec'), { command: '/bin/true' });
    expect(single.pid).toBeGreaterThan(0);
    const unknown = await admin.request('GET', path(400, '/exec-status'), { pid: 999999 });
    expect(unknown.reason).toMatch(/^Agent error: /);
    const { stdout } = await node.cli('qm', 'guest', 'exec', '400', '--', '/bin/echo', '-n', 'hello');
    expect(JSON.parse(stdout)).toMatchObject({ exitcode: 0, 'out-data': 'hello' });
  });

  test('writes and reads text and binary files, reads ranges and truncates oversized content', async () => {
    const file = guestFile();
    await admin.call('POST', path(400, '/file-write'), { file, content: 'Grüße 旅館\n' });
    expect(await readFile(file, 'utf8')).toBe('Grüße 旅館\n');
    const read = (params = {}) => admin.get(path(400, '/file-read'), { file, ...params });
    expect(await read()).toEqual({ content: 'Grüße 旅館\n', 'bytes-read': 15 });
    expect(await read({ offset: 1, count: 2 })).toEqual({
      content: 'r\u00c3',
      'bytes-read': 2,
      truncated: 1,
    });
    expect(await read({ count: 15 })).toEqual({ content: 'Grüße 旅館\n', 'bytes-read': 15 });
    await admin.call('POST', path(400, '/file-write'), { file, content: '/wAB', encode: 0 });
    expect([...(await readFile(file))]).toEqual([255, 0, 1]);
    expect(await read({ decode: 0 })).toEqual({ content: '/wAB', 'bytes-read': 3 });
    const missing = await admin.request('GET', path(400, '/file-read'), { file: '/no/such/file' });
    expect([missing.status, missing.reason]).toEqual([
      500,
      expect.stringMatching(/^Agent error: .*no.such.file/),
    ]);
    const zeros = await admin.get<{ content: string }>(path(400, '/file-read'), {
      file: '/dev/zero',
      decode: 0,
    });
    expect(zeros).toMatchObject({ 'bytes-read': 16 * 1024 * 1024, truncated: 1 });
  });

  test("returns the agent's error for a blocked command and rejects invalid requests", async () => {
    const freeze = await admin.request('POST', path(400, '/fsfreeze-freeze'));
    expect([freeze.status, freeze.reason]).toEqual([
      500,
      expect.stringMatching(/^Agent error: .*guest-fsfreeze-freeze/),
    ]);
    expect((await admin.request('POST', path(400), { command: 'exec' })).status).toBe(400);
    expect(
      (await admin.request('POST', path(400, '/set-user-password'), { username: 'x', password: '1' })).status,
    ).toBe(400);
  });

  test("recovers from another client's partial command and times out while the agent hangs", async () => {
    const otherClient = connect(node.guestSocket(400, 'qga'));
    await new Promise<void>((done) => otherClient.write('{"execute":"guest-pi', () => done()));
    otherClient.destroy();
    expect((await admin.request('POST', path(400, '/ping'))).status).toBe(200);
    agent?.kill('SIGSTOP');
    expect((await admin.request('POST', path(400, '/ping'))).reason).toMatch(
      /^QEMU guest agent is not running: no answer/,
    );
    agent?.kill('SIGCONT');
    expect((await admin.request('POST', path(400, '/ping'))).status).toBe(200);
  });
});
