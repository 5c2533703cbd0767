/**
 * Benchmarks backups of a running guest whose disk holds 1 GiB of data, both to an archive and to a deduplicated
 * storage. Compares the results with zstd, restic and borg, which read the image file. The guest writes
 * continuously to a second disk, to measure how a slow backup affects its write latency. RYOKAN_BENCH_MIB sets the
 * amount of data (up to 2048), RYOKAN_BENCH_FORMAT the image format, and RYOKAN_BENCH_ROUNDS the repetitions.
 */
import { mkdir, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { dropPageCache } from '@ryokan/server/host/native/page-cache.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import type { TestNode } from '../../test/support/node/node.ts';
import { sleep, waitFor } from '../../test/support/node/wait.ts';
import { qmp } from '../../test/support/vm/qmp.ts';
import { installRecordGuest } from '../../test/support/vm/record-guest.ts';
import {
  assertSameImage,
  backupsOf,
  Comparison,
  createVm,
  type DataBench,
  diskFormat,
  imageOf,
  longRun,
  numberFromEnv,
  roundCount,
  timed,
  tryPeer,
  withDataBench,
  withDataBenches,
  writeSampleData,
} from '../lib/data-path.ts';
import {
  asRatio,
  asSize,
  type BenchContext,
  type Measured,
  pairwise,
  single,
  spread,
} from '../lib/figure.ts';
import { assertIncrement, changeDisk } from '../lib/increment.ts';
import { trackPeakMemory } from '../lib/processes.ts';
import { compared, forBoth, type SideBySide, takeTurns } from '../lib/side-by-side.ts';
import { addDatastore } from '../lib/storages.ts';

const vmid = 100;
const rounds = roundCount();
const zstdThreads = 2;

export function backup(context: BenchContext): Promise<Measured[]> {
  return withDataBench(context, async (shared) => {
    const bench = await startPausedVm(shared);
    return [
      await archives(bench),
      ...(await stores(bench)),
      ...(await restores(bench)),
      await latency(bench),
    ];
  });
}

export const backupSideBySide: SideBySide = (context, checkouts) =>
  withDataBenches(context, checkouts, async (nodes) => {
    const benches = await forBoth((side) => startPausedVm(nodes[side]));
    let storages = 0;
    const samples = await takeTurns(context, roundCount(5), async (side) => {
      const bench = benches[side];
      const storage = `store${++storages}`;
      await addDatastore(bench.node, bench.folder, storage);
      const archive = await backUp(bench, 'local');
      const deduplicated = await backUp(bench, storage);
      const [volid = ''] = await backupsOf(bench, storage, vmid);
      const target = { vmid: 200 + storages, archive: volid, unique: 1 };
      const restore = await timed(() => bench.ends.run('POST', `${bench.node.path}/qemu`, target));
      return { archive, deduplicated, restore };
    });
    return [
      compared({ name: 'full backup to VMA and zstd', unit: 'ms' }, samples, (times) => times.archive),
      compared({ name: 'full deduplicated backup', unit: 'ms' }, samples, (times) => times.deduplicated),
      compared({ name: 'restore of that backup', unit: 'ms' }, samples, (times) => times.restore),
    ];
  });

async function startPausedVm(shared: DataBench): Promise<BackupBench> {
  const { node, admin, note } = shared;
  note('filling the disk');
  const mib = numberFromEnv('RYOKAN_BENCH_MIB', 1024);
  const data = await writeSampleData(shared, mib);
  const disk = await createVm(shared, vmid, data, {
    boot: 'order=virtio0',
    virtio0: 'local:0.1,format=raw',
  });
  await rm(data);
  await installRecordGuest(join(node.dataDir, `storage/images/${vmid}/vm-${vmid}-disk-1.raw`));
  await admin.run('POST', `${node.path}/qemu/${vmid}/status/start`);
  // Pause the guest. Without KVM, it would take a core away from the programs being compared.
  await qmp(node.guestSocket(vmid, 'qmp'), 'stop');
  return { ...shared, disk, size: asSize(mib) };
}

interface BackupBench extends DataBench {
  readonly disk: string;
  /** The amount of data, such as `1 GiB`. */
  readonly size: string;
}

/** Makes every program read the image from the disk. QEMU bypasses the page cache, so a guest's data is never in it. */
async function timedUncached(image: string, work: () => Promise<unknown>): Promise<number> {
  const file = await open(image);
  await file
    .datasync()
    .then(() => dropPageCache(file))
    .finally(() => file.close());
  return timed(work);
}

const backUp = ({ node, ends, disk }: BackupBench, storage: string): Promise<number> =>
  timedUncached(disk, () =>
    ends.run('POST', `${node.path}/vzdump`, {
      vmid,
      storage,
      zstd: zstdThreads,
      remove: 1,
      'prune-backups': 'keep-last=1',
    }),
  );

async function archives(parts: BackupBench): Promise<Measured> {
  const [ours, raw]: [number[], number[]] = [[], []];
  const out = join(parts.folder, 'by-hand.zst');
  for (let round = 1; round <= rounds; round++) {
    parts.note(`archive ${round} of ${rounds}`);
    ours.push(await backUp(parts, 'local'));
    // Baseline: compress the same data with zstd directly, without a guest.
    const zstdArgs = ['-1', `-T${zstdThreads}`, '--quiet', '--force', '-o', out, parts.disk];
    // A backup flushes its archive too.
    raw.push(
      await timedUncached(parts.disk, () =>
        run('zstd', zstdArgs, longRun).then(() => run('sync', [out], longRun)),
      ),
    );
  }
  const speed = pairwise(ours, raw, (a, b) => b / a);
  return {
    name: 'full backup to VMA and zstd / the disk through zstd by hand',
    unit: 'ms',
    ours: spread(ours),
    raw: spread(raw),
    comparison: asRatio(speed),
    target: { text: 'at least 0.8 of its speed', met: speed >= 0.8 },
    row: { id: 'archive', size: parts.size, baseline: '`zstd -1`' },
  };
}

const otherTools = ['restic', 'borg'] as const;

/**
 * Benchmarks deduplicated backups. Each round uses new storages and repositories, so every tool has to store
 * all the data.
 */
async function stores(parts: BackupBench): Promise<Measured[]> {
  const { node, folder, note, size } = parts;
  const peers = otherTools.map((name) => ({
    name,
    comparison: new Comparison(`full deduplicated backup / ${name}`, 1.2, {
      id: 'full-backup',
      size,
      baseline: name,
    }),
  }));
  const next: number[] = [];
  const sizes: Measured[] = [];
  const memory = trackPeakMemory(await node.daemonPid(), 'ryokan-worker');
  for (let round = 1; round <= rounds; round++) {
    const storage = `store${round}`;
    note(`deduplicated ${round} of ${rounds}`);
    const path = await addDatastore(node, folder, storage);
    const ours = await backUp(parts, storage);
    for (const { name, comparison } of peers) {
      const theirs = await tryPeer(() => backUpWith(parts, name));
      comparison.add(ours, theirs);
      if (round === 1 && name === 'borg')
        sizes.push(
          await sizeAgainstBorg(path, typeof theirs === 'number' ? join(folder, 'borg') : undefined),
        );
    }
    await changeDisk(node, vmid);
    next.push(await backUp(parts, storage));
    await assertIncrement(node, parts.admin);
  }
  const peak = memory.stop() / 1e6;
  return [
    ...peers.map(({ comparison }) => comparison.figure()),
    ...sizes,
    {
      name: 'the next one, after 64 MiB have changed',
      unit: 'ms',
      ours: spread(next),
      target: { text: 'at most 1 s', met: spread(next).median <= 1000 },
      row: { id: 'increment', size: '64 MiB of changes' },
    },
    {
      name: 'memory of the process that backs up',
      unit: 'MB',
      ours: single(peak),
      target: { text: 'under 300 MB', met: peak < 300 },
    },
  ];
}

/** `repository` is undefined if borg has failed. */
async function sizeAgainstBorg(datastore: string, repository: string | undefined): Promise<Measured> {
  const megabytes = async (path: string) =>
    Number.parseInt((await run('du', ['--summarize', '--block-size=1', path])).stdout, 10) / 1e6;
  const ours = await megabytes(datastore);
  const alone: Measured = {
    name: 'size of a full deduplicated backup / borg',
    unit: 'MB',
    ours: single(ours),
    row: { id: 'backup-size', baseline: 'borg' },
  };
  if (repository === undefined) return alone;
  const raw = await megabytes(repository);
  const target = { text: 'at most ×1.1', met: ours <= 1.1 * raw };
  return { ...alone, raw: single(raw), comparison: asRatio(ours / raw), target };
}

type OtherTool = (typeof otherTools)[number];

const toolOptions = (folder: string) => ({
  env: { ...process.env, HOME: folder, RESTIC_PASSWORD: 'x', BORG_PASSPHRASE: '' },
  timeout: 600_000,
});

/** Backs up the disk to a new repository, which is kept for `restoreWith`. */
async function backUpWith({ disk, folder }: BackupBench, name: OtherTool): Promise<number> {
  const repository = join(folder, name);
  await rm(repository, { recursive: true, force: true });
  const chunks = ['--chunker-params', 'fixed,4194304', '--compression', 'zstd,1'];
  const [init, create] =
    name === 'restic'
      ? [
          ['init', '-r', repository],
          ['backup', '-r', repository, disk],
        ]
      : [
          ['init', '--encryption=none', repository],
          ['create', ...chunks, `${repository}::a`, disk],
        ];
  await run(name, init, toolOptions(folder));
  return timedUncached(disk, () => run(name, create, toolOptions(folder)));
}

/** Restores the disk into a new folder and flushes it, as Ryokan does before a restore ends. */
async function restoreWith({ disk, folder }: BackupBench, name: OtherTool): Promise<number> {
  const [repository, cwd] = [join(folder, name), join(folder, 'restored')];
  // A qcow2 file has no holes, and restic has this option only since 0.15.
  const sparse = diskFormat === 'raw' ? ['--sparse'] : [];
  const args = {
    restic: ['restore', '-r', repository, ...sparse, '--target', cwd, 'latest'],
    borg: ['extract', ...sparse, `${repository}::a`],
  }[name];
  await mkdir(cwd);
  return timed(async () => {
    await run(name, args, { ...toolOptions(folder), cwd });
    await run('sync', [join(cwd, disk)], longRun);
  }).finally(() => rm(cwd, { recursive: true }));
}

async function restores(bench: BackupBench): Promise<Measured[]> {
  const { node, ends, disk, note } = bench;
  const archive = (await backupsOf(bench, `store${rounds}`, vmid)).at(-1) ?? '';
  const peers = otherTools.map((name) => ({
    name,
    comparison: new Comparison(`restore of a deduplicated backup / ${name}`, 1),
  }));
  for (let round = 1; round <= rounds; round++) {
    note(`restore ${round} of ${rounds}`);
    const target = { vmid: 200 + round, archive, unique: 1 };
    const ours = await timed(() => ends.run('POST', `${node.path}/qemu`, target));
    await assertSameImage(disk, imageOf(bench, target.vmid));
    await bench.admin.run('DELETE', `${node.path}/qemu/${target.vmid}`);
    for (const { name, comparison } of peers)
      comparison.add(ours, await tryPeer(() => restoreWith(bench, name)));
  }
  return peers.map(({ comparison }) => comparison.figure());
}

/** Duration of each write latency measurement (with and without a backup), in seconds. */
const measureSeconds = 10;
/** Bandwidth limit for the slow backup, in KiB/s. */
const slowLimitKiBps = 20 * 1024;

async function latency({ node, admin, folder, note }: BackupBench): Promise<Measured> {
  note('a slow backup');
  await addDatastore(node, folder, 'slow');
  await qmp(node.guestSocket(vmid, 'qmp'), 'cont');
  const writes = async () => (await statsOf(node))?.stats.wr_operations ?? 0;
  await waitFor(async () => (await writes()) > 100, { timeout: 60, what: 'the guest to write' });
  const alone = await writeLatency(node);
  const params = { vmid, storage: 'slow', bwlimit: slowLimitKiBps };
  const upid = await admin.call<string>('POST', `${node.path}/vzdump`, params);
  await sleep(3000);
  const during = await writeLatency(node);
  await admin.call('DELETE', `${node.path}/tasks/${encodeURIComponent(upid)}`);
  await admin.waitForTask(upid);
  return {
    name: 'slowest 1 % of the guest’s writes during a backup at 20 MB/s / without',
    unit: 'ms',
    ours: single(during),
    raw: single(alone),
    comparison: asRatio(during / alone),
    target: { text: 'at most twice as long', met: during <= 2 * alone },
  };
}

/** Histogram bucket boundaries in ns, starting at 10 µs and growing by 10% each. */
const bucketBoundariesNs = Array.from({ length: 160 }, (_, step) => Math.round(10_000 * 1.1 ** step));

interface DiskStats {
  readonly qdev?: string;
  readonly stats: {
    readonly wr_operations: number;
    readonly wr_latency_histogram?: { readonly bins: readonly number[] };
  };
}

/** Returns QEMU's block statistics for the disk that the guest writes to. */
async function statsOf(node: TestNode): Promise<DiskStats | undefined> {
  const all = (await qmp(node.guestSocket(vmid, 'qmp'), 'query-blockstats')) as DiskStats[];
  return all.find(({ qdev }) => qdev?.includes('virtio0'));
}

/** Returns the p99 write latency in ms, taken from QEMU's latency histogram. */
async function writeLatency(node: TestNode): Promise<number> {
  const id = (await statsOf(node))?.qdev;
  await qmp(node.guestSocket(vmid, 'qmp'), 'block-latency-histogram-set', {
    id,
    'boundaries-write': bucketBoundariesNs,
  });
  await sleep(measureSeconds * 1000);
  const bins = (await statsOf(node))?.stats.wr_latency_histogram?.bins ?? [];
  const all = bins.reduce((sum, count) => sum + count, 0);
  let seen = 0;
  const last = bins.findIndex((count) => {
    seen += count;
    return seen >= all * 0.99;
  });
  if (all < 50) throw new Error(`the guest wrote only ${all} times`);
  return (bucketBoundariesNs[Math.min(last, bucketBoundariesNs.length - 1)] ?? 0) / 1e6;
}
