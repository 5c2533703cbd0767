/**
 * Tests the migration tunnel, and interrupts migrations through it at many points. The QEMU processes run without a
 * node, so that the points can be a millisecond apart. With QEMU 10, the memory uses several channels.
 *
 * @module-tag safety
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { guestAccount } from '../../../packages/server/src/guests/qemu/guest-account.ts';
import { connectQmp, type QmpClient } from '../../../packages/server/src/guests/qemu/qmp/client.ts';
import {
  settledStatus,
  waitForMigrationStatus,
} from '../../../packages/server/src/guests/qemu/qmp/migration-job.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { commandLine } from '../../../packages/server/src/host/process/procfs.ts';
import { newKey, tunnelSocket } from '../../../packages/server/src/migration/qemu/channel.ts';
import { connectMemory } from '../../../packages/server/src/migration/qemu/destination.ts';
import { Listener, listenInQemu } from '../../../packages/server/src/migration/qemu/listener.ts';
import {
  memoryChannels,
  setMemoryChannels,
} from '../../../packages/server/src/migration/qemu/memory-channels.ts';
import { prepareSending } from '../../../packages/server/src/migration/qemu/send-running.ts';
import { stopSending } from '../../../packages/server/src/migration/qemu/source-cleanup.ts';
import { parallelConnections } from '../../../packages/server/src/transfer/connection-settings.ts';
import * as ports from '../../../packages/server/src/transfer/free-port.ts';
import { type Tunnels, withTunnels } from '../../../packages/server/src/transfer/tunnel.ts';
import { startNode } from '../../support/node/node.ts';
import { sleep } from '../../support/node/wait.ts';

const host = '127.0.0.1';
const folder = mkdtempSync(join(tmpdir(), 'rytun-'));
const paths = dataPaths(folder);
const task = { signal: new AbortController().signal, log() {} };
const waitOptions = { timeout: 60_000, interval: 10 };

beforeAll(async () => {
  // A node creates the account of the guests.
  await (await startNode({ name: 'tunnel' })).stop();
  mkdirSync(paths.qemuRun, { recursive: true });
  for (const path of [folder, paths.run]) chmodSync(path, 0o755);
  chownSync(paths.qemuRun, guestAccount().uid, guestAccount().gid);
});
afterAll(() => rmSync(folder, { recursive: true }));

describe('tunnel', () => {
  const socketAt = (name: string) => ({
    path: join(folder, name),
    uid: 0,
    gid: 0,
    runAs: 1_100_000_100,
    root: folder,
  });

  /** Returns a connection that leads to `serve`. */
  async function connectThrough(tunnels: Tunnels, serve: (socket: Socket) => void, clientKey?: string) {
    const key = newKey();
    const address = { host, key, port: await tunnels.listen(socketAt('server'), { host, key }) };
    createServer({ allowHalfOpen: true }, serve).listen(socketAt('server').path).unref();
    const path = await tunnels.open('client', socketAt('client'), {
      ...address,
      key: clientKey ?? address.key,
    });
    return connect(path);
  }

  test('carries data in both directions across a renewal of the keys, and passes on its end', async () => {
    const block = randomBytes(1024 ** 2 + 1);
    const blocks = 300;
    await withTunnels(task, async (tunnels) => {
      const socket = await connectThrough(tunnels, (echo) => echo.pipe(echo));
      for (let index = 0; index < blocks; index++) socket.write(block);
      socket.end();
      const twice = Buffer.concat([block, block]);
      let received = 0;
      for await (const chunk of socket as AsyncIterable<Buffer>) {
        const begin = received % block.length;
        expect(chunk.equals(twice.subarray(begin, begin + chunk.length))).toBe(true);
        received += chunk.length;
      }
      expect(received).toBe(blocks * block.length);
    });
  });

  test('takes another port if a second task was faster', async () => {
    await withTunnels(task, async ({ listen }) => {
      const taken = await listen(socketAt('first'), { host, key: newKey() });
      const choice = vi.spyOn(ports, 'freePort').mockResolvedValueOnce(taken);
      const port = await listen(socketAt('second'), { host, key: newKey() }).finally(() =>
        choice.mockRestore(),
      );
      expect(port).not.toBe(taken);
    });
  });

  test('tells the target that a connection for the memory was lost', async () => {
    await withTunnels(task, async (tunnels) => {
      const listener = new Listener(paths, 102, { encrypted: true }, host, tunnels);
      await listener.open(['memory']);
      const qemu = createServer().listen({ ...tunnelSocket(paths, 102, 'memory'), writableAll: true });
      const { port = 0, key = '' } = listener.endpoint;
      await withTunnels(task, async ({ open }) => {
        const accepted = once(qemu, 'connection');
        connect(await open('client', socketAt('client'), { host, port, key })).on('error', () => {});
        await accepted;
      });
      await vi.waitUntil(() => listener.memoryLost.aborted, waitOptions);
      expect(listener.memoryLost.reason.message).toContain('memory was lost');
      qemu.close();
    });
  });

  test('fails with the reason and connects nothing if the keys differ', async () => {
    const serve = vi.fn();
    const sent = withTunnels(task, async (tunnels) => {
      await buffer(await connectThrough(tunnels, serve, newKey())).catch(() => {});
      await vi.waitUntil(() => tunnels.signal.aborted, waitOptions);
      throw new Error('interrupted');
    });
    await expect(sent).rejects.toThrow(/the tunnel at 127.0.0.1.*TLS handshake/);
    expect(serve).not.toHaveBeenCalled();
  });
});

