/** The way back from the copy of a node. No database here: `./ryokan restore-node` uses this before a node runs. */
import { mkdir, rm } from 'node:fs/promises';
import { run } from '../../host/process/exec.ts';
import { stagingPath } from '../../storage/uploads/staging.ts';
import { unsealFile } from './sealed-file.ts';

/** Makes a node's data folder of a copy. Rejects when the key is wrong; `folder` is new or empty. */
export async function restoreNodeCopy(copy: string, key: string, folder: string): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o711 });
  const archive = stagingPath(folder);
  try {
    await unsealFile(copy, archive, key);
    await run('tar', ['--extract', '--gzip', `--file=${archive}`, `--directory=${folder}`]);
  } finally {
    await rm(archive, { force: true });
  }
}
