/** Finds and removes the staging files and orphaned snapshots in the directories of a `dir` or `btrfs` storage. */

import { lstat, readdir, realpath, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { fileContents } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../../host/files.ts';
import { findMatching, hasEntries } from '../../../host/found-files.ts';
import { run } from '../../../host/process/exec.ts';
import type { Leftover } from '../../core/driver.ts';
import { hasMounts, holdsReplacedVolume, stagingPrefix } from '../../sources/uploads/staging.ts';
import { deleteSubvolume, isSubvolume, removeWithSubvolumes } from '../../tools/btrfs.ts';
import { parseCopyName } from './copy-snapshots.ts';
import { notFound } from './dir-files.ts';
import type { DirLayout } from './dir-layout.ts';

type Found = Pick<Leftover, 'name' | 'kind' | 'vmid' | 'image'> & { readonly path: string };

export async function listLeftovers(layout: DirLayout): Promise<Leftover[]> {
  const leftovers: Leftover[] = [];
  for (const { path, ...found } of await find(layout)) {
    const stats = await lstat(path).catch(ignoreMissing);
    if (!stats) continue;
    const used = stats.isDirectory() ? await treeSize(path) : stats.blocks * 512;
    const size = stats.isDirectory() ? used : stats.size;
    leftovers.push({ ...found, size, used, time: Math.floor(stats.mtimeMs / 1000) });
  }
  return leftovers;
}

export async function removeLeftover(layout: DirLayout, name: string): Promise<void> {
  const found = (await find(layout)).find((candidate) => candidate.name === name);
  if (!found) throw notFound(name);
  const { path, vmid } = found;
  if (await hasMounts(await realpath(path).catch(() => path)))
    throw new RyokanError(
      'state',
      msg`[storage.leftoverMounted] a file system is mounted in '${path}'. Unmount it first`,
    );
  await ((await isSubvolume(path)) ? deleteSubvolume(path) : removeWithSubvolumes(path));
  // This fails, as intended, if the directory still holds images.
  if (vmid !== undefined) await rmdir(dirname(path)).catch(() => {});
}

async function find(layout: DirLayout): Promise<Found[]> {
  const found: Found[] = [];
  for (const content of fileContents)
    for (const file of await namesIn(layout.folder(content)))
      if (file.startsWith(stagingPrefix))
        found.push({ name: `${content}/${file}`, path: layout.filePath(content, file), kind: 'temporary' });
  for (const vmid of await ownersOfOtherFiles(layout)) {
    const files = await namesIn(layout.imageFolder(vmid));
    for (const file of files) {
      const path = join(layout.imageFolder(vmid), file);
      const facts = await classify(path, file, files);
      if (facts) found.push({ ...facts, name: `${vmid}/${file}`, path, vmid });
    }
  }
  return found;
}

/** Most image directories hold only ordinary disks, and one search rules them out faster than reading each of them. */
async function ownersOfOtherFiles(layout: DirLayout): Promise<Set<number>> {
  const disk = '.*/(vm|base)-[0-9]+-(disk|aside)-[0-9a-f]+\\.[a-z0-9]+';
  const wanted = ['-mindepth', '2', '-maxdepth', '2', '-regextype', 'posix-extended', '!', '-regex', disk];
  const folder = layout.folder('images');
  const others = (await hasEntries(folder)) ? await findMatching(folder, wanted) : [];
  return new Set(
    others
      .flatMap(({ name }) => /^[1-9]\d{2,8}(?=\/)/.exec(name) ?? [])
      .sort()
      .map(Number),
  );
}

/** Classifies an entry of an image directory. Returns undefined if it is not a leftover. */
async function classify(
  path: string,
  file: string,
  siblings: readonly string[],
): Promise<Pick<Leftover, 'kind' | 'image'> | undefined> {
  if (file.startsWith(stagingPrefix))
    return { kind: (await holdsReplacedVolume(path)) ? 'replaced' : 'temporary' };
  const image = /^snap-.*-((?:vm|base)-\d+-.*\.qcow2)$/.exec(file)?.[1];
  if (image !== undefined)
    return siblings.some((other) => file.endsWith(`-${other}`)) ? undefined : { kind: 'snapshot', image };
  const copied = parseCopyName(file)?.image;
  if (copied !== undefined)
    return siblings.includes(copied) ? undefined : { kind: 'snapshot', image: copied };
  const subvolume = /^([^@]+)@/.exec(file)?.[1];
  if (subvolume === undefined || siblings.includes(subvolume) || !(await isSubvolume(path))) return undefined;
  return { kind: 'snapshot', image: subvolume.endsWith('.subvol') ? subvolume : `${subvolume}.raw` };
}

/** A container's tree can have millions of files, and must not stall the listing. */
const treeSizeTimeoutMs = 5000;

/** Returns the bytes that a directory tree uses, or 0 if they cannot be counted in time. */
function treeSize(path: string): Promise<number> {
  const signal = AbortSignal.timeout(treeSizeTimeoutMs);
  return run('du', ['--summarize', '--block-size=1', '--', path], { signal }).then(
    ({ stdout }) => Number.parseInt(stdout, 10),
    () => 0,
  );
}

const namesIn = async (folder: string): Promise<string[]> =>
  (await readdir(folder).catch(ignoreMissing)) ?? [];

function ignoreMissing(error: unknown): undefined {
  if (!['ENOENT', 'ENOTDIR'].includes(errorCode(error))) throw error;
}
