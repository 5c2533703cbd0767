/** Decides which state and status fields a service carries from one order to the next. */
import type { ServiceConfig, ServiceState, ServiceStatus } from '../status.ts';
import type { ServiceDetails } from './service-table.ts';

export const moving: ReadonlySet<ServiceState> = new Set(['migrate', 'relocate', 'request_start_balance']);

export const targetState = ({ state }: ServiceConfig): ServiceState =>
  state === 'started' ? 'started' : 'request_stop';

/**
 * Returns the state in which a service resumes on its current node. A guest that is not running goes through
 * placement first.
 */
export function resumedState(
  config: ServiceConfig,
  { running }: Pick<ServiceStatus, 'running'>,
): ServiceState {
  if (config.state !== 'started') return 'request_stop';
  return running ? 'started' : 'request_start';
}

/** Excludes `request_start_balance`, whose guest has not started and may be on a node that a rule forbids. */
const runningStates: ReadonlySet<ServiceState> = new Set(['started', 'migrate', 'relocate']);

/**
 * Like `persistentDetails`, but also records whether the service was running, so that it resumes on the same
 * node.
 */
export const inPlaceDetails = (status: ServiceStatus): ServiceDetails => ({
  ...persistentDetails(status),
  running: runningStates.has(status.state) ? 1 : status.running,
});

/** Returns the status fields that a recovery needs if the service's epoch is newer than the fence. */
export const epochDetails = ({ unstarted_epoch, arrival_epoch }: ServiceStatus): ServiceDetails => ({
  unstarted_epoch,
  arrival_epoch,
});

/** Returns the status fields that carry over to the next state until they have been acted on. */
export function persistentDetails(status: ServiceStatus | undefined): ServiceDetails {
  if (!status) return {};
  const { cmd, failed_nodes, maintenance_node } = status;
  return { cmd, failed_nodes, maintenance_node };
}

/** Returns the accepted move that is still to be carried out once the service has stopped. */
export function pendingMove({ cmd }: ServiceStatus): ServiceStatus['cmd'] {
  if (cmd?.[0] !== 'stop') return cmd;
  return cmd[2] === undefined ? undefined : ['relocate', cmd[2]];
}
