/** Computes the state of a service as displayed in lists and status output. */

import type { NodeLiveness } from './env.ts';
import type { ManagerStatus, ServiceConfig } from './status.ts';

/** An order from the manager is shown as completed only after the agent has confirmed it. */
export function shownState(
  service: ServiceConfig,
  manager: ManagerStatus | undefined,
  nodes: readonly NodeLiveness[],
  hasStandbyMark: boolean,
): string {
  const status = manager?.service_status[service.sid];
  if (service.state === 'ignored' || manager?.disarm?.mode === 'ignore') return 'ignored';
  if (!status) return 'queued';
  // The guest may have stopped since the agent's last report.
  const isUnwatched = nodes.some(
    ({ name, online, isAgentDown }) => name === status.node && online && isAgentDown,
  );
  if (status.state === 'started' && isUnwatched) return 'unknown';
  if (status.state === 'started' && !status.running && hasStandbyMark) return 'stopped';
  if (status.state === 'started') return status.running ? 'started' : 'starting';
  if (status.state === 'request_stop') return 'stopping';
  return status.state === 'stopped' && service.state === 'disabled' ? 'disabled' : status.state;
}
