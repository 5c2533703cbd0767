/** Undos that only VM tasks record. See tasks/undo.ts. */

import { retriedWhileLocked, textArg, type UndoTable } from '../../tasks/undo.ts';
import { undoLockTimeoutMs } from '../core/guest-lock.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { handleExitOutsideTask } from '../core/on-exit.ts';
import { thawUndo, thawVm } from './agent/fsfreeze.ts';
import { mirrorUndos } from './copy/copy-undos.ts';
import { undoPlug } from './hotplug/unplug-undo.ts';
import { killOrphanedProcesses, signalProcess, waitForExit } from './lifecycle/process.ts';
import { vmRuntime } from './lifecycle/runtime.ts';
import { terminateOnPurpose } from './monitor/signals.ts';
import { settleSuspend } from './saved-state/suspend.ts';
import { settleWake } from './saved-state/wake.ts';
import { abandonMemory, abandonSaving } from './snapshot/snapshot.ts';

export function vmUndos(undos: UndoTable, services: GuestServices): void {
  mirrorUndos(undos, services);
  undos.on('snapshot.abandon-memory', (args, context) =>
    abandonMemory(services, Number(args.vmid), textArg(args, 'name'), textArg(args, 'volid'), context),
  );
  undos.onLocal(
    'snapshot.end-saving',
    retriedWhileLocked((args) => abandonSaving(services, Number(args.vmid), args.running === 1)),
  );
  undos.onLocal(
    'suspend.settle',
    retriedWhileLocked((args, context) =>
      settleSuspend(services, Number(args.vmid), textArg(args, 'volid'), args.running === 1, context),
    ),
  );
  undos.onLocal(
    'suspend.settle-wake',
    retriedWhileLocked((args, context) =>
      settleWake(services, Number(args.vmid), textArg(args, 'volid'), context),
    ),
  );
  undos.onLocal(thawUndo, (args) => thawVm(services, Number(args.vmid)));
  undos.onLocal('guest.clean-up', async (args) => {
    const vmid = Number(args.vmid);
    await handleExitOutsideTask(services, vmRuntime, vmid, undoLockTimeoutMs, () =>
      killOrphanedProcesses(services.paths, vmid),
    );
  });
  undos.onLocal('guest.unplug', (args) => undoPlug(services, Number(args.vmid), textArg(args, 'key')));
  undos.onLocal('process.kill', async (args) => {
    // Match the start time too, because the PID may have been reused after a power failure.
    const target = { pid: Number(args.pid), startTime: Number(args.startTime) };
    // Try SIGTERM first, because a QEMU that exits without a shutdown event is treated as crashed.
    terminateOnPurpose(services.paths, target);
    if (await waitForExit(target, 2000)) return;
    signalProcess(target, 'SIGKILL');
    await waitForExit(target, 5000);
  });
}
