/** Undos that only container tasks record. See tasks/undo.ts. */

import { textArg, type UndoTable } from '../../tasks/undo.ts';
import { undoLockTimeoutMs } from '../core/guest-lock.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { handleExitOutsideTask } from '../core/on-exit.ts';
import { containerCgroup } from './cgroup.ts';
import { dropPointInTime, dropPointInTimeUndo } from './copy/point-in-time.ts';
import { thawContainerUndo } from './lifecycle/freeze.ts';
import { killOrphanedLxcMonitor } from './lifecycle/process.ts';
import { containerRuntime } from './lifecycle/runtime.ts';
import { thawAfterSnapshot, thawAfterSnapshotUndo } from './snapshot/hold.ts';
import { removeTraceInstance, stopTrackingUndo } from './snapshot/write-tracker.ts';
import { unmountAll, unmountUndo } from './volumes/task-mount.ts';

const keyList = (keys: unknown) => (typeof keys === 'string' ? keys.split(' ') : undefined);

export function containerUndos(undos: UndoTable, services: GuestServices): void {
  const { controlGroup } = services.settings;
  undos.on(dropPointInTimeUndo, (args) =>
    dropPointInTime(services, Number(args.vmid), textArg(args, 'name'), keyList(args.keys)),
  );
  undos.onLocal(thawAfterSnapshotUndo, (args) =>
    thawAfterSnapshot(services, Number(args.vmid), args.processes === 1, keyList(args.keys)),
  );
  undos.onLocal(stopTrackingUndo, (args) =>
    removeTraceInstance(textArg(args, 'name'), services.paths.lxcRun),
  );
  undos.onLocal(unmountUndo, (args) => unmountAll(services.paths, Number(args.vmid)));
  undos.onLocal(thawContainerUndo, async (args) => containerCgroup(Number(args.vmid), controlGroup).thaw());
  undos.onLocal('lxc.clean-up', async (args) => {
    const vmid = Number(args.vmid);
    await handleExitOutsideTask(services, containerRuntime, vmid, undoLockTimeoutMs, () =>
      killOrphanedLxcMonitor(services.paths, vmid),
    );
  });
}
