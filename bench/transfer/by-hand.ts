/** Migrates a VM and copies a disk between two lab nodes with QEMU's own programs. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { chown } from 'node:fs/promises';
import { join } from 'node:path';
import { addressOf } from '@ryokan/admin/lab/lab-cluster.ts';
import { guestAccount } from '@ryokan/server/guests/qemu/guest-account.ts';
import { type DataPaths, dataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { newKey } from '@ryokan/server/migration/qemu/channel.ts';
import { waitFor } from '../../test/support/node/wait.ts';
import { QmpConnection } from '../../test/support/vm/qmp.ts';
import { longRun } from '../lib/data-path.ts';
import { waitForQmpReady } from '../lib/qmp-ready.ts';
import { tapCommands } from '../lib/raw-guest.ts';
import { forwardedPath, withSshServer } from '../lib/ssh-forward.ts';
import { type Bench, baselineFolder, vmid } from './guest.ts';
import { credentials, credentialsFor, credentialsOption, type KeyUse, writeKey } from './qemu-tls.ts';

/** `tls` is QEMU's own encryption with AES-GCM. */
export type Transport = 'plain' | 'tls' | 'ssh';

export interface Disk {
  readonly path: string;
  readonly gib: number;
}

/** Differs from the VM's own tap, which the node removes after the VM has left it, possibly during the next baseline. */
const tap = 'by-hand0';
/** Ports on the target node. */
const ports = { memory: 61000, disk: 61001 };
const qmpTimeoutMs = 30_000;
const clientCredentials = credentialsFor('disks');

type Address = { type: 'unix'; path: string } | { type: 'inet'; host: string; port: string };

interface Route {
  /** Temporary folders, which the guest's account may use. */
  readonly paths: DataPaths;
  /** Makes the ends of `address` reach each other. */
  connect(): Promise<void>;
  address(end: 'source' | 'target', use: keyof typeof ports): Address;
}

