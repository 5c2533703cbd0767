/** Adapts the manager status of a config backup to the present. */
import type { ManagerStatus, ServiceState } from './status.ts';

const steadyStates: ReadonlySet<ServiceState> = new Set(['started', 'stopped', 'freeze', 'error']);

/**
 * Drops the services that had an order pending when the backup was taken. The manager adds them again, in the
 * state that their guests are in now. Also drops a disarm, because whoever requested it has finished since and
 * will not arm HA again. The waits for missing nodes belong to a past outage.
 */
export function withoutPendingOrders({
  disarm: _disarm,
  waited_seconds: _waited,
  ...status
}: ManagerStatus): ManagerStatus {
  const steady = Object.entries(status.service_status).filter(
    ([, { state, cmd }]) => !cmd && steadyStates.has(state),
  );
  return { ...status, service_status: Object.fromEntries(steady) };
}
