/**
 * Benchmarks a replication run of a running container with 100,000 files, of which 100 have changed, from the request
 * to the end of the task. Each node has its own btrfs file system. A subvolume is compared with a local
 * `btrfs send | btrfs receive`. An ext4 image, which takes the path of LVM-thin and Ceph, is compared with one local rsync
 * between newly mounted images. The baselines include a flush, but neither snapshots nor mounts.
 */
import assert from 'node:assert/strict';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../test/support/cluster/cluster.ts';
import { rootHeaders } from '../../test/support/cluster/lab-login.ts';
import { ApiSession } from '../../test/support/node/api-session.ts';
import { waitFor } from '../../test/support/node/wait.ts';
import { writeFiles } from '../backup/many-files.ts';
import { longRun, numberFromEnv, roundCount, timed } from '../lib/data-path.ts';
import { asRatio, type BenchContext, type Measured, pairwise, spread } from '../lib/figure.ts';
import { addBusyboxTemplate } from '../lib/storages.ts';
import { TaskEnds } from '../lib/task-ends.ts';

const fileCount = numberFromEnv('RYOKAN_BENCH_FILES', 100_000);
const changedFiles = Array.from({ length: 100 }, (_, number) => {
  const index = Math.floor((number * fileCount) / 100);
  return `data/group-${Math.floor(index / 10_000)}/folder-${Math.floor(index / 100)}/file-${index}.txt`;
});

interface Bench extends BenchContext {
  readonly source: ClusterNode;
  readonly target: ClusterNode;
  readonly ends: TaskEnds;
}

const pool = (node: ClusterNode, path = '') => join(node.data, 'storage/pool', path);
const snapshot = (...args: string[]) => run('btrfs', ['subvolume', 'snapshot', ...args]);
const flush = (path: string) => run('sync', ['--file-system', path], longRun);
const changedData = async (cwd: string) => (await run('cksum', changedFiles, { cwd })).stdout;

export async function containerReplication({ note }: BenchContext): Promise<Measured[]> {
  const nodes = clusterNodes(2);
  const [source, target] = nodes as [ClusterNode, ClusterNode];
  let admin: ApiSession | undefined;
  let ends: TaskEnds | undefined;
  try {
    for (const node of nodes) {
      await node.up();
      await run('truncate', ['--size', '16G', `${node.data}.btrfs`]);
      await run('mkfs.btrfs', ['-q', `${node.data}.btrfs`]);
      mkdirSync(pool(node), { recursive: true });
      await run('mount', ['-o', 'loop', `${node.data}.btrfs`, pool(node)]);
    }
    await source.cli('pvecm', 'create', 'bench');
    await joinCluster(target, source);
    await source.cli('pvesm', 'add', 'btrfs', 'pool', '--path', pool(source), '--content', 'rootdir,images');
    await addBusyboxTemplate(source.data);
    const url = `https://${source.address}:8006`;
    admin = new ApiSession(url, await rootHeaders({ url, cli: (args) => source.cli(...args) }));
    ends = await TaskEnds.open(admin, url);
    const bench = { note, source, target, ends };
    return [await subvolume(bench), await image(bench)];
  } finally {
    ends?.close();
    admin?.close();
    for (const vmid of ['100', '101']) await source.cli('pct', 'stop', vmid).catch(() => {});
    for (const node of nodes) {
      await node.kill('daemon');
      await run('umount', ['--lazy', pool(node)]).catch(() => {});
      await node.stop();
      rmSync(`${node.data}.btrfs`, { force: true });
    }
  }
}

async function subvolume(bench: Bench): Promise<Measured> {
  const { source, target } = bench;
  const volume = 'images/100/subvol-100-disk-0.subvol';
  await createReplicatedContainer(bench, '100', 'pool:4');
  // The baseline starts from the same base as the run, so it needs no first copy of its own.
  const raw = async (round: number) => {
    const state = pool(source, `raw-${round}`);
    await snapshot('-r', pool(source, volume), state);
    const script = 'set -o pipefail; btrfs -q send -p "$0"@__sync_* "$1" | btrfs -q receive "$2"';
    return timed(async () => {
      await run('bash', ['-c', script, pool(source, volume), state, pool(target)]);
      await flush(pool(target));
    });
  };
  const figure = await compare(bench, '100', 'subvolume / btrfs send', { factor: 1.5, extraMs: 1000 }, raw);
  assert.equal(await changedData(pool(target, volume)), await changedData(pool(source, volume)));
  return figure;
}

