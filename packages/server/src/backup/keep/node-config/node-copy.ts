/**
 * Stores the node's config and all its keys next to its backups, so that a single backup target is enough to
 * rebuild the node. The copy can only be decrypted with the recovery key.
 */

import { access, copyFile, mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { savedOsdKeys, saveOsdKeys } from '../../../ceph/osd/saved-keys.ts';
import { nodeRestoredAt } from '../../../config-store/backup-files.ts';
import { syncFolder, writeFileAtomic } from '../../../host/files.ts';
import { readMounts } from '../../../host/mount-table.ts';
import { run } from '../../../host/process/exec.ts';
import { openSqlite } from '../../../host/sqlite.ts';
import { savedMountPoints } from '../../../storage/core/activation/declared-mounts.ts';
import { backupFolder } from '../../../storage/core/backup-folder.ts';
import { ignoreMissing } from '../../../storage/datastore/damage.ts';
import type { Datastore } from '../../../storage/datastore/datastore.ts';
import { stagingPath } from '../../../storage/sources/uploads/staging.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { BackupServices } from '../../core/services.ts';
import { saveLoginKeys } from './login-keys.ts';
import { isRecoveryKeyClaimed, sealingKey } from './recovery-key.ts';
import { recoveryKeyIdOf, sealFile } from './sealed-file.ts';

type NodeCopyServices = Pick<BackupServices, 'store' | 'storage' | 'settings' | 'paths'>;

/** A restored node has a name of its own, because it may be a drill while the original still writes its copies. */
export function copyName(node: string, restoredAtMs?: number): string {
  if (restoredAtMs === undefined) return `ryokan-node-${node}.sealed`;
  const time = new Date(restoredAtMs).toISOString().replace(/[-:]|\.\d+/g, '');
  return `ryokan-node-${node}.restored-${time}.sealed`;
}

/** Files and directories in the data directory that are backed up in addition to `config.db`. */
const parts = ['node.json', 'nat-bridge.json', 'pki', 'tpm', savedOsdKeys];
/** Host files that are included for reference only and are not meant to be restored. */
const machineFiles = ['/etc/network/interfaces', '/etc/network/interfaces.d/sdn', '/etc/hosts', '/etc/fstab'];

/**
 * Stores the copy next to the storage's backups. A failure is only a warning, because the guest backups are
 * unaffected.
 */
export async function storeNodeCopy(
  services: NodeCopyServices,
  storage: string,
  task: TaskContext,
): Promise<void> {
  try {
    await writeNodeCopy(services, storage, task);
  } catch (error) {
    task.signal.throwIfAborted();
    task.warn(
      msg`[backup.nodeNotCopied] the node's own configuration could not be backed up: ${textOf(error)}`,
    );
  }
}

/** Stores the copy next to the storage's backups. Returns false if the storage has no place for it. */
export async function writeNodeCopy(
  services: NodeCopyServices,
  storage: string,
  task: TaskContext,
): Promise<boolean> {
  const publicKey = await sealingKey(services.store);
  const driver = await services.storage.driver(storage);
  const folder = backupFolder(driver);
  // Throws if the disk has been unmounted since the last backup, as by a hook script.
  if (folder !== undefined) await driver.stagingFolder('backup');
  const name = copyName(services.settings.node, nodeRestoredAt(services.paths.root));
  if (folder !== undefined) await writeCopy(services, join(folder, name), publicKey, task);
  else if (driver.datastore?.keepFile) await sendCopy(services, driver.datastore, name, publicKey, task);
  else return false;
  task.log(msg`[backup.nodeCopied] stored the encrypted configuration of node '${services.settings.node}'`);
  if (!isRecoveryKeyClaimed(services.store))
    task.log(
      msg`[backup.recoveryKeyUnclaimed] only the node recovery key opens it, and that key is still on the node. Run 'vzdump recovery-key' as root, and store the key elsewhere`,
    );
  return true;
}

/** Stages the copy on this node and uploads it to a backup server or bucket. */
async function sendCopy(
  services: NodeCopyServices,
  datastore: Datastore,
  name: string,
  publicKey: string,
  task: TaskContext,
): Promise<void> {
  const path = stagingPath(services.paths.root);
  task.undo(stagedFileUndo, { path });
  try {
    await writeCopy(services, path, publicKey, task);
    const sealed = await readFile(path);
    const other = await copyToPreserve(name, async (file) => datastore.keptFile?.(file), sealed);
    if (other) await datastore.keepFile?.(other.name, other.data, recoveryKeyIdOf(other.data));
    await datastore.keepFile?.(name, sealed, recoveryKeyIdOf(sealed));
  } finally {
    await rm(path, { force: true });
  }
}

async function writeCopy(
  { paths }: NodeCopyServices,
  target: string,
  publicKey: string,
  task: TaskContext,
): Promise<void> {
  const scratch = stagingPath(paths.root);
  task.undo(stagedFileUndo, { path: scratch });
  const staged = stagingPath(dirname(target));
  task.undo(stagedFileUndo, { path: staged });
  await mkdir(join(scratch, 'node/machine'), { recursive: true, mode: 0o700 });
  try {
    const database = openSqlite(paths.configDb);
    try {
      await database.backup(join(scratch, 'node/config.db'));
    } finally {
      database.close();
    }
    for (const file of machineFiles)
      await copyFile(file, join(scratch, 'node/machine', file.replaceAll('/', '_'))).catch(() => {});
    await saveLoginKeys(join(scratch, 'node')).catch((error: unknown) =>
      task.warn(
        msg`[backup.loginKeyNotCopied] the SSH key for launched guests could not be backed up: ${textOf(error)}`,
      ),
    );
    await saveOsdKeys(paths, task.signal).catch((error: unknown) => {
      task.signal.throwIfAborted();
      task.warn(
        msg`[backup.osdKeysNotRead] the keys of new encrypted OSDs could not be read from Ceph: ${textOf(error)}`,
      );
    });
    const mountPoints = (await readMounts()).map(({ point }) => `${point}\n`);
    await writeFile(join(scratch, 'node', savedMountPoints), mountPoints.join(''));
    const present: string[] = [];
    for (const part of parts) if (await exists(join(paths.root, part))) present.push(part);
    const archive = join(scratch, 'node.tar.gz');
    const own = [`--directory=${join(scratch, 'node')}`, 'config.db', 'machine'];
    await run('tar', [
      '--create',
      '--gzip',
      `--file=${archive}`,
      ...own,
      ...present.flatMap((part) => [`--directory=${paths.root}`, part]),
    ]);
    await sealFile(archive, staged, publicKey);
    const read = (file: string) => readFile(file).catch(ignoreMissing);
    const other = await copyToPreserve(target, read, await readFile(staged));
    if (other) await writeFileAtomic(other.name, other.data, { mode: 0o600 });
    await rename(staged, target);
    await syncFolder(dirname(target));
  } finally {
    await rm(scratch, { recursive: true, force: true });
    await rm(staged, { force: true });
  }
}

/**
 * Returns the present copy with a new name if it was sealed for another recovery key. It may be from a lost node
 * with the same name, and hold the only copy of the keys to that node's backups.
 */
async function copyToPreserve(
  name: string,
  read: (name: string) => Promise<Buffer | undefined>,
  sealed: Buffer,
): Promise<{ readonly name: string; readonly data: Buffer } | undefined> {
  const data = await read(name);
  if (!data || recoveryKeyIdOf(data) === recoveryKeyIdOf(sealed)) return undefined;
  return { name: name.replace(/\.sealed$/, `.${recoveryKeyIdOf(data)}.sealed`), data };
}

const exists = (path: string): Promise<boolean> =>
  access(path).then(
    () => true,
    () => false,
  );
