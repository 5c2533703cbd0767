/** Copies deduplicated backups to a second storage, such as another disk, another site or a backup server. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { keepsAll } from '@ryokan/api/retention.ts';
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { StreamAddress } from '../../storage/copy/streams/node-stream.ts';
import { driverHost, prepareBackupKeys } from '../../storage/core/driver-host.ts';
import { copyBackup } from '../../storage/datastore/copy.ts';
import { type DataKey, keysOf } from '../../storage/datastore/data-key.ts';
import { type Datastore, encryptionKeyOf, type StoredBackup } from '../../storage/datastore/datastore.ts';
import { collectBeforeBackup, collectStorageGarbage } from '../../storage/datastore/free-space.ts';
import { checkAfterLoss, checkBackupStorage } from '../../storage/datastore/integrity/report.ts';
import { NodeFolder } from '../../storage/datastore/node-folder.ts';
import { BucketDatastore } from '../../storage/datastore/s3/bucket-datastore.ts';
import { parseSnapshotName } from '../../storage/datastore/snapshots.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { beginSnapshot } from '../core/new-backup.ts';
import { retentionOf } from '../core/options.ts';
import { type Ownership, ownershipOf, pruneRecords } from '../core/ownership.ts';
import { guestTypeOf } from '../core/source.ts';
import { identityIn } from './backup-identity.ts';
import { copyMarkBlob, ownCopyMark } from './copy-mark.ts';
import { backupsToCopy, type CopySource, guestOf, type ListedBackup, localSource } from './copy-selection.ts';
import { FallbackKeys } from './encryption.ts';
import { knownDamage } from './known-damage.ts';
import { storeNodeCopy } from './node-config/node-copy.ts';
import { pruneBackups } from './prune.ts';
import { type BackupCopyRequest, otherNodeOf, sendBackups } from './send-backups.ts';

/** Throws unless source and target are different storages that both support deduplicated backups. */
export async function assertBackupsCopyable(
  services: Pick<GuestServices, 'storage' | 'store' | 'settings'>,
  { from, to }: BackupCopyRequest,
): Promise<void> {
  const { storage } = services;
  const source = (await storage.driver(from)).datastore;
  if (from === to || !source) throw notCopyable(to);
  // The target is only available on another node, which validates it itself.
  if (otherNodeOf(services, to)) return;
  await requireTargetDatastore(storage, to);
}

async function requireTargetDatastore(storage: GuestServices['storage'], to: string): Promise<Datastore> {
  const { datastore } = await storage.driver(to);
  if (!datastore?.isTarget) throw notCopyable(to);
  return datastore;
}

const notCopyable = (to: string) =>
  new RyokanError(
    'parameter',
    msg`[backup.notCopyable] backups are copied between two storages with deduplicated backups: set 'deduplicate' on '${to}', or choose a storage of type pbs`,
  );

/**
 * Copies the backups that are newer than each guest's latest copy. The target storage may be on another node.
 */
export async function copyBackups(
  services: GuestServices,
  request: BackupCopyRequest,
  task: TaskContext,
): Promise<void> {
  const { storage } = services;
  const { datastore } = await storage.driver(request.from);
  if (!datastore) throw notCopyable(request.to);
  if (!datastore.isTarget && !request.areDeduplicated)
    task.warn(
      msg`[backup.archivesNotCopied] storage '${request.from}' stores new backups as archives, which are not copied. Set 'deduplicate' on that storage`,
    );
  const node = otherNodeOf(services, request.to);
  if (node) return sendBackups(services, request, node, task);
  await copyFrom(services, localSource(storage, request.from, datastore), request, task);
}

/**
 * Copies the missing backups, oldest first. If a backup fails, the others are still copied and the function
 * rejects at the end.
 */
