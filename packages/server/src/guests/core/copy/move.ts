/** Moves a disk to another storage or format. Contains the steps shared by all guest types. */

import { digestMismatch, RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { isForeignVolume } from '../../../storage/deletion/foreign-volumes.ts';
import { checkRemovals } from '../../../storage/deletion/guest-volumes.ts';
import type { VolumeUser } from '../../../storage/deletion/volume-users.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { formatSize } from '../config/disk-size.ts';
import type { GuestDisk, GuestDriver } from '../driver.ts';
import { guestLock } from '../guest-lock.ts';
import type { GuestServices } from '../guest-services.ts';
import {
  assertGuestCurrent,
  assertGuestUnlocked,
  readGuest,
  type StoredGuest,
  writeGuest,
} from '../guest-store.ts';
import { withoutForeignReferences } from '../owned-volumes.ts';
import { recordVolumeSize, reserveDiskSpace } from '../quota/reserve.ts';
import { trashHeldImage } from '../trash/held-image.ts';
import type { LimitFor } from './bandwidth.ts';
import type { CopyPlan, NewVolume } from './copy-plan.ts';
import { dropStaleEntry, findUnusedEntries } from './stale-entries.ts';
import { toleratingFailedFences } from './tolerated-fences.ts';
import { awaitQuorumUndo, dropMissingVolumeUndo, settleCopyUndo } from './undo-names.ts';
import { allocateCopyTarget, assertSpaceForCopies, planCopy } from './volume-copy.ts';
import { dropVolume, moveToVolume } from './volume-switch.ts';

export interface MoveRequest {
  readonly vmid: number;
  /** Config key of the disk. */
  readonly disk: string;
  readonly storage: string;
  readonly format?: string | undefined;
  /** Remove the source volume after the move. */
  readonly delete?: boolean | undefined;
  readonly digest?: string | undefined;
}

/** Reads the guest that owns the disk. Throws if the guest is locked or the digest does not match. */
export function readForMove(
  services: GuestServices,
  { type }: GuestDriver,
  { vmid, digest }: Pick<MoveRequest, 'vmid' | 'digest'>,
): StoredGuest {
  const guest = readGuest(services.store, type, services.settings.node, vmid);
  if (digest !== undefined && digest !== guest.digest) throw digestMismatch();
  assertGuestUnlocked(guest.file.properties, type);
  return guest;
}

/**
 * Plans the copy for a disk move, or throws if the move is not possible. The caller must already have checked
 * that this type of disk is movable.
 */
export async function planVolumeMove(
  services: GuestServices,
  driver: GuestDriver,
  guest: StoredGuest,
  disk: GuestDisk,
  request: MoveRequest,
): Promise<CopyPlan> {
  const { storage, format } = request;
  const copy = await planCopy(services, driver, disk, { storage, format });
  if (parseVolumeId(disk.volid).storage === storage && copy.format === copy.source.format) {
    throw new RyokanError(
      'parameter',
      msg`[guest.sameStorage] you can't move to the same storage with same format ('${disk.key}')`,
    );
  }
  if (request.delete && driver.config.inSnapshot(guest.file, disk.volid)) {
    throw new RyokanError(
      'state',
      msg`[guest.moveSnapshotted] you can't move a disk with snapshots and delete the source: a snapshot uses '${disk.key}'`,
    );
  }
  await assertSpaceForCopies(services, [copy]);
  return copy;
}

/** Copies one disk to its new volume and updates the config. */
export type MoveWork = (copy: CopyPlan, rateLimit: number | undefined) => Promise<void>;

/**
 * Moves a disk. The guest keeps using the source volume until the copy is complete. The source is then
 * removed or kept as an unused disk.
 */
export async function moveVolume(
  services: GuestServices,
  driver: GuestDriver,
  request: MoveRequest,
  steps: { readonly plan: () => Promise<CopyPlan>; readonly move: MoveWork; readonly limitFor: LimitFor },
  task: TaskContext,
): Promise<void> {
  const { vmid } = request;
  let stale: VolumeUser[] = [];
  const work = async () => {
    const copy = await steps.plan();
    const source = copy.source.volid;
    if (!request.delete) await reserveDiskSpace(services.store, vmid, copy.size);
    await steps.move(copy, steps.limitFor([parseVolumeId(source).storage, copy.storage]));
    // The disk has been moved to its new volume. A later failure must not roll back the move.
    task.keep();
    if (isForeignVolume(source, vmid)) {
      // An unused disk on a local storage would still tie the guest to this node.
      const moved = readGuest(services.store, driver.type, services.settings.node, vmid);
      await writeGuest(services.store, moved, dropVolume(driver.config, moved.file, source), task.user);
    }
    if (!request.delete || withoutForeignReferences(services, undefined, [source], task).length === 0) return;
    const [removal] = await checkRemovals(services, [source], task);
    task.undo(dropMissingVolumeUndo, { vmid, volid: source });
    const isTrashed = removal && (await trashHeldImage(services, source, (line) => task.log(line)));
    if (!isTrashed) await removal?.remove();
    if (removal) stale = findUnusedEntries(services, source).filter((user) => user.vmid !== vmid);
    const guest = readGuest(services.store, driver.type, services.settings.node, vmid);
    await writeGuest(services.store, guest, dropVolume(driver.config, guest.file, source), task.user);
    if (removal && !isTrashed) task.log(msg`[storage.volumeRemoved] removed volume '${source}'`);
  };
  await guestLock(services, driver.type, vmid, task, () => toleratingFailedFences(task, work));
  for (const user of stale) await dropStaleEntry(services, user, task);
}

/** Moves a disk of a stopped guest. */
export async function moveStopped(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  copy: CopyPlan,
  rateLimit: number | undefined,
  task: TaskContext,
): Promise<void> {
  const undo = (volid: string) => task.undo(settleCopyUndo, { vmid, volid });
  const target = await allocateCopyTarget(services, copy, vmid, task, undo);
  await driver.volumes.fill(services, vmid, copy, target, {
    rateLimit,
    signal: task.signal,
    onProgress: (fraction) => task.progress(fraction, msg`[storage.copying] copying ${copy.key}`),
  });
  await prepareSwitch(services, driver, vmid, copy, target, task);
  await switchConfig(services, driver, vmid, copy, target, task.user);
}

/** Throws if `switchConfig` is bound to fail or the copy is gone. The guest is still on its source volume then. */
export async function prepareSwitch(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  { source }: CopyPlan,
  target: NewVolume,
  task: Pick<TaskContext, 'undo'>,
): Promise<void> {
  // No config protects the target yet, and a copy into a removed file succeeds.
  await services.storage.info(target.volid);
  await recordVolumeSize(services, vmid, target.volid);
  const guest = readGuest(services.store, driver.type, services.settings.node, vmid);
  moveToVolume(driver.config, guest.file, source.volid, target.volid);
  await assertGuestCurrent(services.store, guest);
  task.undo(awaitQuorumUndo, { vmid });
}

/** Updates the config to reference the new volume. */
export async function switchConfig(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  { source }: CopyPlan,
  target: NewVolume,
  author: string,
): Promise<void> {
  const guest = readGuest(services.store, driver.type, services.settings.node, vmid);
  const size = target.size > 0 ? formatSize(target.size) : undefined;
  const file = moveToVolume(driver.config, guest.file, source.volid, target.volid, size);
  await writeGuest(services.store, guest, file, author, { recordsFact: true });
}
