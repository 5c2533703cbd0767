/** Decides which bandwidth limit applies when a user copies volumes. */
import { bandwidthLimit, type CopyOperation, type LimitFor } from '../../guests/core/copy/bandwidth.ts';
import type { Services } from '../../node/services.ts';

/**
 * Returns a function that computes the bandwidth limit for a set of storages. Administrators of those
 * storages may exceed the configured limits.
 */
export function bandwidthLimitFor(
  services: Services,
  user: string,
  operation: CopyOperation,
  wanted: number | undefined,
): LimitFor {
  return (storages) => {
    const paths = storages.length > 0 ? storages.map((storage) => `/storage/${storage}`) : ['/storage'];
    const mayExceed = paths.every((path) => services.access.privileges(user, path).has('Datastore.Allocate'));
    return bandwidthLimit(services, { operation, storages, requestedKib: wanted, mayExceed });
  };
}
