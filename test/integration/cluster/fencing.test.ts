/**
 * Tests fencing with two nodes that run guard and heartbeat processes against a real etcd. The test uses
 * short timeouts and has no daemons or real guests. The partitioned node must kill its guests before the
 * other node fences it, and must rejoin afterwards.
 *
 * @module-tag safety
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sendGuardRequest, underGuard } from '@ryokan/server/cluster/fencing/guard.ts';
import { silenceLimit } from '@ryokan/server/cluster/fencing/keys.ts';
import { PeerLiveness } from '@ryokan/server/cluster/fencing/peer-liveness.ts';
import { heartbeatSettings } from '@ryokan/server/cluster/fencing/settings.ts';
import { EtcdClient } from '@ryokan/server/config-store/etcd/client.ts';
import { type DataPaths, dataPaths } from '@ryokan/server/host/paths.ts';
import { cgroupMounts } from '@ryokan/server/host/process/cgroup.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type EtcdServer, startEtcd } from '../../support/cluster/store-etcd-server.ts';
import { projectRoot } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';

/** Heartbeat deadline and watchdog timeout, in seconds. */
const beat = { deadline: 3, watchdog: 1 };
const { v1, v2 } = cgroupMounts();
const mount = v1.cpu ?? v2?.path ?? '';
const program = join(projectRoot, 'dist', 'ryokan-guard');

class GuardedNode {
  readonly paths: DataPaths;
  readonly group: string;
  private readonly folder = mkdtempSync(join(tmpdir(), 'ryokan-fencing-'));
  private readonly connections: Socket[] = [];
  private watchdog: Server | undefined;
  private guard: ChildProcess | undefined;

  constructor(readonly name: string) {
    this.paths = dataPaths(this.folder);
    this.group = join(mount, `ryokan-${name}-${process.pid}`);
  }

  connect(endpoints: readonly string[]): void {
    const settings = { node: this.name, endpoints, connection: endpoints.join(), beat };
    writeFileSync(heartbeatSettings(this.paths), JSON.stringify(settings));
  }

  async start(endpoints: readonly string[]): Promise<void> {
    for (const path of [this.paths.run, this.paths.log]) mkdirSync(path, { recursive: true });
    this.connect(endpoints);
    const watchdog = createServer((socket) => this.connections.push(socket.resume().on('error', () => {})));
    await new Promise<void>((resolve) => watchdog.listen(join(this.folder, 'watchdog'), resolve));
    this.watchdog = watchdog;
    const heartbeat = [process.execPath, join(projectRoot, 'dist', 'heartbeat.js'), this.folder];
    this.guard = spawn(
      program,
      [
        ...['serve', join(this.paths.run, 'guard.sock'), join(this.folder, 'watchdog')],
        ...[String(beat.deadline * 1000), String(beat.watchdog), this.group, '--', ...heartbeat],
      ],
      { stdio: 'inherit' },
    );
    await waitFor(() => this.ask('guests 100'), { timeout: 10, what: 'the guard' });
  }

  ask = (request: string): Promise<string | undefined> => sendGuardRequest(this.paths, request);
  phase = async (): Promise<string> => JSON.parse((await this.ask('status')) ?? '{}').phase;
  waitForAlive = () =>
    waitFor(async () => (await this.phase()) === 'alive', {
      timeout: 15,
      what: `${this.name} under its guard`,
    });

  /** Spawns a process under the guard that simulates a guest. */
  run(): ChildProcess {
    mkdirSync(join(this.group, '100'), { recursive: true });
    const [, ...args] = underGuard(this.paths, 100, [join(this.group, '100')]);
    return spawn(program, [...args, 'sleep', '300'], { stdio: 'inherit' });
  }

  stop(): void {
    this.guard?.kill('SIGKILL');
    for (const socket of this.connections) socket.destroy();
    this.watchdog?.close();
    for (const group of [join(this.group, '100'), this.group]) if (existsSync(group)) rmdirSync(group);
    rmSync(this.folder, { recursive: true });
  }
}

let etcd: EtcdServer;
let client: EtcdClient;
const nodes = [new GuardedNode('first'), new GuardedNode('second')] as const;
const peerLiveness = new PeerLiveness();

beforeAll(async () => {
  etcd = await startEtcd();
  client = new EtcdClient(etcd.endpoints);
  void peerLiveness.follow(() => client);
  for (const node of nodes) await node.start(etcd.endpoints);
});
afterAll(async () => {
  peerLiveness.close();
  client.close();
  for (const node of nodes) node.stop();
  await etcd.stop();
});

test('a partitioned node kills its guests before it is fenced', async () => {
  const [first, second] = nodes;
  await first.waitForAlive();
  await second.waitForAlive();
  const guest = first.run();
  await waitFor(() => peerLiveness.guarded('first').has(100), {
    timeout: 10,
    what: 'the guests of the guard',
  });
  expect(guest.exitCode).toBe(null);

  first.connect(['http://127.0.0.1:9']);
  const begin = performance.now();
  const seconds = () => (performance.now() - begin) / 1000;
  await waitFor(() => guest.signalCode !== null, { timeout: 10, every: 10, what: 'the end of the guest' });
  expect(seconds()).toBeLessThan(beat.deadline + 1);
  expect(peerLiveness.fences.has('first')).toBe(false);
  await waitFor(() => peerLiveness.fences.has('first'), { timeout: 15, every: 10, what: 'the fence' });
  expect(seconds()).toBeGreaterThan(silenceLimit(beat) / 1000 - 1.1);
  expect(seconds()).toBeLessThan(silenceLimit(beat) / 1000 + 2.5);
  expect(peerLiveness.fences.get('first')?.by).toBe('second');

  const refused = first.run();
  await waitFor(() => refused.exitCode === 1, { timeout: 10, what: 'the refusal' });
  first.connect(etcd.endpoints);
  await first.waitForAlive();
  expect(peerLiveness.fences.has('first')).toBe(false);
  expect(await second.phase()).toBe('alive');

  expect(await first.ask('end fenced')).toBe('ended');
  await waitFor(() => peerLiveness.fences.get('first')?.by === 'first', { timeout: 5, what: 'the farewell' });
});
