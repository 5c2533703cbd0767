/**
 * Benchmarks opening a folder of a deduplicated container backup and downloading one small file, compared with restic.
 * Each round uses another folder. RYOKAN_BENCH_MIB sets the size of the container's data.
 */
import assert from 'node:assert/strict';
import { chown, copyFile, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import {
  backupsOf,
  Comparison,
  createContainer,
  type DataBench,
  longRun,
  numberFromEnv,
  roundCount,
  timed,
  tryPeer,
  withContainerRoot,
  withDataBench,
  writeSampleData,
} from '../lib/data-path.ts';
import { asSize, type BenchContext, type Measured } from '../lib/figure.ts';
import { addDatastore } from '../lib/storages.ts';
import type { RowId } from '../page/rows.ts';
import { writeFiles } from './many-files.ts';

const vmid = 100;
const storage = 'store';
const fileCount = 10_000;

export const fileRestore = (context: BenchContext): Promise<Measured[]> => withDataBench(context, measure);

async function measure(bench: DataBench): Promise<Measured[]> {
  const { node, admin, ends, folder, note } = bench;
  const mib = numberFromEnv('RYOKAN_BENCH_MIB', 1024);
  const env = { HOME: folder, RESTIC_PASSWORD: 'x', RESTIC_REPOSITORY: join(folder, 'restic') };
  const restic = (cwd: string, ...args: string[]) =>
    run('/usr/bin/restic', ['--quiet', ...args], { ...longRun, env, cwd });
  const paths = Array.from({ length: roundCount(5) }, (_, round) => {
    const parent = `/data/group-0/folder-${round}`;
    return { parent, file: `${parent}/file-${round * 100 + 1}.txt` };
  });

  note('backing up the container');
  const sample = await writeSampleData(bench, mib);
  await createContainer(bench, vmid, Math.ceil(mib / 1024) + 1);
  const contents = await withContainerRoot(bench, vmid, async (root) => {
    await writeFiles(root, fileCount);
    const [large, { uid, gid }] = [join(root, 'data/a-large-file'), await stat(root)];
    await copyFile(sample, large);
    await chown(large, uid, gid);
    await tryPeer(() => restic(folder, 'init').then(() => restic(root, 'backup', 'data')));
    return Promise.all(paths.map(({ file }) => readFile(join(root, file))));
  });
  await addDatastore(node, folder, storage);
  await ends.run('POST', `${node.path}/vzdump`, { vmid, storage });
  const [volume = ''] = await backupsOf(bench, storage, vmid);

  const request = async (method: 'list' | 'download', path: string) => {
    const url = `${node.path}/storage/${storage}/file-restore/${method}`;
    const { status, reason, body } = await admin.request('GET', url, { volume, filepath: btoa(path) });
    assert.equal(status, 200, reason);
    return body;
  };
  const size = `${asSize(mib)} and ${fileCount.toLocaleString('en')} files`;
  const row = (id: RowId) => ({ id, size, baseline: 'restic' });
  const listing = new Comparison('open a folder / restic ls', 2, row('folder-listing'));
  const download = new Comparison('restore one file / restic dump', 2, row('file-restore'));
  for (const [round, { parent, file }] of paths.entries()) {
    note(`round ${round + 1} of ${paths.length}`);
    listing.add(
      await timed(() => request('list', parent)),
      await tryPeer(() => timed(() => restic(folder, 'ls', 'latest', parent))),
    );
    download.add(
      await timed(async () => assert.deepEqual(await request('download', file), contents[round])),
      await tryPeer(() => timed(() => restic(folder, 'dump', 'latest', file))),
    );
  }
  return [listing.figure(), download.figure()];
}
