/**
 * Benchmarks the encrypted transfer of incompressible memory and disks between two nodes. The baselines are QEMU's
 * programs with their own TLS and through `ssh`, both with AES-GCM. RYOKAN_BENCH_MEMORY_GIB and RYOKAN_BENCH_DISK_GIB
 * set the sizes.
 */
import { randomBytes } from 'node:crypto';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { messageOf } from '@ryokan/api/errors.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { sleep, waitFor } from '../../test/support/node/wait.ts';
import { QmpConnection } from '../../test/support/vm/qmp.ts';
import { assertSameImage, longRun, numberFromEnv, roundCount } from '../lib/data-path.ts';
import {
  asRatio,
  type BenchContext,
  type Measured,
  pairwise,
  type RowLabel,
  single,
  spread,
} from '../lib/figure.ts';
import { diskPath, vmPath, writeBootSector } from '../lib/idle-vm.ts';
import { sharedStorage, withLab } from '../lib/lab.ts';
import { serialThreadFigure, type ThreadTime, threadTimes } from '../lib/thread-times.ts';
import { copyManually, migrateManually, type Transport } from './by-hand.ts';
import { type Bench, migrateByApi, placeOf, settleMs, timedTask, vmid, withGuest } from './guest.ts';

const mib = 1024 ** 2;
const memoryGib = numberFromEnv('RYOKAN_BENCH_MEMORY_GIB', 2);
const diskGib = numberFromEnv('RYOKAN_BENCH_DISK_GIB', 2);
/** Maximum time relative to each baseline. */
const maxRatios = { tls: 1.1, ssh: 1 } as const;

const withTwoNodes = ({ note }: BenchContext, work: (bench: Bench) => Promise<Measured[]>) =>
  withLab(2, (lab) => {
    const [source, target] = lab.nodes as [LabNode, LabNode];
    return work({ lab, note, source, target });
  });

export const transfer = (context: BenchContext): Promise<Measured[]> =>
  withTwoNodes(context, async (bench) => [...(await memory(bench)), ...(await liveDisk(bench))]);

export const offlineTransfer = (context: BenchContext): Promise<Measured[]> =>
  withTwoNodes(context, offlineDisk);

const memory = (bench: Bench): Promise<Measured[]> =>
  withGuest(bench, { memoryMib: memoryGib * 1024, storage: sharedStorage }, async () => {
    await fillMemory(bench);
    return compare(bench, {
      name: `live migration of ${memoryGib} GiB of memory`,
      row: { id: 'memory-migration' },
      gib: memoryGib,
      baselines: ['ssh'],
      ours: () => migrateByApi(bench, { online: 1 }),
      raw: (transport) => migrateManually(bench, transport),
      isParallel: (thread) => isTunnel(thread) || /^mig\/(src\/send|dst\/recv)/.test(thread.name),
    });
  });

const diskOf = async (bench: Bench) => ({
  path: await diskPath(bench.lab.root, placeOf(bench)),
  gib: diskGib,
});

function withFullDisk(bench: Bench, work: () => Promise<Measured[]>): Promise<Measured[]> {
  const prepare = async () => fillDisk((await diskOf(bench)).path);
  return withGuest(bench, { memoryMib: 128, storage: 'local', diskGib, prepare }, work);
}

const liveDisk = (bench: Bench): Promise<Measured[]> =>
  withFullDisk(bench, () =>
    compare(bench, {
      ...diskSeries,
      name: `live migration of a disk of ${diskGib} GiB`,
      row: { id: 'disk-migration' },
      ours: () => migrateByApi(bench, { online: 1, 'with-local-disks': 1 }),
      raw: async (transport) => migrateManually(bench, transport, await diskOf(bench)),
    }),
  );

const offlineDisk = (bench: Bench): Promise<Measured[]> =>
  withFullDisk(bench, async () => {
    const replication = await withReplication(bench, (ours) =>
      compare(bench, {
        ...diskSeries,
        name: `first replication of a disk of ${diskGib} GiB`,
        ours,
        raw: async (transport) => copyManually(bench, transport, await diskOf(bench), false),
      }),
    );
    await bench.lab.root.run('POST', `${vmPath(placeOf(bench))}/status/stop`);
    const offline = await compare(bench, {
      ...diskSeries,
      name: `offline migration of a disk of ${diskGib} GiB`,
      ours: () => migrateByApi(bench, {}),
      raw: async (transport) => copyManually(bench, transport, await diskOf(bench), true),
    });
    return [...replication, ...offline];
  });

/** Passes `work` a function that removes the replica's disk, and returns the time of the run that recreates it. */
async function withReplication<T>(
  bench: Bench,
  work: (replicate: () => Promise<number>) => Promise<T>,
): Promise<T> {
  const { lab, source, target } = bench;
  const id = `${vmid}-0`;
  const jobs = () => lab.root.get<{ last_sync?: number; pid?: number }[]>('/cluster/replication');
  const wait = { timeout: 600, every: 200, what: 'the replication job' };
  await lab.root.call('POST', '/cluster/replication', {
    id,
    type: 'local',
    target: target.name,
    schedule: '*-02-29 03:00',
  });
  await waitFor(async () => (await jobs()).some((job) => job.last_sync && !job.pid), wait);
  const original = await diskPath(lab.root, placeOf(bench));
  const replica = original.replace(source.data, target.data);
  const result = await work(async () => {
    await rm(replica);
    await run('sync', [], longRun);
    return timedTask(bench, `/nodes/${source.name}/replication/${id}/schedule_now`, {});
  });
  await assertSameImage(original, replica);
  await lab.root.call('DELETE', `/cluster/replication/${id}`);
  await waitFor(async () => (await jobs()).length === 0, wait);
  return result;
}

