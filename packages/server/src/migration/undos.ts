/** Undo handlers that recover from interrupted migrations. See tasks/undo.ts. */

import { withGuestLockForUndo } from '../guests/core/guest-lock.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { retriedWhileLocked, type UndoTable } from '../tasks/undo.ts';
import { removeTargetEndpoint } from '../transfer/endpoint-file.ts';
import { releaseLeftVolumes } from './left-volumes.ts';
import { finishContainer, settleContainer } from './lxc/settle.ts';
import { recoverMigrationSource } from './qemu/source-cleanup.ts';
import {
  cleanUpMigrationTargetUndo,
  finishContainerUndo,
  recoverMigrationSourceUndo,
  releaseSourceUndo,
  settleContainerUndo,
} from './undo-names.ts';

export function migrationUndos(undos: UndoTable, services: GuestServices): void {
  undos.onLocal(
    recoverMigrationSourceUndo,
    retriedWhileLocked((args, context) =>
      withGuestLockForUndo(services, 'qemu', Number(args.vmid), () =>
        recoverMigrationSource(services, args, context),
      ),
    ),
  );
  for (const [name, settle] of [
    [settleContainerUndo, settleContainer],
    [finishContainerUndo, finishContainer],
  ] as const)
    undos.on(name, (args) =>
      withGuestLockForUndo(services, 'lxc', Number(args.vmid), (lock) => settle(services, lock, args)),
    );
  undos.on(
    releaseSourceUndo,
    retriedWhileLocked((args, context) =>
      withGuestLockForUndo(services, args.type === 'lxc' ? 'lxc' : 'qemu', Number(args.vmid), () =>
        releaseLeftVolumes(services, args, context),
      ),
    ),
  );
  undos.onLocal(cleanUpMigrationTargetUndo, async (args) => {
    removeTargetEndpoint(services.paths, Number(args.vmid));
  });
}
