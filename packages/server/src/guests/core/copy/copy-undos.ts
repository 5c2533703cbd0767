/** Undo handlers that clean up after a disk copy task fails or is killed. See tasks/undo.ts. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { textArg, type UndoArgs, type UndoContext, type UndoTable } from '../../../tasks/undo.ts';
import { guestDrivers } from '../../drivers.ts';
import type { GuestDriver } from '../driver.ts';
import type { GuestServices } from '../guest-services.ts';
import { guestOwner, readGuest, type StoredGuest, writeGuest } from '../guest-store.ts';
import { volumeExists } from '../owned-volumes.ts';
import { removeUnusedVolume } from '../undo-volume.ts';
import { baseVolumeOf } from './base-volume.ts';
import { dropMissingVolumeUndo, settleBaseUndo, settleCopyUndo, settleRenameUndo } from './undo-names.ts';
import { dropVolume, replaceVolume } from './volume-switch.ts';

/** Maximum time an undo waits for the guest lock, which another task may have acquired first. */
const lockTimeoutMs = 60_000;

/** Runs an undo while holding the guest lock. */
export function withGuestLockForUndo(
  services: GuestServices,
  vmid: number,
  work: (driver: GuestDriver) => Promise<void>,
): Promise<void> {
  const driver = guestDrivers[guestOwner(services.store, vmid)?.type ?? 'qemu'];
  return services.locks.with(`${driver.type}-${vmid}`, () => work(driver), { timeout: lockTimeoutMs });
}

export function copyUndos(undos: UndoTable, services: GuestServices): void {
  const on = (
    name: string,
    settle: (driver: GuestDriver, vmid: number, args: UndoArgs, context: UndoContext) => Promise<void>,
  ) =>
    undos.on(name, (args, context) => {
      const vmid = Number(args.vmid);
      return withGuestLockForUndo(services, vmid, (driver) => settle(driver, vmid, args, context));
    });
  on(settleCopyUndo, (_kind, _vmid, args, context) =>
    removeUnusedVolume(services, textArg(args, 'volid'), context),
  );
  on(settleBaseUndo, (driver, vmid, args) => settleBase(services, driver, vmid, textArg(args, 'volid')));
  on(dropMissingVolumeUndo, (driver, vmid, args) =>
    dropMissingVolume(services, driver, vmid, textArg(args, 'volid')),
  );
  on(settleRenameUndo, (driver, vmid, args, context) => settleRename(services, driver, vmid, args, context));
}

async function settleBase(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  volid: string,
): Promise<void> {
  const guest = tryReadGuest(services, driver, vmid);
  const base = baseVolumeOf(volid);
  if (!guest || !(await volumeExists(services, base))) return;
  // The image briefly has both names during conversion. If it still does, finish the conversion.
  if (await volumeExists(services, volid)) await services.storage.makeBase(volid);
  await writeGuest(services.store, guest, replaceVolume(driver, guest.file, volid, base), 'undo');
}

async function dropMissingVolume(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  volid: string,
): Promise<void> {
  const guest = tryReadGuest(services, driver, vmid);
  if (!guest || (await volumeExists(services, volid))) return;
  await writeGuest(services.store, guest, dropVolume(driver, guest.file, volid), 'undo');
}

/** Reverts a volume rename if the original owner's config still references the old name. */
async function settleRename(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  args: UndoArgs,
  context: UndoContext,
): Promise<void> {
  const [from, to] = [textArg(args, 'from'), textArg(args, 'to')];
  const owner = tryReadGuest(services, driver, vmid);
  if (!owner || !driver.config.referencesVolume(owner.file, from) || !(await volumeExists(services, to)))
    return;
  if (await volumeExists(services, from)) {
    // The rename was interrupted while the image had both names.
    await removeUnusedVolume(services, to, context);
    return;
  }
  const name = from.slice(from.lastIndexOf('/') + 1).replace(/^.*:/, '');
  // The old volume name may contain a different VMID, which the guest had before its node joined a cluster.
  await services.storage.rename(to, Number(args.formerly ?? vmid), { name });
}

export function tryReadGuest(
  services: GuestServices,
  { type }: GuestDriver,
  vmid: number,
): StoredGuest | undefined {
  try {
    return readGuest(services.store, type, services.settings.node, vmid);
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'not-found') return undefined;
    throw error;
  }
}
