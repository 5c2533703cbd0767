/** Gives an existing guest back a disk, or its state from before a restore or rollback. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { withoutBase } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { asCopy } from '../../backup/restore/copy-identity.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import {
  type GuestConfigFile,
  salvageConfigFile,
  serializeConfigFile,
} from '../../guests/core/config/config-file.ts';
import { clearStandbyPoint } from '../../guests/core/config/standby-mark.ts';
import { withoutUnfinishedRestore } from '../../guests/core/config/unfinished-restore.ts';
import { awaitQuorumUndo } from '../../guests/core/copy/undo-names.ts';
import { addUnused } from '../../guests/core/copy/volume-switch.ts';
import {
  assertGuestUnlocked,
  guestOwner,
  readGuest,
  updateGuestConfigFile,
} from '../../guests/core/guest-store.ts';
import { withUidOf } from '../../guests/core/identity.ts';
import { attachedVolumesIn } from '../../guests/core/owned-volumes.ts';
import { recordVolumeSize, reserveConfig, reserveDiskSpace } from '../../guests/core/quota/reserve.ts';
import { holdRunningShare } from '../../guests/core/quota/restart.ts';
import { unsharedVolumes } from '../../guests/core/removal.ts';
import { keepUnreferencedAsUnused } from '../../guests/core/snapshots/kept-volumes.ts';
import { guestContent } from '../../guests/core/trash/guest.ts';
import { onHeldDisks, revertHeldUndo } from '../../guests/core/trash/held-state.ts';
import { inTrashUntil, planDisposal } from '../../guests/core/trash/move-in.ts';
import { copyPresentState, planPresentState } from '../../guests/core/trash/present-state.ts';
import { renameTrashed } from '../../guests/core/trash/rename.ts';
import { guestDriver } from '../../guests/drivers.ts';
import { type LockedGuest, withLockedGuest } from '../../guests/guest.ts';
import { startThroughHa } from '../../ha/request-outcome.ts';
import type { Services } from '../../node/services.ts';
import { checkRemovals } from '../../storage/deletion/guest-volumes.ts';
import { ownerOf } from '../../storage/images/volume-ids.ts';
import {
  describeEntry,
  disksOf,
  entryRemoval,
  entryWrite,
  findEntry,
  noEntry,
  type TrashEntry,
} from '../../storage/trash/entries.ts';
import { entryEnd } from '../../storage/trash/held.ts';
import { isReachable, storageOf } from '../../storage/trash/trash.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { presentVmid } from './access.ts';
import { deleteDiscarded } from './cleanup.ts';
import { forgetLeavingGuest, renewContainerFiles, returningGuest, withRecipient } from './identity.ts';
import { beginRestore, imagesIn, lostImages, moveOut, withImages } from './move-out.ts';
import { allVolumes, requireHeldDisks, storageChanges, trashedImagesOf } from './state-disks.ts';

/** Throws if the guest of a disk or state has moved to a node that cannot reach the data. */
export function assertReachesGuest(services: Services, entry: TrashEntry): void {
  const vmid = entry.kind === 'guest' ? undefined : presentVmid(services.store, entry);
  const owner = vmid === undefined ? undefined : guestOwner(services.store, vmid);
  if (vmid === undefined || !owner || isReachable(services, entry, owner.node)) return;
  const storages = [...new Set(disksOf(entry).map(storageOf))].join(', ');
  const migrate = `${owner.type === 'qemu' ? 'qm' : 'pct'} migrate ${vmid} ${entry.node}`;
  throw new RyokanError(
    'state',
    msg`[trash.guestElsewhere] guest ${vmid} is on node '${owner.node}' now, but the data of this entry has stayed on node '${entry.node}' (storage ${storages}). Migrate the guest back with '${migrate}', then run 'ryokan restore ${entry.id} --from-trash'`,
  );
}

