/**
 * Builds the notification that is sent when a node has failed and its services are recovered on other nodes.
 */
import type { NotificationEvent } from '../../notifications/match.ts';
import type { Sid } from '../env.ts';

export interface NodeFailure {
  readonly node: string;
  /** The failed node's services, each with its new node, or undefined if it has not been taken over yet. */
  readonly services: ReadonlyMap<Sid, string | undefined>;
}

export function failureEvent({ node, services }: NodeFailure, time: number): NotificationEvent {
  const lines = [...services].map(([sid, target]) =>
    target === undefined ? `${sid} has not been taken over yet` : `${sid} is now on node '${target}'`,
  );
  return {
    severity: 'error',
    time,
    fields: { type: 'fencing', hostname: node },
    data: { 'failed-node': node, 'fence-prefix': 'FENCE', 'fence-status': `Node '${node}' has been fenced` },
    subject: `FENCE: Node '${node}' failed`,
    text: [
      ...lines,
      '',
      `Node '${node}' no longer responds and has been fenced: none of its HA guests is running there.`,
      '',
      "'ha-manager status' shows the current state.",
      '',
    ].join('\n'),
  };
}
