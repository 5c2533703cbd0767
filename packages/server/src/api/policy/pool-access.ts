/** Putting a new guest into a pool: users with rights on the pool get them on the guest. */
import { demandPool } from '../../access/pools.ts';
import type { Services } from '../../guests/core/services.ts';
import type { Call } from '../handler-table.ts';

/** Throws 403 for a pool that the caller cannot even see, and when there is none. */
export function demandPoolUse(
  { store }: Pick<Services, 'store'>,
  call: Pick<Call, 'demand'>,
  pool: string | undefined,
): void {
  if (pool === undefined) return;
  call.demand(`/pool/${pool}`, ['VM.Allocate', 'Pool.Allocate', 'Pool.Audit'], true);
  demandPool(store, pool);
}