async function copyFrom(
  services: GuestServices,
  source: CopySource,
  { from, to, vmids, decrypt }: BackupCopyRequest,
  task: TaskContext,
): Promise<void> {
  const { storage: storages } = services;
  const target = await requireTargetDatastore(storages, to);
  await prepareBackupKeys(services.store, storages.config(to));
  const missing = await backupsToCopy(services, source, { from, to, vmids }, task);
  await collectBeforeBackup(storages, to, task);
  const problems: string[] = [];
  const volids: string[] = [];
  const keys = new FallbackKeys(services, to);
  const mark = await ownCopyMark(services.store);
  const ownerships = new Map<number, Ownership>();
  const markOf = async (stored: StoredBackup, { vmid, time }: ListedBackup) => {
    const identity = await identityIn(stored, task.signal).catch(() => undefined);
    const ownership = ownerships.get(vmid) ?? (await ownershipOf(services, vmid));
    ownerships.set(vmid, ownership);
    return identity && !ownership.isOwn(identity, time) ? mark : undefined;
  };
  const newestCopies = new Map<string, { readonly name: string; readonly vmid: number }>();
  for (const [number, backup] of missing.entries()) {
    const volid = formatVolumeId(from, `backup/${backup.name}`);
    try {
      const onProgress = (part: number) => task.progress((number + part) / missing.length, volid);
      const nextTime = missing.slice(number + 1).find((later) => guestOf(later) === guestOf(backup))?.time;
      const keepKey = async (key: DataKey) =>
        decrypt ? undefined : keys.forCopy(key, from, backup.vmid, task);
      const { name, stored } = await copyOne(
        services,
        source,
        { ...backup, nextTime, keepKey, markOf },
        to,
        target,
        {
          ...task,
          progress: onProgress,
        },
      );
      const notes = (await source.info(backup.name))?.notes;
      if (notes) await storages.setAttributes(formatVolumeId(to, `backup/${name}`), { notes });
      task.keep();
      volids.push(formatVolumeId(to, `backup/${name}`));
      newestCopies.set(guestOf(backup), { name, vmid: backup.vmid });
      task.log(msg`[backup.copied] copied '${volid}' to storage '${to}': ${readableSize(stored)} new`);
    } catch (error) {
      task.signal.throwIfAborted();
      await task.rollBack();
      problems.push(volid);
      task.warn(msg`[backup.volumeNotCopied] '${volid}' could not be copied: ${textOf(error)}`);
    }
  }
  // After the loss of a site, the second storage is all that is left, and its keys are in the node's config.
  await storeNodeCopy(services, to, task);
  const retention = retentionOf(storages, to, undefined);
  if (!keepsAll(retention) && problems.length === 0) {
    // Other guests on the target may belong to jobs with a longer retention, so only the copied guests are pruned.
    for (const { name, vmid } of newestCopies.values()) {
      const sameGuestAs = formatVolumeId(to, `backup/${name}`);
      const filter = {
        type: guestTypeOf(name),
        vmid,
        sameGuestAs,
        cause: { kind: 'copy', volids, mark } as const,
        ...pruneRecords(services),
        knownDamage: knownDamage(services, task),
      };
      await pruneBackups(storages, to, retention, filter, task);
    }
  }
  // A bucket keeps the chunks of a failed copy, so that the next attempt need not upload them again.
  if (problems.length === 0 || (await storages.driver(to)).capabilities.localPath)
    await collectStorageGarbage(storages, to, task);
  await checkBackupStorage(storages, to, task);
  if (problems.length === 0) return;
  throw new RyokanError(
    'failed',
    msg`[backup.copyFailed] ${problems.length} backups could not be copied to '${to}'; the log says why`,
  );
}

/**
 * Copies a single backup. Returns the number of bytes that were new to the target, and the name of the copy, which
 * has a later time if an unreadable or damaged backup on the target has its name.
 */
async function copyOne(
  services: GuestServices,
  source: CopySource,
  request: ListedBackup & {
    readonly nextTime: number | undefined;
    /** Returns the `fallbackKey` for a backup that is encrypted with `key`. */
    keepKey(key: DataKey): Promise<DataKey | undefined>;
    /** Returns the mark that the copy needs, if any. See copy-mark.ts. */
    markOf(stored: StoredBackup, backup: ListedBackup): Promise<string | undefined>;
  },
  to: string,
  target: Datastore,
  task: TaskContext,
): Promise<{ readonly name: string; readonly stored: number }> {
  const { type, vmid, time, nextTime = Number.POSITIVE_INFINITY } = request;
  const stored = await source.open(request.name);
  try {
    const key = encryptionKeyOf(stored);
    const wish = { type, vmid, time, keepsTime: true, fallbackKey: key && (await request.keepKey(key)) };
    const mark = await request.markOf(stored, request);
    const backup = await beginSnapshot(services, to, target, wish, task);
    try {
      // Later runs would take the next backup for copied, even if its copy fails.
      if ((parseSnapshotName(backup.name)?.time ?? 0) >= nextTime)
        throw new RyokanError(
          'exists',
          msg`[backup.copyTimeTaken] an unreadable or unfinished backup on storage '${to}' is in its way. Remove that backup`,
        );
      if (mark !== undefined) await backup.addBlob(copyMarkBlob, Buffer.from(mark));
      const bytes = await copyBackup(stored, backup, {
        omittedBlob: copyMarkBlob,
        signal: task.signal,
        onProgress: (part) => task.progress(part),
      });
      await checkAfterLoss(services.storage, to, backup, task);
      return { name: backup.name, stored: bytes };
    } finally {
      backup.close();
    }
  } finally {
    stored.close();
  }
}

/** Copies backups from a storage of another node, which serves them at `address`. See send-backups.ts. */
export async function fetchBackups(
  services: GuestServices,
  address: StreamAddress,
  request: BackupCopyRequest,
  task: TaskContext,
): Promise<void> {
  const { store, paths, settings } = services;
  const folder = new NodeFolder(address, task.signal);
  // All nodes of a cluster share the storage keys, so the local keys also work for the other node's backups.
  const keys = keysOf(driverHost({ store, paths, node: settings.node }, request.from));
  const exclusive = () => Promise.reject(new Error('the other node writes there'));
  const source = new BucketDatastore(folder, request.from, { prefix: '', ...keys, exclusive });
  await copyFrom(services, source, request, task).finally(() => folder.close());
}
