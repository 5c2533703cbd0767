/**
 * Compares the differential restore of a VM, in which 1 % of the chunks have changed, with a full restore. The data is
 * incompressible, so that `bwlimit` stands for a source at 100 Mbit/s. RYOKAN_BENCH_MIB sets the amount of data.
 */
import { randomBytes } from 'node:crypto';
import { appendFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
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
  timed,
  withDataBench,
} from '../lib/data-path.ts';
import { asRatio, type BenchContext, type Measured, single } from '../lib/figure.ts';
import { trackPeakMemory } from '../lib/processes.ts';
import { addDatastore } from '../lib/storages.ts';

const chunkMib = 4;
const slowSource = { bwlimit: Math.round(100e6 / 8 / 1024) };

export function differentialRestore(context: BenchContext): Promise<Measured[]> {
  return withDataBench(context, async (bench) => {
    const { node, ends, folder, note } = bench;
    const mib = numberFromEnv('RYOKAN_BENCH_MIB', 2048);
    await addDatastore(node, folder, 'store');
    const [vm, smallVm] = [await prepareVm(bench, 100, mib), await prepareVm(bench, 101, mib / 10)];
    note('differential restores');
    await smallVm.change();
    const small = await smallVm.restore(slowSource);
    await vm.change();
    await vm.backUp();
    const known = await vm.restore({});
    await vm.change();
    const unknown = await vm.restore(slowSource);
    const compare = async (name: string, minSpeed: number, oursMs: number, params: object) => {
      note('full restore');
      const request = { vmid: 200, archive: vm.archive, unique: 1, ...params };
      const comparison = new Comparison(name, minSpeed);
      comparison.add(oursMs, await timed(() => ends.run('POST', `${node.path}/qemu`, request)));
      await assertSameImage(imageOf(bench, 100), imageOf(bench, 200));
      await ends.run('DELETE', `${node.path}/qemu/200`);
      return comparison.figure();
    };
    return [
      await compare('disk in a known state, local source / full restore', 15, known.ms, {}),
      await compare(
        'disk in an unknown state, source at 100 Mbit/s / full restore',
        5,
        unknown.ms,
        slowSource,
      ),
      {
        name: 'peak memory with 10 times the data / with the data',
        unit: 'MB',
        ours: single(unknown.peakMb),
        raw: single(small.peakMb),
        comparison: asRatio(unknown.peakMb / small.peakMb),
        target: { text: 'at most ×1.2', met: unknown.peakMb <= 1.2 * small.peakMb },
      },
    ];
  });
}

async function prepareVm(bench: DataBench, vmid: number, mib: number) {
  const { node, ends, folder, note } = bench;
  note(`filling and backing up VM ${vmid}`);
  const chunks = Math.ceil(mib / chunkMib);
  const data = join(folder, 'data');
  for (let chunk = 0; chunk < chunks; chunk++) await appendFile(data, randomBytes(chunkMib * 1024 ** 2));
  const image = await createVm(bench, vmid, data);
  await rm(data);
  const backUp = () => ends.run('POST', `${node.path}/vzdump`, { vmid, storage: 'store', remove: 0 });
  await backUp();
  const [archive = ''] = await backupsOf(bench, 'store', vmid);
  const writes = Array.from({ length: Math.ceil(chunks / 100) }, (_, index) => [
    '-c',
    `write -q -P 1 ${index * 100 * chunkMib}M ${chunkMib}M`,
  ]);
  return {
    archive,
    backUp,
    change: () => run('qemu-io', ['-f', diskFormat, ...writes.flat(), image], longRun),
    async restore(params: object) {
      const request = { vmid, volume: archive, snapshot: Number(diskFormat !== 'raw'), ...params };
      const memory = trackPeakMemory(await node.daemonPid(), 'ryokan-worker');
      const ms = await timed(() => ends.run('POST', `${node.path}/vzdump/restore-differential`, request));
      return { ms, peakMb: memory.stop() / 1e6 };
    },
  };
}
