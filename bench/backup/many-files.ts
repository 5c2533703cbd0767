/**
 * Benchmarks the deduplicated backup and restore of a stopped container with many small files, compared with restic.
 * Both read from a newly mounted volume, restore to a new one and flush it. Only Ryokan's times include creating and
 * mounting the volume. RYOKAN_BENCH_FILES sets the numbers of files, and RYOKAN_BENCH_ROUNDS the repetitions.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { chownSync, closeSync, fchownSync, mkdirSync, openSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { run } from '@ryokan/server/host/process/exec.ts';
import {
  backupsOf,
  Comparison,
  containerChecksum,
  createContainer,
  type DataBench,
  dataChecksum,
  longRun,
  numbersFromEnv,
  roundCount,
  timed,
  tryPeer,
  withContainerRoot,
  withDataBench,
} from '../lib/data-path.ts';
import { asRatio, type BenchContext, type Measured, single } from '../lib/figure.ts';
import { trackPeakMemory } from '../lib/processes.ts';
import { addDatastore } from '../lib/storages.ts';
import type { RowId } from '../page/rows.ts';

const [vmid, restoredVmid] = [100, 101];
const filesPerFolder = 100;

export async function manyFiles(context: BenchContext): Promise<Measured[]> {
  const figures: Measured[] = [];
  let previous: { count: number; measured: Measured[] } | undefined;
  for (const count of numbersFromEnv('RYOKAN_BENCH_FILES', [50_000])) {
    const measured = await withDataBench(context, (bench) => measure(bench, count, previous === undefined));
    figures.push(...measured.map((figure) => ({ ...figure, name: `${count} files: ${figure.name}` })));
    if (previous) figures.push(...growth(previous.measured, measured, count / previous.count));
    previous = { count, measured };
  }
  return figures;
}

const growth = (smaller: readonly Measured[], larger: readonly Measured[], factor: number): Measured[] =>
  larger.map(({ name, unit, ours }, index) => {
    const raw = smaller[index]?.ours ?? ours;
    const ratio = ours.median / raw.median;
    const target = { text: `at most ×${factor}`, met: ratio <= factor };
    return { name: `growth: ${name.split(' / ')[0]}`, unit, ours, raw, comparison: asRatio(ratio), target };
  });

/** `isPublished` puts the figures on the performance page, which has one row for each kind of work. */
async function measure(bench: DataBench, count: number, isPublished: boolean): Promise<Measured[]> {
  const { node, admin, ends, folder, note } = bench;
  // ext4 has 65,536 inodes per GiB.
  const gib = Math.ceil(count / 50_000);
  note(`creating ${count} files`);
  await createContainer(bench, vmid, gib);
  const checksum = await withContainerRoot(bench, vmid, (root) =>
    writeFiles(root, count).then(() => dataChecksum(root)),
  );
  const row = (id: RowId) =>
    isPublished ? { id, size: `${count.toLocaleString('en')} files`, baseline: 'restic' } : undefined;
  const backups = [
    new Comparison('first backup / restic', 1, row('files-backup')),
    new Comparison('unchanged backup / restic', 1),
  ];
  const restore = new Comparison('restore / restic', 1, row('files-restore'));
  // A round with a million files takes a quarter of an hour.
  const rounds = roundCount(count < 1_000_000 ? 3 : 1);
  const memory = trackPeakMemory(await node.daemonPid(), 'ryokan-worker');
  for (let round = 1; round <= rounds; round++) {
    const storage = `store${round}`;
    await addDatastore(node, folder, storage);
    const env = { HOME: folder, RESTIC_PASSWORD: 'x', RESTIC_REPOSITORY: join(folder, `restic${round}`) };
    const restic = (cwd: string, ...args: string[]) =>
      run('/usr/bin/restic', ['--quiet', ...args], { ...longRun, env, cwd });
    await tryPeer(() => restic(folder, 'init'));
    for (const comparison of backups) {
      note(`round ${round}: backup`);
      comparison.add(
        await timed(() => ends.run('POST', `${node.path}/vzdump`, { vmid, storage })),
        await withContainerRoot(bench, vmid, (root) =>
          tryPeer(() => timed(() => restic(root, 'backup', 'data'))),
        ),
      );
    }
    note(`round ${round}: restore`);
    const ostemplate = (await backupsOf(bench, storage, vmid)).at(-1) ?? '';
    const ours = await timed(() =>
      ends.run('POST', `${node.path}/lxc`, { vmid: restoredVmid, ostemplate, restore: 1 }),
    );
    note(`round ${round}: verification, and restore with restic`);
    if (round === 1) assert.equal(await containerChecksum(bench, restoredVmid), checksum);
    await admin.run('DELETE', `${node.path}/lxc/${restoredVmid}`);
    await createContainer(bench, restoredVmid, gib);
    const raw = await withContainerRoot(bench, restoredVmid, (root) =>
      tryPeer(() =>
        timed(async () => {
          await restic(root, 'restore', 'latest', '--target', '.');
          await run('sync', ['--file-system', root], longRun);
        }),
      ),
    );
    restore.add(ours, raw);
    await admin.run('DELETE', `${node.path}/lxc/${restoredVmid}`);
  }
  return [
    ...[...backups, restore].map((comparison) => comparison.figure()),
    { name: 'peak memory of the worker', unit: 'MB', ours: single(memory.stop() / 1e6) },
  ];
}

/** Writes distinct files of up to 4 KB that compress to about half their size. */
export async function writeFiles(root: string, count: number): Promise<void> {
  const { uid, gid } = statSync(root);
  for (let number = 0; number * filesPerFolder < count; number++) {
    const group = join(root, `data/group-${Math.floor(number / filesPerFolder)}`);
    const folder = join(group, `folder-${number}`);
    mkdirSync(folder, { recursive: true });
    for (const path of [join(root, 'data'), group, folder]) chownSync(path, uid, gid);
    const text = Buffer.from(randomBytes(filesPerFolder * 2048).toString('hex'), 'latin1');
    const first = number * filesPerFolder;
    for (let index = first; index < Math.min(count, first + filesPerFolder); index++) {
      const file = openSync(`${folder}/file-${index}.txt`, 'wx');
      const offset = (index - first) * 4096;
      writeFileSync(file, text.subarray(offset, offset + 32 + ((index * 7919) % 4000)));
      fchownSync(file, uid, gid);
      closeSync(file);
    }
    // The API client must notice when its idle connections close.
    await setImmediate();
  }
}
