/**
 * Measures everyday operations on a node with 1,000 guests (RYOKAN_BENCH_GUESTS), each of which has three archives on
 * one storage and three deduplicated backups on another. The CPU time is that of the daemon and its child processes.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { guestBackupStates } from '@ryokan/api/methods/backup/backup-verification.ts';
import { reclaimable } from '@ryokan/api/methods/storage/reclaim.ts';
import { defineContainers, writeArchives, writeDeduplicated } from '../lib/backup-collection.ts';
import { backupsOf, type DataBench, numberFromEnv, roundCount, withDataBench } from '../lib/data-path.ts';
import { type BenchContext, type Measured, type RowLabel, spread } from '../lib/figure.ts';
import { addDatastore } from '../lib/storages.ts';
import type { RowId } from '../page/rows.ts';

const firstVmid = 1000;

interface Labels {
  readonly limitMs?: number;
  readonly row?: RowLabel | undefined;
}

export function manyBackups(context: BenchContext): Promise<Measured[]> {
  return withDataBench(context, async (bench) => {
    const { node, admin, ends, folder, note } = bench;
    const vmids = Array.from({ length: numberFromEnv('RYOKAN_BENCH_GUESTS', 1000) }, (_, n) => firstVmid + n);
    note('writing the backups');
    await defineContainers(node, vmids);
    await node.addStorage({ storage: 'tar', type: 'dir', path: join(folder, 'tar'), content: 'backup' });
    writeArchives(join(folder, 'tar/dump'), vmids);
    await writeDeduplicated(join(await addDatastore(node, folder, 'dedup'), 'dump'), vmids);
    await ends.run('POST', `${node.path}/qemu`, { vmid: 100, memory: 64 });
    const figures: Measured[] = [];
    const record = async (name: string, work: (round: number) => Promise<unknown>, labels: Labels = {}) =>
      figures.push(...(await measure(bench, name, work, labels)));
    const guests = { id: 'large-guests', size: `${vmids.length.toLocaleString('en')} guests` } as const;
    await record('guest list', () => admin.get('/cluster/resources'), { limitMs: 200, row: guests });
    const retention = { 'prune-backups': 'keep-last=2' };
    for (const storage of ['dedup', 'tar']) {
      const path = `${node.path}/storage/${storage}`;
      const row = (id: RowId) =>
        storage === 'dedup' ? { id, size: `${(3 * vmids.length).toLocaleString('en')} backups` } : undefined;
      const list = () => admin.get(`${path}/content`);
      await record(`${storage}: list`, list, { limitMs: 100, row: row('large-listing') });
      const preview = () => admin.get(`${path}/prunebackups`, retention);
      await record(`${storage}: prune preview`, preview, { limitMs: 200, row: row('large-preview') });
      const backUp = () =>
        ends.run('POST', `${node.path}/vzdump`, { vmid: 100, storage, 'prune-backups': 'keep-last=1' });
      await record(`${storage}: back up a small VM`, backUp, { row: row('large-backup') });
      await record(`${storage}: remove a backup`, async (round) => {
        const [volid = ''] = await backupsOf(bench, storage, firstVmid + round);
        await ends.run('DELETE', `${path}/content/${encodeURIComponent(volid)}`, {});
      });
      await record(`${storage}: prune a guest`, (round) =>
        ends.run('DELETE', `${path}/prunebackups`, { ...retention, vmid: firstVmid + 50 + round }),
      );
    }
    await record('protection card', () => admin.get(guestBackupStates.path, { vmid: firstVmid }), {
      limitMs: 20,
    });
    await record('reclaim report', () => admin.get(reclaimable.path), { limitMs: 300 });
    return figures;
  });
}

/** Reports the first call separately, because it fills the index of backups. */
async function measure(
  { node, note }: DataBench,
  name: string,
  work: (round: number) => Promise<unknown>,
  { limitMs, row }: Labels,
): Promise<Measured[]> {
  const daemon = await node.daemonPid();
  const samples = { ms: [] as number[], cpuMs: [] as number[], reads: [] as number[] };
  for (let round = 0; round <= roundCount(5); round++) {
    const [before, startMs] = [usageOf(daemon), performance.now()];
    await work(round);
    samples.ms.push(performance.now() - startMs);
    const after = usageOf(daemon);
    samples.cpuMs.push(after.cpuMs - before.cpuMs);
    samples.reads.push(after.reads - before.reads);
  }
  note(`${name}: ${samples.cpuMs.join(', ')} ms of CPU time, ${samples.reads.join(', ')} reads`);
  const ours = spread(samples.ms.slice(1));
  const target = limitMs && { target: { text: `at most ${limitMs} ms`, met: ours.median <= limitMs } };
  return [
    { name, unit: 'ms', ours, row, ...target },
    { name: '  first call', unit: 'ms', ours: spread(samples.ms.slice(0, 1)) },
    { name: '  CPU time', unit: 'ms', ours: spread(samples.cpuMs.slice(1)) },
    { name: '  read calls', unit: 'calls', ours: spread(samples.reads.slice(1)) },
  ];
}

/** Includes the children that are running and those that have exited. */
function usageOf(pid: number): { cpuMs: number; reads: number } {
  try {
    const read = (file: string) => readFileSync(`/proc/${pid}/${file}`, 'utf8');
    const ticks = (read('stat').split(') ')[1] ?? '').split(' ').slice(11, 15);
    const children = read(`task/${pid}/children`).split(' ').filter(Boolean).map(Number).map(usageOf);
    return children.reduce((a, b) => ({ cpuMs: a.cpuMs + b.cpuMs, reads: a.reads + b.reads }), {
      cpuMs: ticks.reduce((sum, count) => sum + Number(count) * 10, 0),
      reads: Number(/^syscr: (\d+)/m.exec(read('io'))?.[1]),
    });
  } catch {
    return { cpuMs: 0, reads: 0 };
  }
}
