/**
 * Measures a standby whose source changes 1 % of its chunks. The source is a folder that both nodes have. The
 * data is incompressible. RYOKAN_BENCH_MIB sets the amount of data.
 */
import { randomBytes } from 'node:crypto';
import { appendFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { StandbyGuest } from '@ryokan/api/methods/backup/standby.ts';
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
  roundCount,
  timed,
  withDataBench,
} from '../lib/data-path.ts';
import { asRatio, asSize, type BenchContext, type Measured, single, spread } from '../lib/figure.ts';
import { trackPeakMemory } from '../lib/processes.ts';
import { addDatastore } from '../lib/storages.ts';

const chunkBytes = 4 * 1024 ** 2;
const restoredVmid = 200;

interface Sites {
  readonly main: DataBench;
  readonly second: DataBench;
}

export function standby(context: BenchContext): Promise<Measured[]> {
  return withDataBench(context, (main) => withDataBench(context, (second) => measure({ main, second })));
}

async function measure(sites: Sites): Promise<Measured[]> {
  const { main, second } = sites;
  const mib = numberFromEnv('RYOKAN_BENCH_MIB', 4096);
  for (const { node } of [main, second]) await addDatastore(node, main.folder, 'store');
  await addDatastore(second.node, second.folder, 'points');
  const small = await followVm(sites, 101, mib / 10);
  const vm = await followVm(sites, 100, mib);
  const speed = new Comparison('standby update / full restore', 15);
  const updates = [];
  for (let round = 0; round < roundCount(); round++) {
    const update = await vm.update();
    speed.add(update.ms, await vm.restoreFully());
    updates.push(update);
  }
  const smallUpdate = await small.update();
  const [failoverMs, smallFailoverMs] = [await vm.failOver(), await small.failOver()];
  const transferredMb = spread(updates.map(({ transferred }) => transferred / 1e6));
  const peakMb = spread(updates.map((update) => update.peakMb));
  return [
    { ...speed.figure(), row: { id: 'standby', size: asSize(mib), baseline: 'a full restore' } },
    atMost('transferred by an update / changed chunks', transferredMb, vm.changedBytes / 1e6),
    {
      name: 'failover until the VM runs / with a tenth of the data',
      unit: 'ms',
      ours: single(failoverMs),
      raw: single(smallFailoverMs),
      comparison: asRatio(failoverMs / smallFailoverMs),
      target: { text: 'at most 5 s', met: Math.max(failoverMs, smallFailoverMs) <= 5000 },
    },
    atMost('peak memory of an update / with a tenth of the data', peakMb, smallUpdate.peakMb),
  ];
}

const atMost = (name: string, ours: Measured['ours'], raw: number): Measured => ({
  name,
  unit: 'MB',
  ours,
  raw: single(raw),
  comparison: asRatio(ours.median / raw),
  target: { text: 'at most ×1.2', met: ours.median <= 1.2 * raw },
});

async function followVm({ main, second }: Sites, vmid: number, mib: number) {
  const { node, admin, ends, note } = second;
  const id = `job${vmid}`;
  note(`filling VM ${vmid} and creating its standby`);
  const chunks = Math.ceil((mib * 1024 ** 2) / chunkBytes);
  const changedChunks = Math.ceil(chunks / 100);
  const data = join(main.folder, 'data');
  for (let chunk = 0; chunk < chunks; chunk++) await appendFile(data, randomBytes(chunkBytes));
  const image = await createVm(main, vmid, data, { memory: 128 });
  const backUp = () =>
    main.ends.run('POST', `${main.node.path}/vzdump`, { vmid, storage: 'store', remove: 0 });
  const update = () => ends.run('POST', `${node.path}/standby/${id}/update`);
  const newestBackup = async () => (await backupsOf(second, 'store', vmid)).at(-1) ?? '';
  async function change(path: string): Promise<void> {
    for (let number = 0; number < changedChunks; number++) {
      await writeFile(data, randomBytes(chunkBytes));
      const write = `write -q -s ${data} ${number * 100 * chunkBytes} ${chunkBytes}`;
      await run('qemu-io', ['-f', diskFormat, '-c', write, path], longRun);
    }
    await rm(data);
  }
  await rm(data);
  await backUp();
  await admin.call('POST', '/cluster/standby', { id, source: 'store', points: 'points', vmid, enabled: 0 });
  await update();
  return {
    changedBytes: changedChunks * chunkBytes,
    async update() {
      note(`updating the standby ${vmid}`);
      await change(image);
      await backUp();
      const memory = trackPeakMemory(await node.daemonPid(), 'ryokan-worker');
      const ms = await timed(update);
      const peakMb = memory.stop() / 1e6;
      await assertSameImage(image, imageOf(second, vmid));
      const [guest] = await admin.get<StandbyGuest[]>(`/cluster/standby/${id}/guests`);
      return { ms, peakMb, transferred: guest?.points[0]?.transferred ?? Number.NaN };
    },
    async failOver() {
      const ms = await timed(() => ends.run('POST', `${node.path}/standby/${id}/failover`));
      if ((await node.guestPid(vmid)) === undefined) throw new Error(`VM ${vmid} has not started`);
      await ends.run('POST', `${node.path}/qemu/${vmid}/status/stop`);
      return ms;
    },
    async restoreFully() {
      note('full restore');
      const request = { vmid: restoredVmid, archive: await newestBackup(), unique: 1 };
      const ms = await timed(() => ends.run('POST', `${node.path}/qemu`, request));
      await ends.run('DELETE', `${node.path}/qemu/${restoredVmid}`);
      return ms;
    },
  };
}
