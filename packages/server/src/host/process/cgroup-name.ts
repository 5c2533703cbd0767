/**
 * Name of the control group that holds the guests of a node. Several nodes on one machine can have the same name, such as
 * those of two labs, so a node outside of the usual data folder adds a mark of its own.
 */
import { createHash } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { readTextIfPresent, writeFileAtomic } from '../files.ts';
import type { DataPaths } from '../paths.ts';
import { readPidFile } from './pidfile.ts';

const usualFolder = '/var/lib/ryokan';

/** What earlier releases use everywhere. */
const plainName = (node: string): string => `ryokan-${node}`;

const fileOf = (paths: DataPaths): string => join(paths.run, 'control-group');

export function ownName(folder: string, node: string): string {
  const path = resolve(folder);
  if (path === usualFolder) return plainName(node);
  return `${plainName(node)}-${createHash('sha256').update(path).digest('hex').slice(0, 8)}`;
}

/** The name in use. */
export const controlGroupName = (paths: DataPaths, node: string): string =>
  readTextIfPresent(fileOf(paths))?.trim() || plainName(node);

/** Called before a node runs. Guests that run stay in their groups, so their name holds until a start finds none. */
export async function chooseControlGroup(paths: DataPaths, node: string): Promise<void> {
  const inUse = controlGroupName(paths, node);
  const name = [paths.qemuRun, paths.lxcRun].some(hasRunning) ? inUse : ownName(paths.root, node);
  if (readTextIfPresent(fileOf(paths))?.trim() !== name) await writeFileAtomic(fileOf(paths), `${name}\n`);
}

function hasRunning(folder: string): boolean {
  return namesIn(folder).some((name) => /^\d+\.pid$/.test(name) && readPidFile(join(folder, name)));
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}