/** Returns the local guest that gets the entry, or undefined for a disk that returns without a guest. Throws if it cannot. */
export function requireRecipient(services: Services, entry: TrashEntry): number | undefined {
  const { store, settings } = services;
  const vmid = presentVmid(store, entry);
  if (vmid === undefined) {
    const [volume] = entry.volumes;
    if (entry.kind === 'disk' && volume && !guestOwner(store, ownerOf(volume.from))) return undefined;
    throw new RyokanError(
      'state',
      msg`[trash.guestGone] the guest of entry ${entry.id} no longer exists. Restore that guest first, or add the disks to another one with: pvesm recover`,
    );
  }
  const node = guestOwner(store, vmid)?.node ?? '';
  assertReachesGuest(services, entry);
  if (node !== settings.node)
    throw new RyokanError(
      'state',
      msg`[trash.guestMoved] guest ${vmid} is on node '${node}' now. Send the request to that node, as this command does: ryokan restore ${entry.id} --from-trash`,
    );
  const { type } = guestDriver(services, vmid);
  const { properties } = readGuest(store, type, node, vmid).file;
  assertGuestUnlocked(withoutUnfinishedRestore(properties), type);
  if (entry.kind === 'restore' && properties.protection === '1')
    throw new RyokanError(
      'state',
      msg`[trash.protected] guest ${vmid} is protected. Turn off the option 'protection' first`,
    );
  return vmid;
}

export async function restoreDisk(services: Services, entry: TrashEntry, task: TaskContext): Promise<void> {
  const { store } = services;
  const vmid = requireRecipient(services, entry);
  const restore = async (attach?: (volid: string) => Promise<void>) => {
    const moved = await beginRestore(services, entry.id, vmid, task);
    if (vmid !== undefined) for (const { size } of moved) await reserveDiskSpace(store, vmid, size);
    const names = await moveOut(services, moved);
    for (const volid of names.values()) await attach?.(volid);
    await store.commit([], [entryRemoval(entry)], { author: task.user });
    for (const volid of names.values())
      task.log(
        vmid === undefined
          ? msg`[trash.diskRestored] restored '${volid}' from the trash`
          : msg`[storage.recovered] added '${volid}' to ${guestDriver(services, vmid).label} ${vmid} as an unused disk`,
      );
  };
  if (vmid === undefined) return restore();
  await withLockedGuest(services, vmid, task, async ({ driver }) => {
    requireRecipient(services, entry);
    await restore(async (volid) => {
      await recordVolumeSize(services, vmid, volid);
      await updateGuestConfigFile(services, vmid, task.user, (file) => addUnused(driver.config, file, volid));
    });
  });
}

export async function restoreState(services: Services, entry: TrashEntry, task: TaskContext): Promise<void> {
  const vmid = requireRecipient(services, entry) ?? 0;
  for (const disk of trashedImagesOf(services, entry, vmid)) await restoreDisk(services, disk, task);
  const wasRunning = guestDriver(services, vmid).lifecycle.isRunning(services.paths, vmid);
  if (wasRunning) holdRunningShare(services, vmid, { wasRunning });
  await withLockedGuest(services, vmid, task, async (guest) => {
    requireRecipient(services, entry);
    // The images of its snapshots may have been renamed while this task waited.
    const current = findEntry(services.store, services.settings.node, entry.id);
    if (!current) throw noEntry(entry.id);
    await replaceState(services, current, guest, task);
  });
  if (entry.held) await deleteDiscarded(services, vmid);
  task.log(msg`[trash.stateRestored] restored from the trash: ${describeEntry(entry)}`);
  if (!wasRunning || (await startThroughHa(services.store, vmid, task))) return;
  await withLockedGuest(services, vmid, task, (guest) => guest.start());
}

/**
 * The volumes of the entry take the place of the present ones, with one change of the config. Its snapshots are
 * applied just before, and an interruption in between returns those disks to their present state.
 */