const isTunnel = ({ program }: ThreadTime) => program === 'ryokan-tunnel';
const isPoolThread = ({ program, name, isMain }: ThreadTime) =>
  !isMain && (program === 'ryokan-worker' || /^(worker|iou-wrk)/.test(name));

const diskSeries = { gib: diskGib, baselines: ['tls', 'ssh'], isParallel: isPoolThread } as const;

interface Series {
  readonly name: string;
  readonly row?: RowLabel;
  readonly gib: number;
  readonly baselines: readonly (keyof typeof maxRatios)[];
  /** Both return the time in ms. */
  readonly ours: () => Promise<number>;
  readonly raw: (transport: Transport) => Promise<number>;
  /** Returns true for a thread whose work is spread over more threads on a larger machine. */
  readonly isParallel: (thread: ThreadTime) => boolean;
}

async function compare(bench: Bench, series: Series): Promise<Measured[]> {
  const { name, baselines } = series;
  const afterSync = (work: () => Promise<number>) =>
    run('sync', [], longRun)
      .then(() => sleep(settleMs))
      .then(work);
  const ours: number[] = [];
  const raw = { tls: [] as number[], ssh: [] as number[] };
  for (let round = 1; round <= roundCount(); round++) {
    // A baseline that has failed, for example without an SSH server, is not tried again.
    for (const transport of baselines.filter((baseline) => raw[baseline].length === ours.length))
      await afterSync(() => series.raw(transport)).then(
        (ms) => raw[transport].push(ms),
        (error: unknown) => bench.note(`not measured: ${transport} (${messageOf(error)})`),
      );
    ours.push(await afterSync(series.ours));
    const latest = [ours, ...baselines.map((transport) => raw[transport])].map((all) =>
      all.at(-1)?.toFixed(0),
    );
    bench.note(`${name}: round ${round}: Ryokan / ${baselines.join(' / ')}: ${latest.join(' / ')} ms`);
  }
  // Sampling takes CPU time, so it has a round of its own.
  const threads = await threadTimes(bench.lab.nodes.map(bench.lab.initPid), series.ours);
  const times = baselines.map((transport): Measured => {
    const baseline = transport === 'ssh' ? 'QEMU through `ssh`' : "QEMU's own TLS";
    const row = series.row && { ...series.row, size: `${series.gib} GiB`, baseline };
    const figure = { name: `${name} / ${baseline}`, row, unit: 'ms', ours: spread(ours) };
    if (raw[transport].length < ours.length) return figure;
    const ratio = pairwise(ours, raw[transport], (a, b) => a / b);
    return {
      ...figure,
      raw: spread(raw[transport]),
      comparison: asRatio(ratio),
      target: { text: `at most ×${maxRatios[transport]}`, met: ratio <= maxRatios[transport] },
    };
  });
  return [...times, ...cpuFigures(bench, series, threads)];
}

function cpuFigures({ note }: Bench, { gib, isParallel }: Series, threads: ThreadTime[]): Measured[] {
  const label = ({ program, name }: ThreadTime) => (program === name ? name : `${name} of ${program}`);
  threads.sort((a, b) => b.seconds - a.seconds);
  note(
    `CPU s/GiB: ${threads
      .slice(0, 10)
      .map((thread) => `${label(thread)} ${(thread.seconds / gib).toFixed(2)}`)
      .join(', ')}`,
  );
  // The daemon carries no data, so its time does not depend on the size.
  const serial = threads.find((thread) => !isParallel(thread) && thread.program !== 'ryokan-daemon');
  if (!serial) throw new Error('no thread was measured');
  const total = threads.reduce((sum, { seconds }) => sum + seconds, 0);
  const peaks = threads.flatMap(({ program, peakBytes }) => (program === 'ryokan-worker' ? [peakBytes] : []));
  return [
    serialThreadFigure(`  CPU time of the busiest serial thread (${label(serial)})`, serial.seconds / gib),
    { name: '  CPU time of both nodes', unit: 'ms/GiB', ours: single((1000 * total) / gib) },
    { name: '  peak memory of a worker', unit: 'MB', ours: single(Math.max(...peaks) / 1e6) },
  ];
}

/** Neither QEMU nor SSH compresses or deduplicates, so one random block can be repeated. */
async function writeRandom(path: string, offset: number, sizeMib: number, flags: string): Promise<void> {
  const block = randomBytes(mib);
  const file = await open(path, flags);
  try {
    for (let index = 0; index < sizeMib; index++) await file.write(block, 0, mib, offset + index * mib);
  } finally {
    await file.close();
  }
}

/** Leaves out the first and the last MiB, which the firmware uses. */
async function fillMemory(bench: Bench): Promise<void> {
  const { lab, source } = bench;
  const { pid } = await lab.root.get<{ pid: number }>(`${vmPath(placeOf(bench))}/status/current`);
  const qmp = await QmpConnection.open(join(dataPaths(source.data).qemuRun, `${vmid}.qmp`));
  const reply = await qmp
    .execute('human-monitor-command', { 'command-line': `gpa2hva ${mib}` })
    .finally(() => qmp.close());
  const address = Number(/is (0x\w+)/.exec(String(reply))?.[1]);
  await writeRandom(`/proc/${lab.initPid(source)}/root/proc/${pid}/mem`, address, memoryGib * 1024 - 2, 'r+');
}

async function fillDisk(path: string): Promise<void> {
  const data = `${path}.data`;
  await writeRandom(data, 0, diskGib * 1024, 'wx');
  await run('qemu-img', ['convert', '-n', '-f', 'raw', '-O', 'qcow2', data, path], longRun).finally(() =>
    rm(data),
  );
  await writeBootSector(path);
}
