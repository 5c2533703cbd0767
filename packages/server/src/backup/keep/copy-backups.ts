/** Copies deduplicated backups to a second storage, such as another disk, another site or a backup server. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { keepsAll } from '@ryokan/api/retention.ts';
import { formatVolumeId, isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { isSameGuest } from '../../guests/core/identity.ts';
import type { StreamAddress } from '../../storage/copy/streams/node-stream.ts';
import { driverHost, prepareBackupKeys } from '../../storage/core/driver-host.ts';
import type { Volume } from '../../storage/core/manager.ts';
import { copyBackup } from '../../storage/datastore/copy.ts';
import { type DataKey, keysOf } from '../../storage/datastore/data-key.ts';
import { type Datastore, encryptionKeyOf, type StoredBackup } from '../../storage/datastore/datastore.ts';
import { collectBeforeBackup, collectStorageGarbage } from '../../storage/datastore/free-space.ts';
import { checkAfterLoss, checkBackupStorage } from '../../storage/datastore/integrity/report.ts';
import { NodeFolder } from '../../storage/datastore/node-folder.ts';
import { BucketDatastore } from '../../storage/datastore/s3/bucket-datastore.ts';
import { parseSnapshotName, type SnapshotInfo } from '../../storage/datastore/snapshots.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { readableSize } from '../../util/readable-size.ts';
import { beginSnapshot } from '../core/new-backup.ts';
import { retentionOf } from '../core/options.ts';
import { ownershipOf, pruneRecords } from '../core/ownership.ts';
import { guestTypeOf } from '../core/source.ts';
import { identityIn, readBackupIdentity } from './backup-identity.ts';
import { FallbackKeys } from './encryption.ts';
import { knownDamage } from './known-damage.ts';
import { latestWithLostChunks } from './lost-chunks.ts';
import { storeNodeCopy } from './node-config/node-copy.ts';
import { pruneBackups } from './prune.ts';
import { type BackupCopyRequest, otherNodeOf, sendBackups } from './send-backups.ts';

type ListedBackup = Pick<SnapshotInfo, 'name' | 'type' | 'vmid' | 'time'>;

const guestOf = ({ type, vmid }: ListedBackup) => `${type}/${vmid}`;

/** A local or remote source of backups to copy. */
export interface CopySource {
  list(): Promise<readonly ListedBackup[]>;
  open(name: string): Promise<StoredBackup>;
  /** Returns the complete notes of a backup. The list of a backup server has only their first line. */
  info(name: string): Promise<{ readonly notes?: string } | undefined>;
}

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
  await copyFrom(
    services,
    {
      list: async () => (await storage.list(request.from, { content: 'backup' })).flatMap(snapshotInfoOf),
      open: (name) => datastore.open(name),
      info: (name) => storage.info(formatVolumeId(request.from, `backup/${name}`)),
    },
    request,
    task,
  );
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
  const isSelected = ({ vmid }: ListedBackup) => !vmids || vmids.has(vmid);
  const existing = (await storages.list(to, { content: 'backup' }))
    .flatMap(snapshotInfoOf)
    .filter(isSelected);
  for (const { volid, unreadable } of existing)
    if (unreadable)
      task.warn(
        msg`[backup.copyUnreadable] '${volid}' does not count as a copy, because it cannot be read: ${unreadable}. Repair the storage or remove that backup`,
      );
  const copies = existing.filter(({ unreadable, verified }) => !unreadable && verified !== 'failed');
  const newest = newestPerGuest(copies);
  const offered = (await source.list()).filter(isSelected);
  if (vmids && offered.length === 0)
    task.warn(
      msg`[backup.nothingToCopy] storage '${from}' has no deduplicated backup of the selected guests`,
    );
  const overtaken = await overtakenByOtherSite(services, source, offered, copies, task.signal);
  // The time 0 stands for a directory that cannot be listed. Its copy fails, which reports it.
  const missing = offered
    .filter((backup) => backup.time === 0 || backup.time > (newest.get(guestOf(backup))?.time ?? 0))
    .concat(overtaken)
    .sort((a, b) => a.time - b.time);
  const latest = [...newest.values()].map(({ volid, vmid, time }) => ({ volid, vmid, ctime: time }));
  const damaged = await latestWithLostChunks(storages, to, latest);
  for (const [guest, backup] of newestPerGuest(offered)) {
    const later = newest.get(guest);
    if (!later || missing.includes(backup)) continue;
    // Copying the backup again stores the lost chunks, which also repairs the earlier copies that share them.
    if (damaged.has(later.volid) && hasTimeOf(backup, later)) {
      missing.push(backup);
      continue;
    }
    // The time does not identify a copy, because another cluster may back up the same VMID on the same schedule.
    const candidates = copies.filter(
      (copy) =>
        guestOf(copy) === guest && copy.time >= backup.time && (copy === later || hasTimeOf(backup, copy)),
    );
    if (await isCoveredBy(storages, source, backup, candidates, task.signal)) continue;
    task.warn(
      msg`[backup.copyHidden] '${formatVolumeId(from, `backup/${backup.name}`)}' was not copied, because '${later.volid}' has a later date. That backup is dated in the future or belongs to another guest. Remove it, or copy to another storage`,
    );
  }
  await collectBeforeBackup(storages, to, task);
  const problems: string[] = [];
  const volids: string[] = [];
  const keys = new FallbackKeys(services, to);
  const newestCopies = new Map<string, { readonly name: string; readonly vmid: number }>();
  for (const [number, backup] of missing.entries()) {
    const volid = formatVolumeId(from, `backup/${backup.name}`);
    try {
      const onProgress = (part: number) => task.progress((number + part) / missing.length, volid);
      const nextTime = missing.slice(number + 1).find((later) => guestOf(later) === guestOf(backup))?.time;
      const keepKey = async (key: DataKey) =>
        decrypt ? undefined : keys.forCopy(key, from, backup.vmid, task);
      const { name, stored } = await copyOne(services, source, { ...backup, nextTime, keepKey }, to, target, {
        ...task,
        progress: onProgress,
      });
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
        cause: { kind: 'copy', volids } as const,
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

/** A backup's time moves ahead if its name is taken. */
const timeMarginSeconds = 60;

const newestPerGuest = <Backup extends ListedBackup>(backups: readonly Backup[]): Map<string, Backup> =>
  new Map(backups.toSorted((a, b) => a.time - b.time).map((backup) => [guestOf(backup), backup]));

const hasTimeOf = (backup: ListedBackup, copy: { readonly time: number }): boolean =>
  copy.time <= backup.time + timeMarginSeconds;

const identityAtSource = (source: CopySource, { name }: ListedBackup, signal: AbortSignal) =>
  source.open(name).then((stored) => identityIn(stored, signal).finally(() => stored.close()));

/** Returns this cluster's backups whose only later copies are from another site that has the same guest, as in a drill. */
async function overtakenByOtherSite(
  services: GuestServices,
  source: CopySource,
  offered: readonly ListedBackup[],
  copies: readonly (ListedBackup & { readonly volid: string })[],
  signal: AbortSignal,
): Promise<ListedBackup[]> {
  const overtaken: ListedBackup[] = [];
  for (const [guest, newest] of newestPerGuest(copies)) {
    const earlier = offered.filter((backup) => guestOf(backup) === guest && backup.time <= newest.time);
    if (earlier.length === 0) continue;
    const ownership = await ownershipOf(services, newest.vmid);
    let copiedUntil = 0;
    for (const copy of copies.filter((other) => guestOf(other) === guest).sort((a, b) => b.time - a.time)) {
      const identity = await readBackupIdentity(services.storage, copy.volid, signal).catch(() => undefined);
      if (identity && ownership.isOfOtherSite(identity, copy.time)) continue;
      copiedUntil = copy.time;
      break;
    }
    for (const backup of earlier.filter(({ time }) => time > copiedUntil)) {
      const identity = await identityAtSource(source, backup, signal).catch(() => undefined);
      if (identity && ownership.isOwn(identity, backup.time)) overtaken.push(backup);
    }
  }
  return overtaken;
}

/** Returns false if each of the `later` backups has a wrong date, or is known to belong to another guest. */
async function isCoveredBy(
  storages: GuestServices['storage'],
  source: CopySource,
  backup: ListedBackup,
  later: readonly { readonly volid: string; readonly time: number }[],
  signal: AbortSignal,
): Promise<boolean> {
  for (const copy of later) {
    if (!hasTimeOf(backup, copy) && copy.time > Date.now() / 1000 + timeMarginSeconds) continue;
    const [own, other] = await Promise.all([
      identityAtSource(source, backup, signal),
      readBackupIdentity(storages, copy.volid, signal),
    ]).catch(() => []);
    if (!own || !other || isSameGuest(own, other)) return true;
  }
  return false;
}

function snapshotInfoOf({ volid, unreadable, verified }: Volume) {
  const { name } = parseVolumeId(volid);
  const own = isDeduplicated(name) ? name.slice('backup/'.length) : '';
  const parts = parseSnapshotName(own);
  return parts ? [{ ...parts, name: own, volid, unreadable, verified }] : [];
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
    const backup = await beginSnapshot(services, to, target, wish, task);
    try {
      // Later runs would take the next backup for copied, even if its copy fails.
      if ((parseSnapshotName(backup.name)?.time ?? 0) >= nextTime)
        throw new RyokanError(
          'exists',
          msg`[backup.copyTimeTaken] an unreadable or unfinished backup on storage '${to}' is in its way. Remove that backup`,
        );
      const bytes = await copyBackup(stored, backup, {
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
