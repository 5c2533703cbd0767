/**
 * Performs the final steps of removing a guest, deleting its volumes first and its config last. Once the
 * first volume is gone the guest cannot be restored, so a removal that is interrupted after that point is
 * completed instead of rolled back. The daemon does this if the worker has died.
 */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { assertNoLinkedClones } from '../../storage/core/volumes.ts';
import { isForeignVolume } from '../../storage/deletion/foreign-volumes.ts';
import { checkRemovals } from '../../storage/deletion/guest-volumes.ts';
import type { UndoContext } from '../../tasks/undo.ts';
import type { GuestConfigFile } from './config/config-file.ts';
import { isBaseVolume } from './copy/base-volume.ts';
import { dropVolume } from './copy/volume-switch.ts';
import type { GuestDriver } from './driver.ts';
import type { ChangeContext, GuestServices } from './guest-services.ts';
import { guestOwner, removeGuest, tryReadGuest, writeGuest } from './guest-store.ts';
import { volumeExists, withoutForeignReferences } from './owned-volumes.ts';
import { driverOf } from './snapshots/operations.ts';
import { assertNotMoved, removeUnusedVolume } from './undo-volume.ts';

/**
 * Undo step for a guest removal. Arguments: `{ vmid, volumes }`, where `volumes` is a newline-separated list
 * of volume IDs.
 */
export const settleRemovalUndo = 'guest.settle-removal';

/** Leaves out the volumes that another guest owns or uses. */
export const unsharedVolumes = (
  services: GuestServices,
  vmid: number,
  volumes: Iterable<string>,
  context: Pick<ChangeContext, 'warn'>,
): string[] =>
  withoutForeignReferences(
    services,
    vmid,
    [...volumes].filter((volid) => !isForeignVolume(volid, vmid)),
    context,
  );

/**
 * Deletes a guest's volumes without the trash, except those that another guest owns or uses, and then the guest. The caller must hold
 * the guest lock and must have checked that the removal is allowed.
 */
export async function removeWithVolumes(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  volumes: ReadonlySet<string>,
  context: Pick<ChangeContext, 'log' | 'warn' | 'undo'> & { readonly user: string },
  options: { readonly isTemporary?: boolean } = {},
): Promise<void> {
  const unshared = unsharedVolumes(services, vmid, volumes, context);
  const removals = await checkRemovals(services, unshared, context);
  const removable = removals.map(({ volid }) => volid);
  // Check all base images first, so that a refused removal leaves the template whole.
  for (const volid of unshared.filter(isBaseVolume)) {
    const { driver: storageDriver, name } = await driverOf(services, volid);
    await assertNoLinkedClones(storageDriver, name);
  }
  context.undo(settleRemovalUndo, { vmid, volumes: removable.join('\n') });
  for (const { volid, remove } of removals) {
    if (await remove()) context.log(msg`[storage.volumeRemoved] removed volume '${volid}'`);
    else context.warn(msg`[storage.volumeGone] volume '${volid}' no longer exists`);
  }
  await services.beforeConfigRemoval(vmid, context.user);
  await removeGuest(services.store, driver.type, services.settings.node, vmid, context.user, options);
}

/** Completes an interrupted removal if any volume is already gone. */
export async function settleRemoval(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  volumes: readonly string[],
  context: UndoContext,
): Promise<void> {
  if (!guestOwner(services.store, vmid)) return;
  assertNotMoved(services, vmid);
  const gone: string[] = [];
  // If a storage is unreachable, assume that the volume still exists.
  for (const volid of volumes) if (!(await volumeExists(services, volid).catch(() => true))) gone.push(volid);
  // No volume has been removed yet, so the guest is intact.
  if (gone.length === 0) return;
  try {
    for (const volid of volumes) {
      await removeUnusedVolume(services, volid, context, { vmid });
      gone.push(volid);
    }
  } catch (error) {
    await dropFromConfig(services, driver, vmid, gone);
    throw new RyokanError(
      'state',
      msg`[guest.partlyRemoved] ${driver.label} ${vmid} was only partly removed: ${textOf(error)}. Its configuration lists the remaining disks. Remove it again`,
      { cause: error },
    );
  }
  await services.beforeConfigRemoval(vmid, 'undo');
  await removeGuest(services.store, driver.type, services.settings.node, vmid, 'undo');
}

/** Drops removed volumes from the config, so that it lists only the remaining disks. */
async function dropFromConfig(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  gone: readonly string[],
): Promise<void> {
  const guest = tryReadGuest(services, driver.type, vmid);
  if (!guest) return;
  const file = gone.reduce(
    (rest: GuestConfigFile, volid) => dropVolume(driver.config, rest, volid),
    guest.file,
  );
  await writeGuest(services.store, guest, file, 'undo');
}
