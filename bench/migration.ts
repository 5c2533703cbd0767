/**
 * Benchmarks live migration. With shared storage, the baseline is QEMU's `migrate`. With a local disk, it is
 * blockdev-mirror followed by `migrate`.
 *
 * The baseline does what a user would have to do manually. It creates a tap device on the other node, starts a
 * second QEMU with the same command line, transfers everything over TCP and removes the leftover disk. Only Ryokan's
 * time also includes resuming the guest on the target and removing the source's QEMU and tap device.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { chown } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { addressOf, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { type DataPaths, dataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import {
  credentials,
  credentialsFor,
  credentialsOption,
  type KeyUse,
  newKey,
  writeKey,
} from '@ryokan/server/migration/qemu/channel.ts';
import { ApiSession } from '../test/support/node/api-session.ts';
import { sleep, waitFor } from '../test/support/node/wait.ts';
import { QmpConnection } from '../test/support/vm/qmp.ts';
import { asDifference, asRatio, type BenchContext, type Measured, pairwise, spread } from './lib/figure.ts';
import { createIdleVm, diskPath, vmPath, writeBootSector } from './lib/idle-vm.ts';
import { type Lab, sharedStorage, withLab } from './lib/lab.ts';
import { waitForQmpReady } from './lib/qmp-ready.ts';
import { tapCommands } from './lib/raw-guest.ts';
import { TaskEnds } from './lib/task-ends.ts';

const vmid = 100;
const tap = `tap${vmid}i0`;
/** Ports of the baseline on the target node. */
const ports = { memory: 61000, disk: 61001 };
const qmpTimeoutMs = 30_000;
/**
 * Maximum overhead over QEMU's own migration, in ms. `maxDowntimeMs` is the maximum downtime of an idle
 * guest.
 */
const maxOverheadMs = 100;
const maxDowntimeMs = 50;
/**
 * Size of the fully written local disk, in GiB. `maxRatio` is the maximum migration time relative to the
 * manual baseline.
 */
const gib = 1;
const maxRatio = 1.15;
/** Pause before each migration, in ms. The workers of the previous migration are reused, as when a node is drained. */
const settleMs = 500;
/** Pause in ms after which both nodes have replaced their used workers with a fresh spare. */
const idleMs = 7000;
/** Time in ms for the guest to leave its firmware. */
const bootMs = 3000;

export const migration = ({ note }: BenchContext): Promise<Measured[]> =>
  withLab(2, async (lab) => {
    const [source, target] = lab.nodes as [LabNode, LabNode];
    const bench = { lab, note, source, target };
    const shared = await withGuest(bench, sharedStorage, async () => {
      const encrypted = await compare(bench, { rounds: 7, encrypts: true });
      const plain = await compare(bench, { rounds: 5, encrypts: false });
      const afterIdle = await compare(bench, { rounds: 3, encrypts: true, pauseMs: idleMs });
      return [
        onShared('idle guest of 512 MiB on a shared storage / migrate by hand, both encrypted', encrypted),
        onShared('  neither encrypted', plain),
        onShared('  encrypted, as the first task of idle nodes', afterIdle),
        pauseOf(encrypted.pauses, existsSync('/dev/kvm')),
      ];
    });
    const local = await withGuest(bench, 'local', async () => [
      withDisk(
        `with a local disk of ${gib} GiB / blockdev-mirror and migrate by hand, both encrypted`,
        await compare(bench, { rounds: 3, encrypts: true, isLocal: true }),
      ),
      withDisk('  neither encrypted', await compare(bench, { rounds: 3, encrypts: false, isLocal: true })),
    ]);
    return [...shared, ...local];
  });

interface Times {
  readonly ours: readonly number[];
  readonly raw: readonly number[];
  /** Guest downtime of each migration in ms, as reported by QEMU. */
  readonly pauses: readonly number[];
}

function onShared(name: string, { ours, raw }: Times): Measured {
  const overheadMs = pairwise(ours, raw, (a, b) => a - b);
  return {
    name,
    unit: 'ms',
    ours: spread(ours),
    raw: spread(raw),
    comparison: asDifference(overheadMs, 'ms'),
    target: { text: `at most ${maxOverheadMs} ms on top`, met: overheadMs <= maxOverheadMs },
  };
}

export function pauseOf(pauses: readonly number[], hasKvm: boolean): Measured {
  const pause = spread(pauses);
  return {
    name: hasKvm
      ? 'its pause'
      : 'its pause; without KVM it is paused while its memory is copied, which QEMU does not count',
    unit: 'ms',
    ours: pause,
    ...(hasKvm && { target: { text: `at most ${maxDowntimeMs} ms`, met: pause.median <= maxDowntimeMs } }),
  };
}

function withDisk(name: string, { ours, raw }: Times): Measured {
  const ratio = pairwise(ours, raw, (a, b) => a / b);
  return {
    name,
    unit: 'ms',
    ours: spread(ours),
    raw: spread(raw),
    comparison: asRatio(ratio),
    target: { text: `at most ×${maxRatio}`, met: ratio <= maxRatio },
  };
}

