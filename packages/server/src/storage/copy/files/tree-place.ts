/** A tree that is mounted in a private namespace, so that it disappears with its task. */
import { lstat, readdir } from 'node:fs/promises';
import { errorCode } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import type { RootSandbox } from './root-sandbox.ts';

/** A directory in the mount namespace of a process. */
export interface TreePlace {
  readonly namespace: number;
  readonly folder: string;
}

/** Flushes all data written to the tree to disk. */
export async function flushTree({ namespace, folder }: TreePlace): Promise<void> {
  const enter = ['--target', String(namespace), '--mount', '--'];
  await run('nsenter', [...enter, 'sync', '--file-system', folder]);
}

/** The programs in this sandbox run as host root, so they see and keep the container's ID mapping. */
export const sandboxOf = ({ namespace, folder }: TreePlace): RootSandbox => ({
  namespace,
  root: folder,
  ids: [],
  folder: '/',
});

/** Returns true if the `lost+found` of a volume has content. An empty one belongs to the file system and is not copied. */
export async function hasRecoveredFiles({ namespace, folder }: TreePlace): Promise<boolean> {
  const path = `/proc/${namespace}/root${folder}/lost+found`;
  try {
    return !(await lstat(path)).isDirectory() || (await readdir(path)).length > 0;
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return false;
    throw error;
  }
}
