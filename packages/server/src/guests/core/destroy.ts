/** Removes a guest and its volumes, by default to the trash. */

import { textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { reportConsequences } from '../../config-store/dry-run.ts';
import { assertDiskIdle, mayHaveOtherHosts } from '../../storage/deletion/disk-activity.ts';
import {
  checkRemovals,
  mayBelongToOriginal,
  mayBelongToOtherHost,
} from '../../storage/deletion/guest-volumes.ts';
import { originOf } from '../../storage/deletion/origin.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { claimedSince } from './claims/history.ts';
import type { DestroyOptions, GuestDriver } from './driver.ts';
import type { GuestServices } from './guest-services.ts';
import { removeGuest, type StoredGuest, salvageGuest } from './guest-store.ts';
import { findOtherHolder, reasonToKeep, volumesOfGuest } from './owned-volumes.ts';
import { removeWithVolumes, unsharedVolumes } from './removal.ts';
import { trashGuest } from './trash/guest.ts';
import {
  announceDisposal,
  deleteUnkept,
  guestConsequence,
  isRestorable,
  planDisposal,
  reportDisposal,
} from './trash/move-in.ts';

/** Destroys a local guest. The caller must hold the guest lock. */
export async function destroyGuest(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  options: DestroyOptions,
  task: TaskContext,
): Promise<void> {
  driver.lifecycle.assertRemovable(services, vmid, options);
  await driver.lifecycle.kill(services, vmid, task);
  const { file, problems } = salvageGuest(services.store, driver.type, services.settings.node, vmid);
  for (const { line, problem } of problems) {
    task.warn(
      msg`[guest.damagedLineKeepsVolumes] line ${line} of the configuration: ${problem}; volumes that only this line refers to are kept`,
    );
  }
  const volumes = await volumesToRemove(services, driver, { vmid, file }, options, task, (volid) =>
    assertDiskIdle(services.storage, volid, task),
  );
  task.signal.throwIfAborted();
  const removals = await checkRemovals(services, unsharedVolumes(services, vmid, volumes, task), task);
  const removable = removals.map(({ volid }) => volid);
  const disposal = await planDisposal(services, removable, options.permanent);
  announceDisposal(disposal, task);
  if (isRestorable(disposal))
    return trashGuest(services, { type: driver.type, vmid, links: options.links }, disposal, task);
  await deleteUnkept(services, { ...disposal, deleted: [] }, task);
  await removeWithVolumes(services, driver, vmid, new Set(disposal.deleted.map(({ volid }) => volid)), task);
}

/** Dry-run counterpart of `destroyGuest`. Reports what would be removed. */
export async function planDestroy(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  options: DestroyOptions,
  author: string,
): Promise<void> {
  const { store, settings } = services;
  const guest = salvageGuest(store, driver.type, settings.node, vmid);
  const silent = { warn: () => {} };
  const volumes = await volumesToRemove(services, driver, guest, options, silent);
  const removable: string[] = [];
  for (const volid of unsharedVolumes(services, vmid, volumes, silent))
    if (!(await mayBelongToOriginal(services, volid))) removable.push(volid);
  const disposal = await planDisposal(services, removable, options.permanent);
  reportConsequences([guestConsequence(services, vmid, isRestorable(disposal) ? 'trash' : 'delete')]);
  reportDisposal(disposal, vmid);
  await removeGuest(store, driver.type, settings.node, vmid, author);
}

const keptAsUnknown = (volid: string) =>
  msg`[guest.unknownSharedVolume] '${volid}' was kept, because this node has no record of it and it may belong to another host. To review it, run: pvesm reclaimable`;

/** Returns the disks that only a rescan has given to the guest. Attaching one confirms that it is the guest's. */
function unconfirmedVolumes(
  services: GuestServices,
  driver: GuestDriver,
  file: StoredGuest['file'],
): string[] {
  return driver.config.unusedKeys
    .flatMap((key) => file.properties[key] ?? [])
    .filter((volid) => originOf(services, volid).isRescanned);
}

async function volumesToRemove(
  services: GuestServices,
  driver: GuestDriver,
  { vmid, file }: Pick<StoredGuest, 'vmid' | 'file'>,
  { unreferenced }: DestroyOptions,
  task: Pick<TaskContext, 'warn'>,
  assertIdle?: (volid: string) => Promise<void>,
): Promise<Set<string>> {
  const volumes = new Set(driver.config.ownedVolumes(vmid, file));
  const unconfirmed = unconfirmedVolumes(services, driver, file).filter((volid) => volumes.delete(volid));
  for (const volid of unconfirmed) task.warn(keptAsUnknown(volid));
  if (!unreferenced) return volumes;
  const createdMs = (await claimedSince(services.store, vmid)) ?? 0;
  for (const { volid, ctime = Infinity } of await volumesOfGuest(services, driver, vmid, task)) {
    if (volumes.has(volid) || unconfirmed.includes(volid)) continue;
    const other = findOtherHolder(services, vmid, volid);
    const config = services.storage.config(parseVolumeId(volid).storage);
    if (other) task.warn(reasonToKeep(volid, other));
    else if (await mayBelongToOtherHost(services, volid)) task.warn(keptAsUnknown(volid));
    else if ((ctime + 1) * 1000 <= createdMs && (await mayHaveOtherHosts(config)))
      task.warn(
        msg`[guest.olderSharedVolume] '${volid}' was kept, because it is older than the guest and may belong to another host. To review it, run: pvesm reclaimable`,
      );
    else
      await Promise.resolve(assertIdle?.(volid)).then(
        () => volumes.add(volid),
        (error: unknown) => task.warn(textOf(error)),
      );
  }
  return volumes;
}