interface Bench {
  readonly lab: Lab;
  readonly note: (line: string) => void;
  /** The node that runs the guest. Each migration swaps it with `target`. */
  source: LabNode;
  target: LabNode;
}

const placeOf = ({ source }: Bench) => ({ node: source.name, vmid });

async function withGuest<T>(bench: Bench, storage: string, work: () => Promise<T>): Promise<T> {
  const { root } = bench.lab;
  const size = storage === 'local' ? { diskGib: gib } : {};
  await createIdleVm(root, { ...placeOf(bench), memoryMib: 512, storage, ...size });
  if (storage === 'local') await fill(await diskPath(root, placeOf(bench)));
  await root.run('POST', `${vmPath(placeOf(bench))}/status/start`);
  await sleep(bootMs);
  const result = await work();
  await root.run('POST', `${vmPath(placeOf(bench))}/status/stop`);
  await root.run('DELETE', vmPath(placeOf(bench)));
  return result;
}

interface Series {
  readonly rounds: number;
  readonly encrypts: boolean;
  readonly isLocal?: boolean;
  /** Pause before each of Ryokan's migrations. */
  readonly pauseMs?: number;
}

/** Measures the manual baseline and Ryokan's migration in turns. */
async function compare(bench: Bench, series: Series): Promise<Times> {
  const { rounds, encrypts, isLocal } = series;
  const { root } = bench.lab;
  await root.call('PUT', '/cluster/options', { migration: encrypts ? 'secure' : 'insecure' });
  const [ours, raw, pauses]: [number[], number[], number[]] = [[], [], []];
  for (let round = 0; round < rounds; round++) {
    bench.note(`${isLocal ? 'local' : 'shared'} disk: round ${round + 1} of ${rounds}`);
    const image = isLocal ? await diskPath(root, placeOf(bench)) : undefined;
    await sleep(settleMs);
    raw.push(await migrateManually(bench, image, encrypts));
    ours.push(await migrateByApi(bench, series));
    pauses.push(await lastPause(root, bench.source));
    [bench.source, bench.target] = [bench.target, bench.source];
  }
  return { ours, raw, pauses };
}

/** Returns the time in ms from the request to the source node until the end of the task. */
async function migrateByApi(bench: Bench, { isLocal, pauseMs = settleMs }: Series): Promise<number> {
  const url = bench.source.url ?? '';
  const admin = new ApiSession(url, bench.lab.root.headers);
  const ends = await TaskEnds.open(admin, url);
  try {
    await sleep(pauseMs);
    // Open the client's TLS connection before the measurement.
    await admin.get('/version');
    const params = { target: bench.target.name, online: 1, ...(isLocal ? { 'with-local-disks': 1 } : {}) };
    const startedAt = performance.now();
    return (await ends.run('POST', `${vmPath(placeOf(bench))}/migrate`, params)) - startedAt;
  } finally {
    ends.close();
    admin.close();
  }
}

/** Returns the guest downtime in ms from the log of the last migration. */
async function lastPause(admin: ApiSession, source: LabNode): Promise<number> {
  const tasks = `/nodes/${source.name}/tasks`;
  const [last] = await admin.get<{ upid: string }[]>(tasks, { typefilter: 'qmigrate', limit: 1 });
  const log = await admin.get<{ t: string }[]>(`${tasks}/${encodeURIComponent(last?.upid ?? '')}/log`);
  return Number(/paused for (\d+) ms/.exec(log.map(({ t }) => t).join('\n'))?.[1]);
}

/** Fills the whole disk with data, so neither side benefits from holes. */
async function fill(path: string): Promise<void> {
  const commands = Array.from({ length: gib * 4 }, (_, i) => ['-c', `write -q -P ${i + 1} ${i * 256}M 256M`]);
  await run('qemu-io', ['-f', 'qcow2', ...commands.flat(), path], { timeout: 120_000 });
  await writeBootSector(path);
}

/**
 * Migrates manually and returns the time in ms from the first step on the target node until the source has
 * sent everything. The guest then continues in the first QEMU.
 */
