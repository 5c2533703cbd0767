/** Keeps snapshots, resizes and other writes of the node away from disks that another guest uses. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { isForeignVolume } from '../../../storage/deletion/foreign-volumes.ts';
import {
  findVolumeUsers,
  indexVolumeUsers,
  isAttached,
  type VolumeUser,
  type VolumeUserServices,
  volumeInUseError,
} from '../../../storage/deletion/volume-users.ts';
import type { ConfigRules, GuestDriver } from '../driver.ts';
import type { ChangeContext, GuestServices } from '../guest-services.ts';
import { type GuestType, guestPath, readGuest } from '../guest-store.ts';
import { attachedVolumesIn, volumeExists } from '../owned-volumes.ts';

/** Returns the lines that attach the volume in the current or pending config of any guest. */
export const currentUsers = (services: GuestServices, volid: string) =>
  findVolumeUsers(services, volid).filter(isCurrentUser);

const isCurrentUser = (user: VolumeUser): boolean =>
  user.isSameVolume && isAttached(user) && [undefined, 'PENDING'].includes(user.section);

/** Returns true if a guest other than `vmid` has the volume in its current or pending config. */
export const isAttachedElsewhere = (services: GuestServices, vmid: number, volid: string): boolean =>
  attachedElsewhereLookup(services)(vmid, volid);

/** Like `isAttachedElsewhere`, for many volumes. The lookup reads the configs only once per storage. */
export function attachedElsewhereLookup(
  services: VolumeUserServices,
): (vmid: number, volid: string) => boolean {
  const indexes = new Map<string, (volid: string) => VolumeUser[]>();
  return (vmid, volid) => {
    const { storage } = parseVolumeId(volid);
    const usersOf = indexes.get(storage) ?? indexVolumeUsers(services, storage);
    indexes.set(storage, usersOf);
    return usersOf(volid).some((user) => user.vmid !== vmid && isCurrentUser(user));
  };
}

/** Throws 'state' if a rollback of the volume would discard data that another guest has written, or may have. */
export function assertRollbackAffectsNoOther(services: GuestServices, vmid: number, volid: string): void {
  const users = currentUsers(services, volid);
  const other = users.find((user) => user.vmid !== vmid);
  if (other) throw volumeInUseError(volid, other);
  if (users.length === 0 && isForeignVolume(volid, vmid))
    throw new RyokanError(
      'state',
      msg`[snapshot.foreignDiskDetached] '${volid}' belongs to another VMID and is no longer attached to this guest. A rollback would discard its current data. Attach it again to roll it back too, or clone the snapshot`,
    );
}

/**
 * Returns another guest whose snapshot of the same name includes a volume that `vmid` does not own. That happens when a
 * config is copied. The snapshot on the volume, or the memory state, then belongs to the other guest.
 */
export function findSnapshotOwner(
  services: GuestServices,
  vmid: number,
  volid: string,
  snapshot: string,
): VolumeUser | undefined {
  if (!isForeignVolume(volid, vmid) || !hasDefinedStorage(services, volid)) return undefined;
  return findVolumeUsers(services, volid).find(
    (user) => user.vmid !== vmid && user.section === snapshot && user.isSameVolume && isAttached(user),
  );
}

const hasDefinedStorage = (services: GuestServices, volid: string): boolean =>
  services.storage.configs().some(({ storage }) => volid.startsWith(`${storage}:`));

export interface WriteAccess {
  /** The guest on whose behalf the node writes to the volume. */
  readonly vmid: number;
  readonly type: GuestType;
  /** The format that the write would damage if another guest had the volume open. */
  readonly format: 'qcow2' | 'raw';
  /** Returns whether a guest of `type` on this node is in the way. */
  readonly isRunning: (paths: GuestServices['paths'], vmid: number) => boolean;
}

/** Describes a change to the metadata of a qcow2 image: a resize, or the creation or removal of a snapshot. */
export const imageAccess = ({ type, lifecycle }: GuestDriver, vmid: number): WriteAccess => ({
  vmid,
  type,
  format: 'qcow2',
  isRunning: (paths, other) => lifecycle.isRunning(paths, other),
});

/**
 * Returns an error if another guest may have the volume open. An attachment on another node always counts, because
 * neither QEMU's locks nor the kernel's reach that node on every storage.
 */
export async function findWriteConflict(
  services: GuestServices,
  volid: string,
  { vmid, type, format, isRunning }: WriteAccess,
): Promise<RyokanError | undefined> {
  if (!hasDefinedStorage(services, volid)) return undefined;
  const mayHaveOpen = (user: VolumeUser) =>
    user.path !== guestPath(type, services.settings.node, user.vmid) ||
    /^lock: mounted$/m.test(user.text) ||
    isRunning(services.paths, user.vmid);
  const other = currentUsers(services, volid).find((user) => user.vmid !== vmid && mayHaveOpen(user));
  if (!other || !(await volumeExists(services, volid))) return undefined;
  return (await services.storage.info(volid)).format === format ? volumeInUseError(volid, other) : undefined;
}

/** Throws the error of `findWriteConflict`. */
export async function assertNoWriteConflict(
  services: GuestServices,
  volid: string,
  access: WriteAccess,
): Promise<void> {
  const conflict = await findWriteConflict(services, volid, access);
  if (conflict) throw conflict;
}

/**
 * Warns a starting guest of each disk that another guest may be writing to. The start is not refused, because a
 * cluster file system is meant to be used this way. Disks with `shared=1` or `ro=1` cause no warning.
 */
export function warnOfDisksInUse(
  services: GuestServices,
  rules: ConfigRules,
  vmid: number,
  isRunning: (vmid: number) => boolean,
  context: Pick<ChangeContext, 'warn'>,
): void {
  const { node } = services.settings;
  const { properties } = readGuest(services.store, rules.type, node, vmid).file;
  const disks = attachedVolumesIn(properties, rules).filter(
    ({ key }) => !/,(?:shared|ro)=(?:1|on|yes|true)\b/.test(properties[key] ?? ''),
  );
  for (const { storage } of services.storage.configs()) {
    const volids = disks.map(({ volid }) => volid).filter((volid) => volid.startsWith(`${storage}:`));
    if (volids.length === 0) continue;
    const usersOf = indexVolumeUsers(services, storage);
    for (const volid of volids) {
      const other = usersOf(volid).find(
        (user) => user.vmid !== vmid && isCurrentUser(user) && (user.node !== node || isRunning(user.vmid)),
      );
      if (other)
        context.warn(
          msg`[guest.diskAttachedTwice] Guest ${other.vmid} on node '${other.node}' also has the disk '${volid}' attached. Two guests that write to one disk destroy its data. Run only one of them, or detach the disk`,
        );
    }
  }
}
