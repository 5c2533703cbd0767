/** Undo handlers that recover from interrupted migrations. See tasks/undo.ts. */

import type { GuestServices } from '../guests/core/guest-services.ts';
import type { UndoTable } from '../tasks/undo.ts';
import { removeTargetEndpoint } from '../transfer/endpoint-file.ts';
import { finishContainer, settleContainer } from './lxc/settle.ts';
import { removeMigrationKey } from './qemu/channel.ts';
import { recoverMigrationSource } from './qemu/source-cleanup.ts';
import {
  cleanUpMigrationTargetUndo,
  finishContainerUndo,
  recoverMigrationSourceUndo,
  settleContainerUndo,
} from './undo-names.ts';

/** Maximum time an undo waits for the guest lock, which another task may have acquired first. */
const lockTimeoutMs = 60_000;

export function migrationUndos(undos: UndoTable, services: GuestServices): void {
  undos.onLocal(recoverMigrationSourceUndo, (args, context) =>
    services.locks.with(`qemu-${args.vmid}`, () => recoverMigrationSource(services, args, context), {
      timeout: lockTimeoutMs,
    }),
  );
  for (const [name, settle] of [
    [settleContainerUndo, settleContainer],
    [finishContainerUndo, finishContainer],
  ] as const)
    undos.on(name, (args, context) =>
      services.locks.with(`lxc-${args.vmid}`, () => settle(services, args, context), {
        timeout: lockTimeoutMs,
      }),
    );
  undos.onLocal(cleanUpMigrationTargetUndo, async (args) => {
    removeTargetEndpoint(services.paths, Number(args.vmid));
    removeMigrationKey(services.paths, Number(args.vmid));
  });
}
