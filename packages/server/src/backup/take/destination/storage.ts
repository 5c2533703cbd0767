/** A storage as the destination of a run. It receives archives, or deduplicated backups if it has a datastore. */

import { hostname } from 'node:os';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { isDeduplicated, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { currentIdentity } from '../../../guests/core/identity.ts';
import { assertMayStore, withCharge } from '../../../guests/core/quota/charge.ts';
import { guestDiskBytes, statedDiskBytes } from '../../../guests/core/quota/usage.ts';
import { holdMount } from '../../../storage/core/activation/mount-point.ts';
import { backupFolder } from '../../../storage/core/backup-folder.ts';
import { prepareBackupKeys } from '../../../storage/core/driver-host.ts';
import { assertBelowProtectedBackupLimit } from '../../../storage/core/protection-limit.ts';
import { collectBeforeBackup, collectStorageGarbage } from '../../../storage/datastore/free-space.ts';
import { checkBackupStorage } from '../../../storage/datastore/integrity/report.ts';
import { canUpkeepWait, deferUpkeep } from '../../../storage/datastore/space/upkeep.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { firstStorage, isDefaultJob } from '../../core/default-job.ts';
import { notesFrom } from '../../core/notes.ts';
import type { BackupSettings } from '../../core/options.ts';
import { pruneRecords } from '../../core/ownership.ts';
import type { BackupServices } from '../../core/services.ts';
import { backsUpEncryptedDisk, FallbackKeys, plainArchiveText } from '../../keep/encryption.ts';
import { inheritsKey, keyForReturn } from '../../keep/failback-key.ts';
import { assertNoInheritedDamage, knownDamage } from '../../keep/known-damage.ts';
import { storeNodeCopy } from '../../keep/node-config/node-copy.ts';
import { pruneBackups } from '../../keep/prune.ts';
import { backupStrategies } from '../../strategies.ts';
import { recordBackup } from '../records.ts';
import type { CreatedBackup, Destination } from './destination.ts';
import { pruneFirstStorage } from './first-storage.ts';
import { assertBelowRetentionLimit } from './retention-limit.ts';
import { type ArchiveFolder, archivePath, writeArchive } from './write-archive.ts';
import { writeSnapshot } from './write-snapshot.ts';

/** How far a backup's time may be ahead without a warning. Nodes that share a storage can differ in time zone. */
const maxTimeLeadMs = 86_400_000;

/** A hook script may mount the storage for each guest, so every step looks up the driver again. */
export function storageDestination(
  services: BackupServices,
  id: string,
  settings: BackupSettings,
): Destination {
  const { storage: storages, store } = services;
  const config = storages.config(id);
  const prefersDeduplication =
    isDefaultJob(settings.policyJob) && config.properties.deduplicate === undefined;
  const keys = new FallbackKeys(services, id);
  const mustEncrypt = (vmid: number) => !settings.decrypts && backsUpEncryptedDisk(store, vmid);
  const keepsKey = (vmid: number) => !settings.decrypts && inheritsKey(store, vmid);
  const offlineKey = async () =>
    settings.offlineStorage ? keys.forOffline(settings.offlineStorage) : undefined;
  // An archive cannot be encrypted, so such a guest gets a deduplicated backup on any storage.
  const targetDatastore = async (vmid: number) => {
    const { datastore } = await storages.driver(id);
    const isEncrypted = keepsKey(vmid) || (await offlineKey()) !== undefined;
    if (!mustEncrypt(vmid))
      return datastore?.isTarget || prefersDeduplication || isEncrypted ? datastore : undefined;
    if (datastore) return datastore;
    throw new RyokanError('unsupported', plainArchiveText(vmid));
  };
  const fallbackKey = async (vmid: number, task: TaskContext) => {
    const key = (settings.decrypts ? undefined : keyForReturn(store, id, vmid)) ?? (await offlineKey());
    if (key) return key;
    if (mustEncrypt(vmid)) return keys.forDisks(vmid, task);
    return keepsKey(vmid) ? keys.forArrival(vmid, task) : undefined;
  };
  const quotaRequest = (vmid: number, { user }: TaskContext) => ({ user, storage: id, vmid, isBackup: true });
  // Nobody waits for a job, and its report is where the user learns of lost data.
  const isManual = settings.origin.job === undefined;
  let hasPrunedFirstStorage = false;
  let releaseMount: (() => Promise<void>) | undefined;
  return {
    name: id,
    isUsableOnOtherNodes: true,
    async open() {
      releaseMount ??= await holdMount(config);
    },
    async freeSpace(task, guests) {
      const neededBytes = guests?.reduce((sum, { vmid }) => sum + statedDiskBytes(store, vmid), 0);
      if (!isManual || neededBytes === undefined || !(await canUpkeepWait(services, id, neededBytes)))
        await collectBeforeBackup(storages, id, task);
    },

    // Protected backups do not count for the retention. They have a limit of their own.
    assertBelowLimits: (guest, signal) =>
      settings.protected
        ? assertBelowProtectedBackupLimit(storages, id, [guest.vmid])
        : assertBelowRetentionLimit(services, id, guest, settings, signal),

    async plan(guest, begin) {
      const isDeduplicated = (await targetDatastore(guest.vmid)) !== undefined;
      const target = isDeduplicated
        ? `${backupStrategies[guest.type].writer.datastoreType}/${guest.vmid}/${begin.toISOString().slice(0, 19)}Z`
        : await archivePath(await archiveFolder(services, id), guest, settings, begin);
      return { target, isDeduplicated };
    },

    async prepare({ vmid }, task) {
      const datastore = await targetDatastore(vmid);
      await assertMayStore(services, quotaRequest(vmid, task), datastore && guestDiskBytes(store, vmid));
      if (datastore) await prepareBackupKeys(store, storages.config(id));
      else warnOfIgnoredOptions(services, id, task);
      await fallbackKey(vmid, task);
    },

    async write(request, task) {
      const { vmid } = request.guest;
      const datastore = await targetDatastore(vmid);
      // An archive is charged with its size when the storage adopts it.
      if (!datastore) return writeArchive(services, await archiveFolder(services, id), request, task);
      // Shared chunks belong to no single backup, and stay when the backup that wrote them is removed.
      return withCharge(services, quotaRequest(vmid, task), guestDiskBytes(store, vmid), async () =>
        writeSnapshot(
          services,
          id,
          datastore,
          { ...request, fallbackKey: await fallbackKey(vmid, task) },
          task,
        ),
      );
    },

    async complete(guest, volid, task) {
      if (settings.notes !== undefined) await setNotes(services, guest, volid, settings.notes, task);
      if (settings.protected) await storages.setAttributes(volid, { protected: true });
      if (isDeduplicated(volid)) await assertNoInheritedDamage(services, volid, task);
      return describeBackup(services, volid, task);
    },

    prune: ({ type, vmid }, sameGuestAs, task) =>
      pruneBackups(
        storages,
        id,
        settings.retention,
        {
          type,
          vmid,
          sameGuestAs,
          cause: { kind: 'backup', job: settings.origin.job },
          ...pruneRecords(services),
          knownDamage: knownDamage(services, task),
        },
        task,
      ),

    async pruneFormer({ type, vmid }, volid, task) {
      const run = { type, vmid, job: settings.origin.job, storage: id, retention: settings.retention };
      if (await pruneFirstStorage(services, run, volid, task)) hasPrunedFirstStorage = true;
    },

    async saveLog(volid, text) {
      const { datastore } = await storages.driver(id);
      await datastore?.writeLog(parseVolumeId(volid).name.slice('backup/'.length), text);
    },
    record: (result, task) => recordBackup(services, id, result, task),

    async finish(task) {
      await storeNodeCopy(services, id, task);
      if (isManual && (await deferUpkeep(services, id, task))) return;
      await collectStorageGarbage(storages, id, task);
      if (hasPrunedFirstStorage) await collectStorageGarbage(storages, firstStorage, task);
      await checkBackupStorage(storages, id, task);
    },

    async close() {
      await releaseMount?.();
      releaseMount = undefined;
    },
  };
}

/**
 * Returns the directory for the archive. The task writes there directly, even on network storage, because the
 * storage driver's helper process is only meant for short calls.
 */
async function archiveFolder({ storage }: GuestServices, id: string): Promise<ArchiveFolder> {
  const driver = await storage.driver(id);
  const folder = (await driver.stagingFolder('backup')) ?? backupFolder(driver);
  if (folder !== undefined) return { storages: storage, storage: id, path: folder, isUserFolder: false };
  throw new RyokanError('unsupported', msg`[backup.noFiles] storage '${id}' cannot hold backup files`);
}

/** The API refuses these options without `deduplicate`, but storage.cfg can also be edited as a file. */
function warnOfIgnoredOptions({ storage }: GuestServices, id: string, task: TaskContext): void {
  for (const option of ['encryption-key', 'immutable-days'])
    if ((storage.config(id).properties[option] ?? '0') !== '0')
      task.warn(
        msg`[backup.optionNeedsDeduplicate] the option '${option}' of storage '${id}' has no effect, because this backup is an archive. Set 'deduplicate' on that storage`,
      );
}

async function setNotes(
  services: BackupServices,
  { vmid, name }: { readonly vmid: number; readonly name: string },
  volid: string,
  template: string,
  task: TaskContext,
): Promise<void> {
  const node = services.settings.node;
  const cluster = services.membership.members?.name ?? hostname();
  const uid = currentIdentity(services.store, vmid)?.uid ?? '';
  const notes = notesFrom(template, { cluster, guestname: name, node, uid, vmid: String(vmid) });
  await services.storage
    .setAttributes(volid, { notes })
    .catch((error: unknown) =>
      task.warn(
        msg`[backup.notesNotSet] the backup is complete, but its notes could not be stored: ${textOf(error)}`,
      ),
    );
}

async function describeBackup(
  services: GuestServices,
  volid: string,
  task: TaskContext,
): Promise<CreatedBackup> {
  const { size, ctime = 0 } = await services.storage.info(volid);
  if (ctime * 1000 > Date.now() + maxTimeLeadMs)
    task.warn(
      msg`[backup.datedInFuture] '${volid}' is dated in the future, because an earlier backup of this guest is. Retention treats all such backups as made on the same day. Check the clock, and remove the backups with a wrong date`,
    );
  return { volid, size, target: await targetOf(services, volid) };
}

async function targetOf({ storage }: GuestServices, volid: string): Promise<string> {
  const { storage: id, name } = parseVolumeId(volid);
  const { capabilities } = await storage.driver(id);
  return capabilities.localPath ? storage.path(volid) : name.slice('backup/'.length);
}
