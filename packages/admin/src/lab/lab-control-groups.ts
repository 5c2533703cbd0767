/** Removes the cgroups of a powered-off lab node, because they remain after their processes are killed. */
import { readdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { controlGroupName } from '@ryokan/server/host/process/cgroup-name.ts';

const mounts = '/sys/fs/cgroup';

/** Cgroups that still contain processes are left in place. */
export function removeControlGroups(paths: DataPaths, node: string): void {
  const name = controlGroupName(paths, node);
  // cgroup v1 has a hierarchy per controller, while v2 has a single one.
  for (const folder of [mounts, ...foldersIn(mounts)]) removeTree(join(folder, name));
}

/** A process in a frozen cgroup v1 does not exit, even after SIGKILL. Kill the processes first, or they run again. */
export function thawControlGroups(paths: DataPaths, node: string): void {
  thawTree(join(mounts, 'freezer', controlGroupName(paths, node)));
}

function thawTree(folder: string): void {
  for (const below of foldersIn(folder)) thawTree(below);
  try {
    writeFileSync(join(folder, 'freezer.state'), 'THAWED');
  } catch {
    // The cgroup does not exist.
  }
}

function removeTree(folder: string): void {
  for (const below of foldersIn(folder)) removeTree(below);
  try {
    rmdirSync(folder);
  } catch {
    // The cgroup is still in use or was never created.
  }
}

function foldersIn(folder: string): string[] {
  try {
    const entries = readdirSync(folder, { withFileTypes: true });
    return entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(folder, name));
  } catch {
    return [];
  }
}
