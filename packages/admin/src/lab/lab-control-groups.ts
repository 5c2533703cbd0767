/** Control groups stay when their processes were killed; those of a node that has lost its power are removed here. */
import { readdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { controlGroupName } from '@ryokan/server/host/process/cgroup-name.ts';

const mounts = '/sys/fs/cgroup';

/** One that still has processes stays. */
export function removeControlGroups(paths: DataPaths, node: string): void {
  const name = controlGroupName(paths, node);
  // On cgroup v1 each controller has a folder, on v2 there is only the one.
  for (const folder of [mounts, ...foldersIn(mounts)]) removeTree(join(folder, name));
}

function removeTree(folder: string): void {
  for (const below of foldersIn(folder)) removeTree(below);
  try {
    rmdirSync(folder);
  } catch {
    // It is in use, or was never made.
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
