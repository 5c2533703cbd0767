/** Undo handlers that roll back guest changes when a task fails. See tasks/undo.ts. */

import { textArg, type UndoTable } from '../tasks/undo.ts';
import type { GuestDriver } from './core/driver.ts';
import type { GuestServices } from './core/guest-services.ts';
import { guestOwner, lockOf, removeGuest } from './core/guest-store.ts';
import { handleExitOutsideTask } from './core/on-exit.ts';
import { volumeExists } from './core/owned-volumes.ts';
import { recoverSnapshotRemoval } from './core/snapshots/removal.ts';
import { finishRollback } from './core/snapshots/rollback.ts';
import { abandonSnapshot } from './core/snapshots/snapshot.ts';
import { assertNotMoved, removeUnusedVolume } from './core/undo-volume.ts';
import { containerCgroup } from './lxc/cgroup.ts';
import { dropPointInTime, dropPointInTimeUndo } from './lxc/copy/point-in-time.ts';
import { lxcDriver } from './lxc/driver.ts';
import { thawContainerUndo } from './lxc/lifecycle/freeze.ts';
import { killOrphanedLxcMonitor } from './lxc/lifecycle/process.ts';
import { thawAfterSnapshot, thawAfterSnapshotUndo } from './lxc/snapshot/hold.ts';
import { unmountAll, unmountUndo } from './lxc/volumes/task-mount.ts';
import { thawUndo, thawVm } from './qemu/agent/fsfreeze.ts';
import { qemuDriver } from './qemu/driver.ts';
import { undoPlug } from './qemu/hotplug/unplug-undo.ts';
import { killOrphanedProcesses, signalProcess, waitForExit } from './qemu/lifecycle/process.ts';
import { settleSuspend } from './qemu/saved-state/suspend.ts';
import { settleWake } from './qemu/saved-state/wake.ts';
import { abandonMemory, abandonSaving } from './qemu/snapshot/snapshot.ts';

/** Maximum time an undo waits for the guest lock, which another task may have acquired first. */
const lockTimeoutMs = 60_000;

export function guestUndos(undos: UndoTable, services: GuestServices): void {
  const { node, controlGroup } = services.settings;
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
    // If the config lock is gone, creation had completed. Keep the guest, just as the undo above kept its
    // volumes.
    if (owner && isBeingCreated(services, vmid))
      await removeGuest(services.store, owner.type, node, vmid, 'undo');
  });
  snapshotUndos(undos, services);
  undos.on('snapshot.abandon-memory', (args, context) =>
    abandonMemory(services, Number(args.vmid), textArg(args, 'name'), textArg(args, 'volid'), context),
  );
  undos.onLocal('snapshot.end-saving', (args) =>
    abandonSaving(services, Number(args.vmid), args.running === 1),
  );
  undos.onLocal('suspend.settle', (args, context) =>
    settleSuspend(services, Number(args.vmid), textArg(args, 'volid'), args.running === 1, context),
  );
  undos.onLocal('suspend.settle-wake', (args, context) =>
    settleWake(services, Number(args.vmid), textArg(args, 'volid'), context),
  );
  undos.onLocal(thawUndo, (args) => thawVm(services, Number(args.vmid)));
  undos.onLocal('guest.clean-up', async (args) => {
    const vmid = Number(args.vmid);
    await handleExitOutsideTask(services, qemuDriver.lifecycle, vmid, lockTimeoutMs, () =>
      killOrphanedProcesses(services.paths, vmid),
    );
  });
  undos.on(dropPointInTimeUndo, (args) =>
    dropPointInTime(services, Number(args.vmid), textArg(args, 'name')),
  );
  undos.onLocal(thawAfterSnapshotUndo, (args) =>
    thawAfterSnapshot(services, Number(args.vmid), args.processes === 1),
  );
  undos.onLocal(unmountUndo, (args) => unmountAll(services.paths, Number(args.vmid)));
  undos.onLocal(thawContainerUndo, async (args) => containerCgroup(Number(args.vmid), controlGroup).thaw());
  undos.onLocal('lxc.clean-up', async (args) => {
    const vmid = Number(args.vmid);
    await handleExitOutsideTask(services, lxcDriver.lifecycle, vmid, lockTimeoutMs, () =>
      killOrphanedLxcMonitor(services.paths, vmid),
    );
  });
  undos.onLocal('guest.unplug', (args) => undoPlug(services, Number(args.vmid), textArg(args, 'key')));
  undos.onLocal('process.kill', async (args) => {
    // Match the start time too, because the PID may have been reused after a power failure.
    const target = { pid: Number(args.pid), startTime: Number(args.startTime) };
    // Try SIGTERM first, because a QEMU that exits without a shutdown event is treated as crashed.
    signalProcess(target, 'SIGTERM');
    if (await waitForExit(target, 2000)) return;
    signalProcess(target, 'SIGKILL');
    await waitForExit(target, 5000);
  });
}

function isBeingCreated(services: GuestServices, vmid: number): boolean {
  return ['create', 'clone'].includes(lockOf(services, vmid) ?? '');
}

/** Registers the snapshot undos for all guest types. */
function snapshotUndos(undos: UndoTable, services: GuestServices): void {
  const on = (
    name: string,
    undo: (
      operations: GuestDriver,
      vmid: number,
      snapshot: string,
      args: Readonly<Record<string, unknown>>,
    ) => Promise<void>,
  ): void =>
    undos.on(name, (args) => {
      const vmid = Number(args.vmid);
      assertNotMoved(services, vmid);
      const operations = guestOwner(services.store, vmid)?.type === 'lxc' ? lxcDriver : qemuDriver;
      return undo(operations, vmid, textArg(args, 'name'), args);
    });
  on('snapshot.abandon', (operations, vmid, name) => abandonSnapshot(services, operations, vmid, name));
  on('snapshot.end-removal', (operations, vmid, name, { parts }) =>
    // Undo records written by older versions have no `parts` count.
    recoverSnapshotRemoval(services, operations, vmid, {
      name,
      parts: typeof parts === 'number' ? parts : -1,
    }),
  );
  on('snapshot.finish-rollback', (operations, vmid, name) =>
    finishRollback(services, operations, vmid, name),
  );
}
