/** Guests that exist only as long as a task works with them: boot tests, and restores that are not complete yet. */
import type { AnyText } from '@ryokan/api/text.ts';
import { allProperties } from '../../guests/core/config/config-change.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, salvageGuest } from '../../guests/core/guest-store.ts';
import { volumeExists } from '../../guests/core/owned-volumes.ts';
import { removeWithVolumes } from '../../guests/core/removal.ts';
import { assertUnused } from '../../guests/core/undo-volume.ts';
import { lxcKind } from '../../guests/lxc/kind.ts';
import { kill } from '../../guests/lxc/lifecycle/power.ts';
import { isRunning as isContainerRunning } from '../../guests/lxc/lifecycle/process.ts';
import { qemuKind } from '../../guests/qemu/kind.ts';
import { endProcess } from '../../guests/qemu/lifecycle/power.ts';
import { guestProcess } from '../../guests/qemu/lifecycle/process.ts';
import type { UndoContext } from '../../tasks/undo.ts';
import { isOwnedBy, volumesIn } from './replaced-volumes.ts';

/** Ends such a guest and removes it with its disks: `{ vmid }`. */
export const dropGuestUndo = 'backup.drop-guest';

interface Log {
  log(line: AnyText): void;
  warn(line: AnyText): void;
}

/** No error when it is gone already. */
export async function dropGuest(
  services: GuestServices,
  vmid: number,
  log: Log,
  undo?: UndoContext,
): Promise<void> {
  const { store, settings, paths } = services;
  const owner = guestOwner(store, vmid);
  if (owner?.node !== settings.node) return;
  // What it undoes may have been stopped: this goes on.
  const context = { ...log, undo: () => {}, signal: new AbortController().signal, user: 'root@pam' };
  await guestLock(services, owner.type, vmid, context, async () => {
    const process = owner.type === 'qemu' ? guestProcess(paths, vmid) : undefined;
    if (process) await endProcess(services, vmid, process, context);
    if (owner.type === 'lxc' && isContainerRunning(paths, vmid)) await kill(services, vmid, context);
    const kind = owner.type === 'qemu' ? qemuKind : lxcKind;
    const { file } = salvageGuest(store, owner.type, settings.node, vmid);
    const volumes = allProperties(file)
      .flatMap((properties) => volumesIn(kind, properties).map(({ volid }) => volid))
      .filter((volid) => isOwnedBy(volid, vmid));
    for (const volid of volumes)
      if (undo && (await volumeExists(services, volid))) await assertUnused(services, volid, undo, { vmid });
    await removeWithVolumes(services, kind, vmid, new Set(volumes), context);
  });
}