async function replaceState(
  services: Services,
  entry: TrashEntry,
  guest: LockedGuest,
  task: TaskContext,
): Promise<void> {
  const { store } = services;
  const { vmid, driver } = guest;
  const { kind, config = '' } = entry;
  await reserveConfig(store, vmid, salvageConfigFile(config).file.properties, {
    restarts: guest.isRunning(),
  });
  const heldNames = await requireHeldDisks(services, entry, vmid);
  const overwritten = [...heldNames.values()];
  const changes = storageChanges(services, entry, vmid);
  const moved = await beginRestore(services, entry.id, vmid, task);
  await guest.shutdown({ forceStop: true });
  await services.beforeRollback?.(vmid);
  await clearStandbyPoint(store, vmid, task.user);
  const present = guest.config;
  const presentImages = imagesIn(serializeConfigFile(present, driver.type));
  // A rollback leaves the snapshots alone, and so does its undo.
  const saved = salvageConfigFile(config).file;
  const savedText = serializeConfigFile(
    kind === 'rollback' ? { ...saved, snapshots: {} } : saved,
    driver.type,
  );
  const lost = await lostImages(
    services,
    savedText,
    [...moved, ...(entry.held ?? [])],
    (volid) => presentImages.has(volid),
    task,
  );
  const names = new Map([...(await moveOut(services, moved)), ...heldNames]);
  const restored = salvageConfigFile(withImages(savedText, names, lost)).file;
  const other = returningGuest(store, entry, present.properties, restored.properties);
  if (other) await forgetLeavingGuest(store, vmid, task.user);
  const returning = other && { ...restored, properties: other };
  const copy = returning && asCopy(store, vmid, returning, task);
  const next = copy ?? returning ?? nextConfig(present, restored, kind === 'rollback');

  const stillAttached = new Set(
    attachedVolumesIn(next.properties, driver.config).map(({ volid }) => withoutBase(volid)),
  );
  const detached = attachedVolumesIn(present.properties, driver.config).filter(
    ({ volid }) => !stillAttached.has(withoutBase(volid)),
  );
  const isNeeded = ({ volid }: { readonly volid: string }) => driver.config.referencesVolume(next, volid);
  // A later rollback would overwrite a disk that only the snapshots still use.
  const overwritable = detached.filter(
    ({ volid }) => driver.config.inSnapshot(next, volid) && !overwritten.includes(volid),
  );
  const copies = await planPresentState(services, vmid, overwritable, { isRollback: false });
  const spare = unsharedVolumes(
    services,
    vmid,
    detached.filter((disk) => !isNeeded(disk)).map(({ volid }) => volid),
    task,
  );
  const removals = await checkRemovals(services, spare, task);
  // What the trash cannot keep becomes an unused disk.
  const { kept } = await planDisposal(
    services,
    removals.map(({ volid }) => volid),
  );
  const leaving = guestContent(services, driver.type, vmid);
  const content = { kind, ...leaving, guest: withRecipient(leaving.guest, next.properties) };
  const isKept =
    copies.usesTrash && copies.deleted.length === 0 && (kept.length > 0 || removals.length === 0);
  // Even without the trash, the overwritten disks need a way back until the config is stored.
  const plan = isKept ? copies : { kept: [], copies: new Map(), held: [] };
  const held = [...plan.held, ...overwritten];
  const copied =
    isKept || held.length > 0
      ? await copyPresentState(services, driver, { ...plan, held }, content, task)
      : undefined;
  const replaced = isKept && copied ? { ...copied, volumes: [...copied.volumes, ...kept] } : undefined;
  const trashed = new Set(replaced ? kept.map(({ from }) => from) : []);

  const others = allVolumes(driver, present).filter(({ volid }) => !trashed.has(withoutBase(volid)));
  for (const { volid } of others.filter((disk) => !isNeeded(disk)))
    await recordVolumeSize(services, vmid, volid);
  if (copied && overwritten.length > 0) {
    task.signal.throwIfAborted();
    if (isKept) await store.commit([], [entryWrite(copied)], { author: task.user });
    task.undo(awaitQuorumUndo, { vmid });
    task.undo(revertHeldUndo, { vmid, id: copied.id, lock: present.properties.lock ?? '' });
    await updateGuestConfigFile(services, vmid, task.user, (file) => ({
      ...file,
      properties: { ...file.properties, lock: 'rollback' },
    }));
    await onHeldDisks(services, entry, 'snapshotRollback');
  }
  await updateGuestConfigFile(services, vmid, task.user, () =>
    keepUnreferencedAsUnused(driver, vmid, others, next),
  );
  const firewall =
    kind === 'restore' ? [{ path: catalog.guestFirewall.path(vmid), text: entry.firewall ?? null }] : [];
  const successor = replaced ? entryWrite(replaced) : copied && entryEnd(copied);
  await store.commit([], [entryEnd(entry), ...firewall, ...(successor ? [successor] : [])], {
    author: task.user,
  });
  task.keep();
  for (const change of changes) task.log(change);
  if (replaced) {
    for (const volume of kept) await renameTrashed(services, volume, volume.from, volume.volid);
    task.log(inTrashUntil(replaced));
  }
  if (copy) await renewContainerFiles(services, vmid, copy.properties, task);
}

function nextConfig(
  present: GuestConfigFile,
  restored: GuestConfigFile,
  keepsSnapshots: boolean,
): GuestConfigFile {
  const base = keepsSnapshots ? present : restored;
  const { parent, ...properties } = withUidOf(present.properties, restored.properties);
  const hasParent = parent !== undefined && parent in base.snapshots;
  return {
    ...base,
    pending: restored.pending,
    properties: hasParent ? { ...properties, parent } : properties,
  };
}
