/** Answers the placement queries of other nodes. */

import { nodeArrivalProbes } from '@ryokan/api/methods/guests/migration-blockers.ts';
import type { GuestServices } from '../../../guests/core/guest-services.ts';
import { loadGuest } from '../../../guests/guest.ts';
import { Prober } from '../../../placement/probes.ts';
import { arrivalProbes } from '../../../placement/requirements.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function placementHandlers(table: HandlerTable, services: GuestServices): void {
  const prober = new Prober(services);
  table.on(nodeArrivalProbes, ({ vmid }) =>
    prober.report(arrivalProbes(services, loadGuest(services, vmid))),
  );
}
