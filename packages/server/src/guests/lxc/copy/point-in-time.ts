/**
 * Temporary storage snapshots that provide a point-in-time view of a running container's volumes during a
 * clone or backup. They are not recorded in the config and are removed afterward.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { unusedName } from '../../../util/text/unused-name.ts';
import type { GuestDisk } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { tryReadGuest } from '../../core/guest-store.ts';
import { attachedVolumesIn } from '../../core/owned-volumes.ts';
import { containerConfigRules } from '../config-rules.ts';
import { containerSnapshots } from '../snapshot/operations.ts';
import { snapshotVolumes, type VolumeSnapshots } from '../snapshot/snapshot.ts';

/** Undo that removes the temporary snapshots, with arguments `{ vmid, name, keys }`. Older records lack `keys`. */
export const dropPointInTimeUndo = 'lxc.drop-moment';

/**
 * Runs `work` with temporary snapshots and passes their name, which starts with `purpose`. The caller must hold the
 * container's lock.
 */
export async function withPointInTime(
  services: GuestServices,
  vmid: number,
  purpose: string,
  disks: readonly GuestDisk[],
  task: TaskContext,
  work: (snapshot: string) => Promise<void>,
  options: Pick<VolumeSnapshots, 'whileFrozen' | 'isUnattended'> = {},
): Promise<void> {
  // Avoid the names of the user's snapshots, because the cleanup removes snapshots by name.
  const taken = tryReadGuest(services, 'lxc', vmid)?.file.snapshots ?? {};
  const name = unusedName(purpose, (candidate) => candidate in taken);
  const keys = disks.map(({ key }) => key);
  task.undo(dropPointInTimeUndo, { vmid, name, keys: keys.join(' ') });
  try {
    await snapshotVolumes(services, vmid, { ...options, name, disks }, task);
    await work(name);
  } finally {
    await drop(services, vmid, disks, name);
  }
}

/** Removes the temporary snapshots as an undo. Does nothing if they do not exist. */
export async function dropPointInTime(
  services: GuestServices,
  vmid: number,
  name: string,
  keys?: readonly string[],
): Promise<void> {
  const guest = tryReadGuest(services, 'lxc', vmid);
  const attached = attachedVolumesIn(guest?.file.properties ?? {}, containerConfigRules);
  for (const disk of attached.filter(({ key }) => keys?.includes(key) ?? true))
    await drop(services, vmid, [disk], name).catch((error: unknown) => {
      // A volume that is excluded from backups may be on a storage without snapshots.
      if (!(error instanceof RyokanError && error.code === 'unsupported')) throw error;
    });
}

const drop = (services: GuestServices, vmid: number, disks: readonly GuestDisk[], name: string) =>
  containerSnapshots.withDisks(services, vmid, undefined, async ({ remove }) => {
    for (const disk of disks) await remove(disk, name);
  });
