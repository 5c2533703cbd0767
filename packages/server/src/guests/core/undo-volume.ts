/** Defines the single rule that decides whether an undo may delete a volume. */

import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { wasRestoredAfter } from '../../config-store/documents/restore-time.ts';
import { isShared } from '../../storage/core/config/storage-config.ts';
import { keptForOriginal, mayBelongToOriginal } from '../../storage/deletion/guest-volumes.ts';
import { findVolumeUsers } from '../../storage/deletion/volume-users.ts';
import { type UndoContext, UndoSkipped } from '../../tasks/undo.ts';
import { salvageConfigFile } from './config/config-file.ts';
import type { GuestServices } from './guest-services.ts';
import { guestOwner, guestPath } from './guest-store.ts';
import { reasonToKeep, removeVolumeIfExists, volumeExists } from './owned-volumes.ts';
import { setAsideVolume } from './set-aside.ts';

/**
 * Identifies a local guest or snapshot that is being discarded. References from that guest or snapshot do not
 * prevent a volume from being deleted.
 */
export interface Discarded {
  readonly vmid: number;
  readonly snapshot?: string;
}

/** Deletes the volume, or throws `UndoSkipped` with the reason for keeping it. A missing volume is not an error. */
export async function removeUnusedVolume(
  services: GuestServices,
  volid: string,
  context: UndoContext,
  discarded?: Discarded,
): Promise<void> {
  if (!(await volumeExists(services, volid))) return;
  await assertUnused(services, volid, context, discarded);
  await removeVolumeIfExists(services, volid, 'created-by-task');
}

/** Throws `UndoSkipped` unless an undo may delete this existing volume. */
export async function assertUnused(
  services: GuestServices,
  volid: string,
  context: UndoContext,
  discarded?: Discarded,
): Promise<void> {
  const { vmid, setAside } = await services.storage.info(volid);
  if (setAside)
    throw new UndoSkipped(msg`[task.volumeSetAside] volume '${volid}' was kept because it is set aside`);
  // Refresh the config first. Waiting for the storage and for the guest lock may have taken a long time.
  await context.catchUp();
  const shared = isShared(services.storage.config(parseVolumeId(volid).storage));
  const reference = findReference(services, volid, shared, discarded);
  if (reference) throw new UndoSkipped(reference);
  if (await mayBelongToOriginal(services, volid)) throw new UndoSkipped(keptForOriginal(volid));
  const reason =
    findLaterRestore(services, volid, context) ??
    (shared && vmid !== undefined ? findRemoteOwner(services, volid, vmid, context) : undefined);
  if (!reason) return;
  await setAsideVolume(services, volid, { reason });
  throw new UndoSkipped(reason);
}

/**
 * Throws `UndoSkipped` if the guest has moved to another node. Only that node may change the guest's disks
 * and snapshots.
 */
export function assertNotMoved({ store, settings }: GuestServices, vmid: number): void {
  const node = guestOwner(store, vmid)?.node;
  if (node !== undefined && node !== settings.node)
    throw new UndoSkipped(msg`[task.guestMoved] guest ${vmid} is now on node '${node}'`);
}

/** Returns the reason to keep a volume that the config of a guest refers to, or may refer to. */
export function findReference(
  services: GuestServices,
  volid: string,
  shared: boolean,
  discarded: Discarded | undefined,
): Text | undefined {
  const user = findVolumeUsers(services, volid).find(({ vmid, node, section, isSameVolume }) => {
    const isOwn = node === services.settings.node && vmid === discarded?.vmid;
    const isDiscarded = isOwn && [undefined, section].includes(discarded?.snapshot);
    return (shared || isSameVolume) && !isDiscarded;
  });
  return user && reasonToKeep(volid, user);
}

/**
 * Returns the reason to keep a shared volume whose guest is on another node. That node may have reused the
 * name for a new volume that is not in the config yet.
 */
function findRemoteOwner(
  { store, settings }: GuestServices,
  volid: string,
  vmid: number,
  { interrupted }: UndoContext,
): Text | undefined {
  const owner = guestOwner(store, vmid);
  if (!owner || owner.node === settings.node) return undefined;
  // The target of a migration creates volumes while the guest is still locked on the source node.
  const config = salvageConfigFile(store.get(guestPath(owner.type, owner.node, vmid))?.text ?? '');
  if (!interrupted && config.file.properties.lock === 'migrate') return undefined;
  return msg`[task.volumeOfOtherNode] volume '${volid}' was kept because its storage is shared and guest ${vmid} is on node '${owner.node}'. Remove the volume if the guest does not need it`;
}

/** Returns the reason to keep a volume if a config restore may have dropped the reference to it. */
function findLaterRestore(
  { store }: GuestServices,
  volid: string,
  { taskStart }: UndoContext,
): Text | undefined {
  if (taskStart === undefined || !wasRestoredAfter(store, taskStart)) return undefined;
  return msg`[task.volumeBeforeRestore] volume '${volid}' was kept because the configuration was restored after its task had started. Remove the volume if no guest needs it`;
}
