/**
 * Checks that a caller may add a new guest to a pool. Anyone with permissions on the pool gains the same
 * permissions on the guest.
 */
import { assertPoolExists } from '../../access/pools.ts';
import type { Services } from '../../node/services.ts';
import type { Call } from '../handler-table.ts';

/** Throws 403 if the caller may not see the pool. Also throws if the pool does not exist. */
export function authorizePoolUse(
  { store }: Pick<Services, 'store'>,
  call: Pick<Call, 'authorize'>,
  pool: string | undefined,
): void {
  if (pool === undefined) return;
  call.authorize(`/pool/${pool}`, ['VM.Allocate', 'Pool.Allocate', 'Pool.Audit'], true);
  assertPoolExists(store, pool);
}
