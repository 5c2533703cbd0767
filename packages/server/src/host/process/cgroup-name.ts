/**
 * Chooses the name of the cgroup that holds a node's guests. Nodes on the same machine can have the same
 * name, for example in two labs. If a node has a non-default data directory, a hash of that directory's path
 * is therefore appended to the name.
 */

import { createHash } from 'node:crypto';
import { join, resolve } from 'node:path';
import { readDirOrEmpty, readTextIfPresent, writeFileAtomic } from '../files.ts';
import type { DataPaths } from '../paths.ts';
import { readPidFile } from './pidfile.ts';

const defaultDataDir = '/var/lib/ryokan';

/** Returns the name without a hash, which earlier releases use for every data directory. */
const plainName = (node: string): string => `ryokan-${node}`;

const fileOf = (paths: DataPaths): string => join(paths.run, 'control-group');

export function uniqueCgroupName(folder: string, node: string): string {
  const path = resolve(folder);
  if (path === defaultDataDir) return plainName(node);
  return `${plainName(node)}-${createHash('sha256').update(path).digest('hex').slice(0, 8)}`;
}

/** Returns the cgroup name that is currently in use. */
export const controlGroupName = (paths: DataPaths, node: string): string =>
  readTextIfPresent(fileOf(paths))?.trim() || plainName(node);

/**
 * Chooses and records the cgroup name before the node starts. Running guests stay in their cgroups, so the
 * name changes only on a start with no running guests.
 */
export async function chooseControlGroup(paths: DataPaths, node: string): Promise<void> {
  const inUse = controlGroupName(paths, node);
  const name = [paths.qemuRun, paths.lxcRun].some(hasRunningGuests)
    ? inUse
    : uniqueCgroupName(paths.root, node);
  if (readTextIfPresent(fileOf(paths))?.trim() !== name) await writeFileAtomic(fileOf(paths), `${name}\n`);
}

function hasRunningGuests(folder: string): boolean {
  return readDirOrEmpty(folder).some((name) => /^\d+\.pid$/.test(name) && readPidFile(join(folder, name)));
}
