/** Computes the state of a service as displayed in lists and status output. */
import type { ServiceConfig } from './configuration.ts';
import type { ManagerStatus } from './status.ts';

/** An order from the manager is shown as completed only after the agent has confirmed it. */
export function shownState(service: ServiceConfig, manager: ManagerStatus | undefined): string {
  const status = manager?.service_status[service.sid];
  if (service.state === 'ignored' || manager?.disarm?.mode === 'ignore') return 'ignored';
  if (!status) return 'queued';
  if (status.state === 'started') return status.running ? 'started' : 'starting';
  if (status.state === 'request_stop') return 'stopping';
  return status.state === 'stopped' && service.state === 'disabled' ? 'disabled' : status.state;
}
