/**
 * Backs up and restores a running VM with some data and with ten times as much, once each. The difference between the
 * two runs gives the cost per GiB without the fixed cost of a task. RYOKAN_BENCH_MIB sets the smaller amount.
 */
import { rm } from 'node:fs/promises';
import { qmp } from '../../test/support/vm/qmp.ts';
import {
  appendCopies,
  assertSameImage,
  backupsOf,
  createVm,
  type DataBench,
  diskFormat,
  imageOf,
  numberFromEnv,
  timed,
  withDataBench,
  writeSampleData,
} from '../lib/data-path.ts';
import { asRatio, type BenchContext, CannotMeasure, type Measured, single } from '../lib/figure.ts';
import { trackPeakMemory } from '../lib/processes.ts';
import { addDatastore } from '../lib/storages.ts';
import { serialThreadFigure, type ThreadTime, threadTimes } from '../lib/thread-times.ts';

const factor = 10;

interface Cost {
  readonly ms: number;
  readonly peakMb: number;
  /** CPU times in seconds. */
  readonly mainThread: number;
  readonly worker: number;
  readonly qemu: number;
}

export function backupScale(context: BenchContext): Promise<Measured[]> {
  if (diskFormat !== 'qcow2') throw new CannotMeasure('it needs a qcow2 disk');
  return withDataBench(context, async (bench) => {
    const mib = numberFromEnv('RYOKAN_BENCH_MIB', 1024);
    const sample = await writeSampleData(bench, mib);
    const small = await measure(bench, 100, sample, 1);
    const large = await measure(bench, 101, sample, factor);
    const addedGib = ((factor - 1) * mib) / 1024;
    return [...small].flatMap(([name, cost]) => figures(name, cost, large.get(name) as Cost, addedGib));
  });
}

function figures(name: string, small: Cost, large: Cost, addedGib: number): Measured[] {
  const perGib = (seconds: (cost: Cost) => number) => (seconds(large) - seconds(small)) / addedGib;
  const growth = (what: string, unit: string, value: (cost: Cost) => number, limit: number): Measured => ({
    name: `${name}: ${what} with ${factor} times the data / with the data`,
    unit,
    ours: single(value(large)),
    raw: single(value(small)),
    comparison: asRatio(value(large) / value(small)),
    target: { text: `at most ×${limit}`, met: value(large) <= limit * value(small) },
  });
  const cpu = (what: string, seconds: (cost: Cost) => number): Measured => ({
    name: `${name}: CPU time of ${what}`,
    unit: 'ms/GiB',
    ours: single(perGib(seconds) * 1000),
  });
  return [
    growth('time', 'ms', ({ ms }) => ms, factor * 1.1),
    growth('peak memory', 'MB', ({ peakMb }) => peakMb, 1.2),
    serialThreadFigure(
      `${name}: CPU time of the worker's main thread`,
      perGib(({ mainThread }) => mainThread),
    ),
    cpu('the worker', ({ worker }) => worker),
    ...(name === 'restore' ? [] : [cpu('QEMU', ({ qemu }) => qemu)]),
  ];
}

async function measure(bench: DataBench, vmid: number, sample: string, copies: number) {
  const { node, admin, ends, folder, note } = bench;
  note(`filling a disk with ${copies} times the data`);
  const disk = await createVm(bench, vmid, sample);
  await appendCopies(disk, sample, copies - 1);
  await admin.run('POST', `${node.path}/qemu/${vmid}/status/start`);
  await qmp(node.guestSocket(vmid, 'qmp'), 'stop');
  const { pid } = await admin.get<{ pid: number }>(`${node.path}/qemu/${vmid}/status/current`);
  const daemon = await node.daemonPid();
  const costs = new Map<string, Cost>();
  const record = async (name: string, path: string, params: Record<string, string | number>) => {
    note(name);
    let [threads, peakMb] = [[] as ThreadTime[], 0];
    const ms = await timed(async () => {
      const memory = trackPeakMemory(daemon, 'ryokan-worker');
      threads = await threadTimes([daemon, pid], () => ends.run('POST', `${node.path}/${path}`, params), 500);
      peakMb = memory.stop() / 1e6;
    });
    const sum = (filter: (thread: ThreadTime) => boolean) =>
      threads.filter(filter).reduce((all, { seconds }) => all + seconds, 0);
    const isWorker = ({ program }: ThreadTime) => program === 'ryokan-worker';
    costs.set(name, {
      ms,
      peakMb,
      mainThread: sum((thread) => isWorker(thread) && thread.isMain),
      worker: sum(isWorker),
      qemu: sum(({ program }) => program === `vm-${vmid}`),
    });
  };
  const storage = `store${vmid}`;
  const path = await addDatastore(node, folder, storage);
  await record('VMA archive', 'vzdump', { vmid, storage: 'local', zstd: 2 });
  await record('deduplicated backup', 'vzdump', { vmid, storage });
  const [archive = ''] = await backupsOf(bench, storage, vmid);
  await record('restore', 'qemu', { vmid: vmid + 100, archive, unique: 1 });
  await assertSameImage(disk, imageOf(bench, vmid + 100));
  await admin.run('POST', `${node.path}/qemu/${vmid}/status/stop`);
  await rm(path, { recursive: true });
  return costs;
}
