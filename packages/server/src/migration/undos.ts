/** Undo handlers that recover from interrupted migrations. See tasks/undo.ts. */

import type { GuestServices } from '../guests/core/guest-services.ts';
import type { UndoTable } from '../tasks/undo.ts';
import { removeLanding } from '../transfer/endpoint-file.ts';
import { finishContainer, settleContainer } from './lxc/settle.ts';
import { forgetKey } from './qemu/channel.ts';
import { settleDeparture } from './source-cleanup.ts';
import {
  endArrivalUndo,
  finishContainerUndo,
  settleContainerUndo,
  settleDepartureUndo,
} from './undo-names.ts';

/** Maximum time an undo waits for the guest lock, which another task may have acquired first. */
const lockPatience = 60_000;

export function migrationUndos(undos: UndoTable, services: GuestServices): void {
  undos.onLocal(settleDepartureUndo, (args) =>
    services.locks.with(`qemu-${args.vmid}`, () => settleDeparture(services, args), {
      timeout: lockPatience,
    }),
  );
  for (const [name, settle] of [
    [settleContainerUndo, settleContainer],
    [finishContainerUndo, finishContainer],
  ] as const)
    undos.on(name, (args, context) =>
      services.locks.with(`lxc-${args.vmid}`, () => settle(services, args, context), {
        timeout: lockPatience,
      }),
    );
  undos.onLocal(endArrivalUndo, async (args) => {
    removeLanding(services.paths, Number(args.vmid));
    forgetKey(services.paths, Number(args.vmid));
  });
}