async function withRoute<T>(
  bench: Bench,
  transport: Transport,
  work: (route: Route) => Promise<T>,
): Promise<T> {
  const folder = mkdtempSync(join(baselineFolder, 'route-'));
  const paths = dataPaths(folder);
  mkdirSync(paths.qemuRun, { recursive: true });
  const { uid, gid } = guestAccount();
  for (const directory of [folder, paths.run, paths.qemuRun]) await chown(directory, uid, gid);
  const address: Route['address'] = (end, use) =>
    transport === 'ssh'
      ? { type: 'unix', path: end === 'source' ? forwardedPath(join(folder, use)) : join(folder, use) }
      : { type: 'inet', host: addressOf(bench.target.name), port: String(ports[use]) };
  try {
    if (transport !== 'ssh')
      return await work({ paths, address, connect: async () => writeKey(paths, vmid, newKey()) });
    return await withSshServer({ ...bench, folder }, (forward) =>
      work({ paths, address, connect: () => forward(Object.keys(ports).map((use) => join(folder, use))) }),
    );
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

const uriOf = (address: Address): string =>
  address.type === 'unix' ? `unix:${address.path}` : `tcp:${address.host}:${address.port}`;

const createCopy = (path: string, { gib }: Disk) =>
  run('qemu-img', ['create', '-q', '-f', 'qcow2', path, `${gib}G`]);

/** A migration removes the source's disk. The copy is removed in its place, because it has the same size. */
function timedRemoval(path: string): number {
  const startedAt = performance.now();
  rmSync(path, { force: true });
  return performance.now() - startedAt;
}

/**
 * Returns the time in ms from the first step on the target node until that node has received everything. The guest then
 * continues in the first QEMU.
 */
export const migrateManually = (bench: Bench, transport: Transport, disk?: Disk): Promise<number> =>
  withRoute(bench, transport, async (route) => {
    const runFolder = dataPaths(bench.source.data).qemuRun;
    const raw = await bench.lab.captureCommand(bench.source, vmid);
    const [nsenter, ...onTarget] = bench.lab.inNetworkOf(bench.target);
    const ip = (input: string) => run(nsenter, [...onTarget, 'ip', '-batch', '-'], { input });
    const { root, qemuRun } = route.paths;
    const copy = join(root, 'copy.qcow2');
    const source = await QmpConnection.open(join(runFolder, `${vmid}.qmp`));
    let child: ChildProcess | undefined;
    try {
      const startedAt = performance.now();
      if (disk) await createCopy(copy, disk).then(() => chown(copy, raw.uid, raw.gid));
      const args = raw.args.map((arg) => {
        const own = arg.replaceAll(runFolder, qemuRun).replaceAll(`tap${vmid}i0`, tap);
        return disk ? own.replaceAll(disk.path, copy) : own;
      });
      await ip(tapCommands(tap, raw.uid));
      const qemu = [`--setuid=${raw.uid}`, `--setgid=${raw.gid}`, raw.program, ...args, '-incoming', 'defer'];
      child = spawn(nsenter, [...onTarget, ...qemu], { cwd: '/', stdio: 'ignore' });
      await Promise.all([route.connect(), waitForQmpReady(join(qemuRun, `${vmid}.qmp`), qmpTimeoutMs)]);
      const target = await QmpConnection.open(join(qemuRun, `${vmid}.qmp`));
      if (transport === 'tls') await shareKey(source, target, route.paths);
      await target.execute('migrate-incoming', { uri: uriOf(route.address('target', 'memory')) });
      if (disk) await mirrorManually(source, target, route, transport === 'tls');
      await sendMemory(source, target, uriOf(route.address('source', 'memory')), transport === 'tls');
      const moved = performance.now() - startedAt;
      target.close();
      await kill(child);
      return moved + timedRemoval(copy);
    } finally {
      if (child) await kill(child);
      if (child) await ip(`link delete ${tap}\n`);
      if (transport === 'tls') await source.execute('object-del', { id: clientCredentials });
      await source.execute('cont').catch(() => {});
      source.close();
    }
  });

async function sendMemory(
  source: QmpConnection,
  target: QmpConnection,
  uri: string,
  encrypts: boolean,
): Promise<void> {
  // Without KVM, pause the guest first, as Ryokan does.
  const { enabled } = (await source.execute('query-kvm')) as { enabled: boolean };
  if (!enabled) await source.execute('stop');
  await source.execute('migrate-set-capabilities', {
    capabilities: [{ capability: 'multifd', state: false }],
  });
  await source.execute('migrate-set-parameters', {
    'max-bandwidth': 2 ** 40,
    'tls-creds': encrypts ? clientCredentials : '',
  });
  await source.execute('migrate', { uri });
  for (const qmp of [source, target]) {
    const state = async () => ((await qmp.execute('query-migrate')) as { status: string }).status;
    await waitFor(async () => (await state()) === 'completed', {
      timeout: 300,
      every: 20,
      what: 'the migration',
    });
  }
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exit = once(child, 'exit');
  child.kill('SIGKILL');
  await exit;
}

async function shareKey(source: QmpConnection, target: QmpConnection, paths: DataPaths): Promise<void> {
  const add = (qmp: QmpConnection, use: KeyUse) =>
    qmp.execute('object-add', JSON.parse(credentialsOption(paths, vmid, use)) as Record<string, unknown>);
  await add(target, 'server');
  await target.execute('migrate-set-parameters', { 'tls-creds': credentials });
  await add(source, 'disks');
}

async function mirrorManually(
  source: QmpConnection,
  target: QmpConnection,
  route: Route,
  encrypts: boolean,
): Promise<void> {
  const drive = async (qmp: QmpConnection) => {
    const nodes = (await qmp.execute('query-named-block-nodes', { flat: true })) as { 'node-name': string }[];
    return nodes.find((node) => /^drive-scsi0(-\d+)?$/.test(node['node-name']))?.['node-name'] ?? '';
  };
  const { type, ...data } = route.address('target', 'disk');
  await target.execute('nbd-server-start', {
    addr: { type, data },
    ...(encrypts ? { 'tls-creds': credentials } : {}),
  });
  const disk = { 'node-name': await drive(target), name: 'disk', writable: true };
  await target.execute('block-export-add', { type: 'nbd', id: 'disk', ...disk });
  await source.execute('blockdev-add', {
    driver: 'nbd',
    'node-name': 'by-hand',
    export: 'disk',
    discard: 'unmap',
    server: route.address('source', 'disk'),
    ...(encrypts ? { 'tls-creds': clientCredentials } : {}),
  });
  const device = await drive(source);
  await source.execute('blockdev-mirror', { 'job-id': 'by-hand', device, target: 'by-hand', sync: 'full' });
  const jobs = () => source.execute('query-block-jobs') as Promise<{ ready: boolean }[]>;
  const wait = { timeout: 300, every: 20, what: 'the mirror' };
  await waitFor(async () => (await jobs()).some((job) => job.ready), wait);
  await source.execute('block-job-cancel', { device: 'by-hand' });
  await waitFor(async () => (await jobs()).length === 0, wait);
  await source.execute('blockdev-del', { 'node-name': 'by-hand' });
  await target.execute('nbd-server-stop');
}

/** Copies a disk with `qemu-img convert` to `qemu-nbd`, with parallel direct writes and one flush. Returns the time in ms. */
export const copyManually = (
  bench: Bench,
  transport: Transport,
  disk: Disk,
  removes: boolean,
): Promise<number> =>
  withRoute(bench, transport, async (route) => {
    const [copy, pidFile] = [join(route.paths.root, 'copy.qcow2'), join(route.paths.root, 'nbd.pid')];
    const [nsenter, ...onTarget] = bench.lab.inNetworkOf(bench.target);
    const [, ...onSource] = bench.lab.inNetworkOf(bench.source);
    const key = (use: KeyUse) =>
      transport === 'tls' ? ['--object', credentialsOption(route.paths, vmid, use)] : [];
    const startedAt = performance.now();
    await Promise.all([createCopy(copy, disk), route.connect()]);
    const own = route.address('target', 'disk');
    const listen =
      own.type === 'unix' ? [`--socket=${own.path}`] : [`--bind=${own.host}`, `--port=${own.port}`];
    if (transport === 'tls') listen.push(...key('server'), `--tls-creds=${credentials}`);
    const options = ['--format=qcow2', '--cache=none', `--pid-file=${pidFile}`];
    const server = spawn(nsenter, [...onTarget, 'qemu-nbd', ...options, ...listen, copy], {
      stdio: 'ignore',
    });
    const exit = once(server, 'exit');
    try {
      await waitFor(() => existsSync(pidFile), { timeout: 30, every: 2, what: 'qemu-nbd' });
      const target = Object.entries(route.address('source', 'disk')).map(
        ([name, value]) => `server.${name}=${value}`,
      );
      if (transport === 'tls') target.push(`tls-creds=${clientCredentials}`);
      const convert = [
        'qemu-img',
        'convert',
        '-n',
        '-U',
        '-W',
        '-t',
        'writeback',
        '--target-is-zero',
        ...key('disks'),
      ];
      const images = ['-f', 'qcow2', disk.path, '--target-image-opts', ['driver=nbd', ...target].join(',')];
      await run(nsenter, [...onSource, ...convert, ...images], longRun);
      await exit;
      return performance.now() - startedAt + (removes ? timedRemoval(copy) : 0);
    } finally {
      await kill(server);
    }
  });
