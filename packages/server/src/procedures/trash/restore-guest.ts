/** Brings a removed guest back from the trash. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../../access/access-documents.ts';
import { asCopy } from '../../backup/restore/copy-identity.ts';
import { restoreMemberships } from '../../backup/restore/memberships.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { leftoverJobReason } from '../../config-store/documents/replication-config.ts';
import {
  newConfigFile,
  salvageConfigFile,
  serializeConfigFile,
} from '../../guests/core/config/config-file.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import {
  guestLabel,
  guestOwner,
  readGuest,
  registerGuest,
  usedVmids,
  writeGuest,
} from '../../guests/core/guest-store.ts';
import { vmidWithUid, withNewIdentity } from '../../guests/core/identity.ts';
import { unusedVmid } from '../../guests/core/next-vmid.ts';
import { recordVolumeSize, reserveConfig } from '../../guests/core/quota/reserve.ts';
import type { Services } from '../../node/services.ts';
import { hasDiskKey, haveSameKey, shareDiskKey } from '../../storage/images/disk-keys.ts';
import { isEncrypted, ownerOf } from '../../storage/images/volume-ids.ts';
import { entryRemoval, type TrashEntry, trashEntries } from '../../storage/trash/entries.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { renewContainerFiles } from './identity.ts';
import { replicaRemoval, restoreAccess, restoreLinks } from './links.ts';
import { beginRestore, followRenames, lostImages, moveOut, withImages } from './move-out.ts';

type Guest = NonNullable<TrashEntry['guest']>;

export const isEncryptedEntry = ({ volumes }: TrashEntry): boolean =>
  volumes.some(({ volid }) => isEncrypted(volid));

/** Returns the first free VMID that no other guest in the trash is waiting for, and that can take the guest's key. */
export async function spareVmid(services: Services, entry: TrashEntry): Promise<number> {
  const { store, settings } = services;
  const waiting = trashEntries(store, settings.node).flatMap(
    ({ kind, guest }) => (kind === 'guest' && guest?.vmid) || [],
  );
  const used = new Set([...usedVmids(store), ...waiting]);
  for (;;) {
    const vmid = await unusedVmid(services, used);
    if (!isEncryptedEntry(entry) || !hasDiskKey(store, vmid)) return vmid;
    used.add(vmid);
  }
}

export const defaultVmid = async (services: Services, entry: TrashEntry, { vmid }: Guest): Promise<number> =>
  guestOwner(services.store, vmid) ? spareVmid(services, entry) : vmid;

/** The user has asked for this data, so a standby job must not overwrite it unasked. */
const withoutOrders = (mark: string | undefined): string | undefined =>
  mark && catalog.standbyMark.pendingDeletions?.reduce((text, { cancel }) => cancel(text), mark);

export async function restoreRemovedGuest(
  services: Services,
  entry: TrashEntry,
  guest: Guest,
  wanted: number | undefined,
  task: TaskContext,
): Promise<void> {
  const { store, settings } = services;
  const { type, vmid: former } = guest;
  const { links, config = '' } = entry;
  const vmid = wanted ?? (await defaultVmid(services, entry, guest));
  const pool =
    links?.pool !== undefined && readUserConfig(store).pools.has(links.pool) ? links.pool : undefined;
  const isFree = () => guestOwner(store, vmid) !== undefined || !leftoverJobReason(store, vmid);
  await waitUntil(isFree, { ...replicaRemoval, signal: task.signal });
  // Identity and permissions are judged before this guest exists again.
  const twin = guest.uid === undefined ? undefined : vmidWithUid(store, guest.uid);
  const isFormerTaken = guestOwner(store, former) !== undefined;
  const mayUse = (volid: string) =>
    ownerOf(volid) === former
      ? !isFormerTaken
      : services.access.privileges(task.user, `/vms/${ownerOf(volid)}`).has('VM.Config.Disk');
  const claim = serializeConfigFile(newConfigFile({ lock: 'create' }));
  await registerGuest(store, type, settings.node, vmid, claim, task.user, {
    pool,
    isReturning: vmid === former,
  });
  task.undo('guest.remove-claim', { vmid });

  await guestLock(services, type, vmid, task, async () => {
    await reserveConfig(store, vmid, salvageConfigFile(config).file.properties);
    if (isEncryptedEntry(entry)) await takeKey(services, entry, former, vmid);
    const moved = await beginRestore(services, entry.id, vmid, task);
    const lost = await lostImages(services, config, moved, mayUse, task);
    const names = await moveOut(services, moved);
    for (const volid of names.values()) await recordVolumeSize(services, vmid, volid);
    const { file, problems } = salvageConfigFile(withImages(config, names, lost));
    for (const { line, problem } of problems)
      task.warn(msg`[trash.damagedLine] line ${line} of the configuration was left out: ${problem}`);
    const documents = [
      { path: catalog.guestFirewall.path(vmid), text: entry.firewall },
      { path: catalog.standbyMark.path(vmid), text: withoutOrders(entry.standbyMark) },
      // The records about backups describe those of one guest with one VMID.
      {
        path: catalog.backupState.path(vmid),
        text:
          vmid === former && twin === undefined && entry.backupState
            ? withImages(entry.backupState, names)
            : undefined,
      },
    ].flatMap(({ path, text }) => (text === undefined ? [] : [{ path, text }]));
    if (documents.length > 0) await store.commit([], documents, { author: task.user });
    const copy = asCopy(store, vmid, file, task);
    const next = copy ?? file;
    const properties = twin === undefined ? next.properties : withNewIdentity(next.properties);
    await writeGuest(store, readGuest(store, type, settings.node, vmid), { ...next, properties }, task.user);
    task.keep();
    if (links) await restoreAccess(store, links, vmid, task.user);
    await store.commit([], [entryRemoval(entry)], { author: task.user });
    if (twin === undefined) await followRenames(services, guest.uid, names, task.user);
    if (copy) await renewContainerFiles(services, vmid, properties, task);
  });

  await restoreMemberships(services, { vmid, isFromTrash: true }, task);
  if (links) await restoreLinks(store, links, { former, vmid }, task);
  task.log(
    vmid === former
      ? msg`[trash.guestRestored] restored ${guestLabel(type)} ${vmid} from the trash`
      : msg`[trash.guestRestoredAs] restored ${guestLabel(type)} ${former} from the trash as ${guestLabel(type)} ${vmid}`,
  );
}

/** Without snapshots, a rename can also change the key of a disk. */
async function takeKey(
  { store, paths, settings }: Services,
  entry: TrashEntry,
  former: number,
  vmid: number,
): Promise<void> {
  const context = { store, paths, node: settings.node };
  await shareDiskKey(context, former, vmid);
  const hasSnapshots = Object.keys(salvageConfigFile(entry.config ?? '').file.snapshots).length > 0;
  if (hasSnapshots && !(await haveSameKey(context, former, vmid)))
    throw new RyokanError(
      'parameter',
      msg`[trash.otherKey] VMID ${vmid} has the key of an earlier guest, which cannot open the snapshots of the encrypted disks. Choose another VMID`,
    );
}