async function migrateManually(
  { lab, source: node, target: targetNode }: Bench,
  image: string | undefined,
  encrypts: boolean,
): Promise<number> {
  const runFolder = dataPaths(node.data).qemuRun;
  const raw = await lab.captureCommand(node, vmid);
  const host = addressOf(targetNode.name);
  const uri = `tcp:${host}:${ports.memory}`;
  const [nsenter, ...onTarget] = lab.inNetworkOf(targetNode);
  const ip = (input: string) => run(nsenter, [...onTarget, 'ip', '-batch', '-'], { input });
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-by-hand-'));
  const paths = dataPaths(folder);
  mkdirSync(paths.qemuRun, { recursive: true });
  for (const directory of [folder, paths.run, paths.qemuRun]) await chown(directory, raw.uid, raw.gid);
  const copy = join(folder, 'copy.qcow2');
  const source = await QmpConnection.open(join(runFolder, `${vmid}.qmp`));
  let child: ChildProcess | undefined;
  try {
    const startedAt = performance.now();
    if (image !== undefined) {
      await run('qemu-img', ['create', '-q', '-f', 'qcow2', copy, `${gib}G`]);
      await chown(copy, raw.uid, raw.gid);
    }
    const args = raw.args.map((arg) => {
      const own = arg.replaceAll(runFolder, paths.qemuRun);
      return image === undefined ? own : own.replaceAll(image, copy);
    });
    await ip(tapCommands(tap, raw.uid));
    const qemu = [`--setuid=${raw.uid}`, `--setgid=${raw.gid}`, raw.program, ...args, '-incoming', 'defer'];
    child = spawn(nsenter, [...onTarget, ...qemu], { cwd: '/', stdio: 'ignore' });
    await waitForQmpReady(join(paths.qemuRun, `${vmid}.qmp`), qmpTimeoutMs);
    const target = await QmpConnection.open(join(paths.qemuRun, `${vmid}.qmp`));
    if (encrypts) await shareKey(source, target, paths);
    await target.execute('migrate-incoming', { uri });
    if (image !== undefined) await mirrorManually(source, target, host, encrypts);
    // Without KVM, pause the guest first, as Ryokan does.
    if (!existsSync('/dev/kvm')) await source.execute('stop');
    const limits = { 'max-bandwidth': 2 ** 40, 'tls-creds': encrypts ? credentials : '' };
    await source.execute('migrate-set-parameters', limits);
    await source.execute('migrate', { uri });
    const state = async () => ((await source.execute('query-migrate')) as { status: string }).status;
    const wait = { timeout: 300, every: 2, what: 'the migration' };
    await waitFor(async () => (await state()) === 'completed', wait);
    const moved = performance.now() - startedAt;
    target.close();
    await killQemu(child);
    const cleanupStartedAt = performance.now();
    // The measured time must include removing the source disk. The copy is removed in its place, because the
    // copy has the same size and is no longer needed.
    rmSync(copy, { force: true });
    return moved + performance.now() - cleanupStartedAt;
  } finally {
    if (child) await killQemu(child);
    if (child) await ip(`link delete ${tap}\n`);
    if (encrypts) for (const id of Object.values(keyIds)) await source.execute('object-del', { id });
    await source.execute('cont').catch(() => {});
    source.close();
    rmSync(folder, { recursive: true, force: true });
  }
}

async function killQemu(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exit = once(child, 'exit');
  child.kill('SIGKILL');
  await exit;
}

const keyIds = { memory: credentials, disks: credentialsFor('disks') };

/** Configures both QEMU processes with the same key and the ciphers that Ryokan uses. */
async function shareKey(source: QmpConnection, target: QmpConnection, paths: DataPaths): Promise<void> {
  writeKey(paths, vmid, newKey());
  const add = (qmp: QmpConnection, use: KeyUse) =>
    qmp.execute('object-add', JSON.parse(credentialsOption(paths, vmid, use)) as Record<string, unknown>);
  await add(target, 'server');
  await target.execute('migrate-set-parameters', { 'tls-creds': credentials });
  await add(source, 'memory');
  await add(source, 'disks');
}

async function mirrorManually(
  source: QmpConnection,
  target: QmpConnection,
  host: string,
  encrypts: boolean,
): Promise<void> {
  const drive = async (qmp: QmpConnection) => {
    const nodes = (await qmp.execute('query-named-block-nodes', { flat: true })) as { 'node-name': string }[];
    return nodes.find((node) => /^drive-scsi0(-\d+)?$/.test(node['node-name']))?.['node-name'] ?? '';
  };
  const server = { type: 'inet', host, port: String(ports.disk) };
  const { type, ...data } = server;
  await target.execute('nbd-server-start', {
    addr: { type, data },
    ...(encrypts ? { 'tls-creds': keyIds.memory } : {}),
  });
  const disk = { 'node-name': await drive(target), name: 'disk', writable: true };
  await target.execute('block-export-add', { type: 'nbd', id: 'disk', ...disk });
  await source.execute('blockdev-add', {
    driver: 'nbd',
    'node-name': 'by-hand',
    export: 'disk',
    discard: 'unmap',
    server,
    ...(encrypts ? { 'tls-creds': keyIds.disks } : {}),
  });
  const device = await drive(source);
  await source.execute('blockdev-mirror', { 'job-id': 'by-hand', device, target: 'by-hand', sync: 'full' });
  const jobs = () => source.execute('query-block-jobs') as Promise<{ ready: boolean }[]>;
  const wait = { timeout: 300, every: 5, what: 'the mirror' };
  await waitFor(async () => (await jobs()).some((job) => job.ready), wait);
  await source.execute('block-job-cancel', { device: 'by-hand' });
  await waitFor(async () => (await jobs()).length === 0, wait);
  await source.execute('blockdev-del', { 'node-name': 'by-hand' });
  await target.execute('nbd-server-stop');
}
