import { chmod, mkdir, mkdtemp, readdir, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { dataPaths } from '../../host/paths.ts';
import {
  ownStagingPath,
  removeAbandonedStaging,
  removeStaleStagingFiles,
  stagingPath,
} from '../sources/uploads/staging.ts';
import { sweepLeftovers, sweepScratchFiles, sweepStorage } from './leftovers.ts';

let root: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-leftovers-'));
});
afterEach(() => rm(root, { recursive: true }));

const at = (name: string) => join(root, name);
const sweep = (inUse: string[] = [], oldestTask = Number.POSITIVE_INFINITY) =>
  sweepLeftovers({ paths: dataPaths(root), inUse: new Set(inUse), oldestTask });
async function put(path: string): Promise<string> {
  await mkdir(join(path, '..'), { recursive: true });
  await writeFile(path, 'x');
  return path;
}

test('removes files and empty image directories left by killed processes', async () => {
  const leftovers = [
    await put(at('run/firewall/.100.fw.4194305.3.tmp')),
    await put(stagingPath(at('storage/images/100'), '.raw')),
    await put(stagingPath(at('storage/import'))),
  ];
  const folder = stagingPath(at('run'));
  await put(join(folder, 'root/etc/passwd'));
  await mkdir(at('storage/images/101'), { recursive: true });
  await chmod(at('storage/images/101'), 0o711);
  await chmod(at('storage/images/100'), 0o711);
  const swept = await sweep();
  expect(swept.sort()).toEqual(
    [...leftovers, folder, at('storage/images/100'), at('storage/images/101')].sort(),
  );
  expect(await readdir(at('storage/images'))).toEqual([]);
  expect(await sweep()).toEqual([]);
});

test('keeps files that belong to running tasks, users or snapshots', async () => {
  const taskFile = await put(stagingPath(at('storage/images/100'), '.raw'));
  await put(at('storage/images/100/vm-100-disk-0.qcow2'));
  await put(at('storage/images/100/.staging-vm-100-disk-0.qcow2'));
  await put(at('storage/images/100/.notes.tmp'));
  await put(at(`run/firewall/.100.fw.${process.pid}.3.tmp`));
  await mkdir(at('storage/images/101'), { mode: 0o755 });
  expect(await sweep([taskFile])).toEqual([]);
  expect(await sweep([], Date.now() - 60_000)).toEqual([]);
});

test('removes the scratch files of dead workers, and keeps a download that can resume', async () => {
  const ofDeadWorker = (folder: string) => stagingPath(at(folder), `.${process.pid}.1`);
  await put(join(ofDeadWorker('run'), 'ed25519'));
  await put(`${ofDeadWorker('run')}.gz`);
  await put(ofDeadWorker('downloads'));
  await utimes(await put(at('downloads/.staging-fedora-44-0123456789abcdef-old.qcow2')), 0, 0);
  const kept = [
    await put(ownStagingPath(at('downloads'))),
    await put(at('downloads/.staging-debian-13-0123456789abcdef-new.qcow2')),
  ];
  await sweepScratchFiles(dataPaths(root));
  expect(await readdir(at('run'))).toEqual([]);
  expect((await readdir(at('downloads'))).map((name) => at(`downloads/${name}`)).sort()).toEqual(kept.sort());
});

const sweepOther = (properties: Record<string, string> = {}) =>
  sweepStorage(
    { storage: 'other', type: 'btrfs', properties: { path: at('other'), ...properties } },
    { paths: dataPaths(root), inUse: new Set(), oldestTask: Number.POSITIVE_INFINITY },
  );

test('removes leftovers on other storages, unless another node may be using them', async () => {
  const rollback = stagingPath(at('other/images/100'), '.4194305.1');
  await put(join(rollback, 'new/etc/passwd'));
  const upload = await put(stagingPath(at('other/isos')));
  expect(await sweepOther({ shared: '1' })).toEqual([]);
  expect(await sweepOther({ 'content-dirs': 'iso=isos' })).toEqual([
    upload,
    rollback,
    at('other/images/100'),
  ]);
});

test('keeps a volume that an interrupted rollback has moved aside', async () => {
  const rollback = stagingPath(at('other/images/100'));
  for (const name of ['old', 'new']) await put(join(rollback, name, 'data'));
  expect(await sweepOther()).toEqual([]);
  await removeStaleStagingFiles(at('other/images/100'), Number.POSITIVE_INFINITY);
  expect(await readdir(rollback)).toHaveLength(2);
});

test('removes the staging directory of a process only after it has exited', async () => {
  const kept = [await put(ownStagingPath(root)), await put(stagingPath(root))];
  await put(join(stagingPath(root, `.${process.pid}.1`), 'new/data'));
  await removeAbandonedStaging(root);
  expect((await readdir(root)).map(at).sort()).toEqual(kept.sort());
});
