/** Undo handlers that roll back guest changes when a task fails. See tasks/undo.ts. */

import { textArg, type UndoArgs, type UndoContext, type UndoTable } from '../tasks/undo.ts';
import { dropMissingVolume, settleBase, settleRename } from './core/copy/copy-undos.ts';
import {
  convertRestoredUndo,
  convertTemplateDisks,
  finishTemplate,
  finishTemplateUndo,
} from './core/copy/template.ts';
import {
  awaitQuorumUndo,
  dropMissingVolumeUndo,
  settleBaseUndo,
  settleCopyUndo,
  settleRenameUndo,
} from './core/copy/undo-names.ts';
import type { GuestDriver } from './core/driver.ts';
import { withGuestLockForUndo } from './core/guest-lock.ts';
import type { GuestServices } from './core/guest-services.ts';
import { guestOwner, guestPath, lockOf, removeGuest, temporaryClaimText } from './core/guest-store.ts';
import { volumeExists } from './core/owned-volumes.ts';
import { settleRemoval, settleRemovalUndo } from './core/removal.ts';
import { recoverSnapshotRemoval } from './core/snapshots/removal.ts';
import { finishRollback } from './core/snapshots/rollback.ts';
import { abandonSnapshot } from './core/snapshots/snapshot.ts';
import { revertHeld, revertHeldUndo } from './core/trash/held-state.ts';
import { settleEntry, settleEntryUndo } from './core/trash/rename.ts';
import { assertNotMoved, removeUnusedVolume } from './core/undo-volume.ts';
import { guestDriver, guestDrivers } from './drivers.ts';

export function guestUndos(undos: UndoTable, services: GuestServices): void {
  creationUndos(undos, services);
  volumeUndos(undos, services);
  snapshotUndos(undos, services);
  for (const driver of Object.values(guestDrivers)) driver.registerUndos(undos, services);
}

function creationUndos(undos: UndoTable, services: GuestServices): void {
  const { node } = services.settings;
  undos.on('volume.remove', async (args, context) => {
    const volid = textArg(args, 'volid');
    if (!(await volumeExists(services, volid))) return;
    const { vmid } = await services.storage.info(volid);
    const discarded = vmid !== undefined && isBeingCreated(services, vmid) ? { vmid } : undefined;
    await removeUnusedVolume(services, volid, context, discarded);
  });
  undos.on('guest.remove-claim', async (args) => {
    const vmid = Number(args.vmid);
    const owner = guestOwner(services.store, vmid);
    assertNotMoved(services, vmid);
    // If the config lock is gone, the creation has completed. Keep the guest in that case, just as the undo
    // above keeps its volumes.
    if (owner && isBeingCreated(services, vmid))
      await removeGuest(services.store, owner.type, node, vmid, 'undo');
  });
  undos.on('guest.remove-temporary-claim', async (args) => {
    const { store } = services;
    const vmid = Number(args.vmid);
    const owner = guestOwner(store, vmid);
    if (owner && store.get(guestPath(owner.type, node, vmid))?.text === temporaryClaimText(String(args.upid)))
      await removeGuest(store, owner.type, node, vmid, 'undo', { isTemporary: true });
  });
}

function isBeingCreated(services: GuestServices, vmid: number): boolean {
  return ['create', 'clone'].includes(lockOf(services, vmid) ?? '');
}

/** Registers the undos of copies, template conversions and removals. */
function volumeUndos(undos: UndoTable, services: GuestServices): void {
  undos.on(awaitQuorumUndo, async () => {});
  undos.on(settleEntryUndo, (args) => settleEntry(services, textArg(args, 'id')));
  undos.on(revertHeldUndo, (args) =>
    revertHeld(services, guestDrivers.qemu, {
      vmid: Number(args.vmid),
      id: textArg(args, 'id'),
      lock: textArg(args, 'lock'),
    }),
  );
  undos.on(settleCopyUndo, (args, context) => {
    const vmid = Number(args.vmid);
    const owner = guestOwner(services.store, vmid);
    const remove = () => removeUnusedVolume(services, textArg(args, 'volid'), context);
    // The volume must be removed even if its guest no longer exists. In that case there is no guest to lock.
    return owner ? withGuestLockForUndo(services, owner.type, vmid, remove) : remove();
  });
  /** Registers an undo that reconciles a guest's config with its volumes. It is skipped if the guest is gone. */
  const on = (
    name: string,
    settle: (driver: GuestDriver, vmid: number, args: UndoArgs, context: UndoContext) => Promise<void>,
  ): void =>
    undos.on(name, async (args, context) => {
      const vmid = Number(args.vmid);
      const type = guestOwner(services.store, vmid)?.type;
      if (type === undefined) return;
      await withGuestLockForUndo(services, type, vmid, () => settle(guestDrivers[type], vmid, args, context));
    });
  on(settleBaseUndo, (driver, vmid, args) => settleBase(services, driver, vmid, textArg(args, 'volid')));
  on(dropMissingVolumeUndo, (driver, vmid, args) =>
    dropMissingVolume(services, driver, vmid, textArg(args, 'volid')),
  );
  on(settleRenameUndo, (driver, vmid, args, context) => settleRename(services, driver, vmid, args, context));
  on(finishTemplateUndo, (driver, vmid, args) =>
    finishTemplate(services, driver, vmid, textArg(args, 'disk') || undefined),
  );
  on(convertRestoredUndo, (driver, vmid, args) =>
    convertTemplateDisks(services, driver, vmid, ({ volid }) =>
      textArg(args, 'volumes').split('\n').includes(volid),
    ),
  );
  on(settleRemovalUndo, (driver, vmid, args, context) =>
    settleRemoval(services, driver, vmid, textArg(args, 'volumes').split('\n').filter(Boolean), context),
  );
}

function snapshotUndos(undos: UndoTable, services: GuestServices): void {
  const on = (
    name: string,
    undo: (driver: GuestDriver, vmid: number, snapshot: string, args: UndoArgs) => Promise<void>,
  ): void =>
    undos.on(name, (args) => {
      const vmid = Number(args.vmid);
      assertNotMoved(services, vmid);
      return undo(guestDriver(services, vmid), vmid, textArg(args, 'name'), args);
    });
  on('snapshot.abandon', (driver, vmid, name) => abandonSnapshot(services, driver, vmid, name));
  on('snapshot.end-removal', (driver, vmid, name, { parts, reserved }) =>
    recoverSnapshotRemoval(services, driver, vmid, {
      name,
      parts: Number(parts),
      isReserved: reserved === 1,
    }),
  );
  on('snapshot.finish-rollback', (driver, vmid, name, args) =>
    finishRollback(services, driver, vmid, name, textArg(args, 'entry')),
  );
}