async function image(bench: Bench): Promise<Measured> {
  const { source, target } = bench;
  const volume = 'images/101/vm-101-disk-0';
  await source.cli('pvesm', 'alloc', 'pool', '101', 'vm-101-disk-0.raw', '4G', '--format', 'raw');
  await run('mkfs.ext4', ['-q', '-E', 'root_owner=100000:100000', pool(source, `${volume}/disk.raw`)]);
  await createReplicatedContainer(bench, '101', 'pool:101/vm-101-disk-0.raw');
  const withClone = async <T>(node: ClusterNode, work: (root: string) => Promise<T>) => {
    const [clone, root] = [pool(node, 'clone'), pool(node, 'mounted/')];
    await snapshot(pool(node, volume), clone);
    await run('mount', ['--mkdir', '-o', 'loop,noatime', join(clone, 'disk.raw'), root]);
    try {
      return await work(root);
    } finally {
      await run('umount', [root]);
      await run('btrfs', ['subvolume', 'delete', clone]);
    }
  };
  const rsync = (from: string, to: string) =>
    timed(() => run('rsync', ['-aHAXS', '--numeric-ids', '--delete', from, to]).then(() => flush(to)));
  const raw = () => withClone(source, (from) => withClone(target, (to) => rsync(from, to)));
  const figure = await compare(bench, '101', 'ext4 image / rsync', { factor: 1.2, extraMs: 0 }, raw);
  assert.equal(await withClone(target, changedData), await withClone(source, changedData));
  return figure;
}

async function createReplicatedContainer({ source, target, note }: Bench, vmid: string, rootfs: string) {
  note(`CT ${vmid}: creating ${fileCount} files`);
  await source.cli(
    'pct',
    'create',
    vmid,
    'local:vztmpl/busybox.tar.gz',
    '--rootfs',
    rootfs,
    '--unprivileged',
    '1',
  );
  const [, root] = (await source.cli('pct', 'mount', vmid)).split("'");
  assert(root);
  await writeFiles(root, fileCount).finally(() => source.cli('pct', 'unmount', vmid));
  await source.cli('pct', 'start', vmid);
  note(`CT ${vmid}: first run`);
  await source.cli('pvesr', 'create-local-job', `${vmid}-0`, target.name, '--schedule', '*-02-29 03:00');
  const isDone = async () => {
    const path = `/nodes/${source.name}/replication/${vmid}-0/status`;
    const { last_sync, pid, error } = await source.get<{ last_sync: number; pid?: number; error?: string }>(
      path,
    );
    assert.equal(error, undefined);
    return last_sync > 0 && !pid;
  };
  await waitFor(isDone, { timeout: 600, every: 2000, what: 'the first run' });
}

async function compare(
  { source, ends, note }: Bench,
  vmid: string,
  name: string,
  { factor, extraMs }: { readonly factor: number; readonly extraMs: number },
  baseline: (round: number) => Promise<number>,
): Promise<Measured> {
  const attach = ['--name', vmid, '--lxcpath', join(source.data, 'run/lxc'), '--clear-env', '--'];
  const change = 'for file; do echo changed >> "/$file"; done';
  const [ours, raw]: [number[], number[]] = [[], []];
  for (let round = 1; round <= roundCount(5); round++) {
    await run('lxc-attach', [...attach, '/bin/sh', '-ec', change, 'sh', ...changedFiles]);
    await run('sync', [], longRun);
    raw.push(await baseline(round));
    ours.push(
      await timed(() => ends.run('POST', `/nodes/${source.name}/replication/${vmid}-0/schedule_now`)),
    );
    note(`${name}: round ${round}: ${ours.at(-1)?.toFixed(0)} / ${raw.at(-1)?.toFixed(0)} ms`);
  }
  const met = pairwise(ours, raw, (a, b) => a - factor * b) <= extraMs;
  const text = `at most ×${factor}${extraMs ? ` + ${extraMs} ms` : ''}`;
  const comparison = asRatio(pairwise(ours, raw, (a, b) => a / b));
  return { name, unit: 'ms', ours: spread(ours), raw: spread(raw), comparison, target: { text, met } };
}