describe('migration through the tunnel', () => {
  interface Vm {
    readonly process: ChildProcess;
    readonly qmp: QmpClient;
  }
  const running = new Set<ChildProcess>();
  const memory = randomBytes(24 * 1024 ** 2);
  const memoryAddress = 1024 ** 2;
  let source: Vm;

  async function startQemu(name: string, ...more: string[]): Promise<Vm> {
    const socket = join(paths.qemuRun, `${name}.qmp`);
    rmSync(socket, { force: true });
    const args = [
      '-nodefaults',
      '-display',
      'none',
      '-m',
      '64',
      '-qmp',
      `unix:${socket},server,nowait`,
      ...more,
    ];
    const process = spawn('qemu-system-x86_64', args, { ...guestAccount(), cwd: '/', stdio: 'ignore' });
    running.add(process);
    process.once('exit', () => running.delete(process));
    return { process, qmp: await vi.waitFor(() => connectQmp(socket), waitOptions) };
  }

  async function kill(process: ChildProcess): Promise<void> {
    if (running.has(process)) await Promise.all([once(process, 'exit'), process.kill('SIGKILL')]);
  }

  /** Returns the PID of a tunnel that this process has started. */
  function tunnelPid(role: 'server' | 'memory-client'): number {
    const children = readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').trim().split(' ');
    const pid = children.map(Number).find((child) => commandLine(child)[1] === role);
    if (pid === undefined) throw new Error(`no ${role} is running`);
    return pid;
  }

  /** Prepares both sides as the nodes do. `work` starts the migration by calling `migrate`. */
  async function withTarget(
    work: (target: Vm, migrate: () => Promise<unknown>) => Promise<void>,
  ): Promise<void> {
    const target = await startQemu('target', '-S', '-incoming', 'defer');
    await withTunnels(task, async (tunnels) => {
      const listener = new Listener(paths, 101, { encrypted: true }, host, tunnels);
      await listener.open(['memory']);
      const channels = memoryChannels(source.qmp);
      const endpoint = await listenInQemu(target.qmp, listener, {
        volumes: [],
        running: partial({ channels }),
      });
      expect(endpoint.channels).toBe(
        source.qmp.greeting.version.qemu.major >= 10 ? parallelConnections() : 1,
      );
      const uri = await connectMemory({ services: { paths }, vmid: 100, tunnels }, endpoint);
      await prepareSending(source.qmp, { downtime: 300 }, channels);
      await work(target, () => source.qmp.execute('migrate', { uri }));
    }).finally(() => kill(target.process));
  }

  async function expectRunningAfterCleanup(): Promise<void> {
    await stopSending(source.qmp);
    expect((await settledStatus(source.qmp)).status).toBe('running');
    // A snapshot does this next, which crashes a QEMU whose channels are still open.
    await setMemoryChannels(source.qmp, 1);
  }

  beforeAll(async () => {
    const file = join(folder, 'memory');
    writeFileSync(file, memory, { mode: 0o644 });
    source = await startQemu('source', '-device', `loader,file=${file},addr=${memoryAddress},force-raw=on`);
  });
  afterAll(() => Promise.all([...running].map(kill)));

  const faults: Record<string, (target: Vm) => unknown> = {
    'the migration is canceled': () => stopSending(source.qmp),
    'the task closes its tunnels': () => {},
    'the target QEMU dies': async ({ process }) => {
      await kill(process);
      await sleep(20);
    },
  };
  const delaysMs = [0, 0, 0, 1, 1, 2, 3, 4, 6, 8, 16, 32, 64, 128];

  test.each(Object.entries(faults))('keeps the guest running if %s at any point', async (_name, fault) => {
    for (const delayMs of [...delaysMs, 'switchover'] as const) {
      await withTarget(async (target, migrate) => {
        await migrate();
        if (delayMs === 'switchover') await waitForMigrationStatus(source.qmp, 'pre-switchover', task);
        else if (delayMs > 0) await sleep(delayMs);
        await fault(target);
      });
      await expectRunningAfterCleanup();
    }
  });

  test('cancels a migration whose connections never get a response', async () => {
    await withTarget(async (_target, migrate) => {
      process.kill(tunnelPid('server'), 'SIGSTOP');
      await migrate();
      await sleep(200);
    });
    await expectRunningAfterCleanup();
  });

  test('resumes the guest if a channel breaks during the pause before the switchover', async () => {
    await withTarget(async (_target, migrate) => {
      // QEMU then pauses the guest after its first packets, which are stuck in the sockets.
      process.kill(tunnelPid('memory-client'), 'SIGSTOP');
      await source.qmp.execute('migrate-set-parameters', {
        'max-bandwidth': 100_000,
        'downtime-limit': 2_000_000,
      });
      if (memoryChannels(source.qmp) > 1) await setMemoryChannels(source.qmp, 64);
      await migrate();
      await waitForMigrationStatus(source.qmp, 'pre-switchover', {
        signal: AbortSignal.timeout(60_000),
      }).finally(() => process.kill(tunnelPid('memory-client'), 'SIGKILL'));
    });
    await expectRunningAfterCleanup();
  });

  test('stops waiting for a target that hangs when the task is aborted', async () => {
    await withTarget(async (target) => {
      target.process.kill('SIGSTOP');
      const abort = new AbortController();
      const waiting = waitForMigrationStatus(target.qmp, 'completed', abort);
      abort.abort(new Error('the source is gone'));
      await expect(waiting).rejects.toThrow('the source is gone');
    });
  });

  test('delivers the memory after all these failures and a stall of the network', async () => {
    await withTarget(async (target, migrate) => {
      process.kill(tunnelPid('server'), 'SIGSTOP');
      await migrate();
      await sleep(1000);
      process.kill(tunnelPid('server'), 'SIGCONT');
      await waitForMigrationStatus(source.qmp, 'pre-switchover', task);
      await source.qmp.execute('migrate-continue', { state: 'pre-switchover' });
      await waitForMigrationStatus(target.qmp, 'completed', task);
      const filename = join(paths.qemuRun, 'received');
      await target.qmp.execute('pmemsave', { val: memoryAddress, size: memory.length, filename });
      expect(readFileSync(filename).equals(memory)).toBe(true);
    });
  });
});
