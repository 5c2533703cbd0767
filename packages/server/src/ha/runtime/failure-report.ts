/**
 * Builds the notification that is sent when a node has failed and its services are recovered on other nodes.
 */

import { msg } from '@ryokan/api/text.ts';
import type { NotificationEvent } from '../../notifications/match.ts';
import { wording } from '../../notifications/templates/wording.ts';
import type { Sid } from '../env.ts';

export interface NodeFailure {
  readonly node: string;
  /** The failed node's services, each with its new node, or undefined if it has not been taken over yet. */
  readonly services: ReadonlyMap<Sid, string | undefined>;
}

export function failureEvent({ node, services }: NodeFailure, time: number): NotificationEvent {
  const lines = [...services].map(([sid, target]) =>
    target === undefined
      ? msg('notice.notTakenOver')`${sid} has not been taken over yet`
      : msg('notice.takenOver')`${sid} is now on node '${target}'`,
  );
  return {
    severity: 'error',
    time,
    fields: { type: 'fencing', hostname: node },
    data: { 'failed-node': node, 'fence-prefix': 'FENCE', 'fence-status': `Node '${node}' has been fenced` },
    ...wording(msg('notice.fence')`FENCE: Node '${node}' failed`, [
      ...lines,
      '',
      msg(
        'notice.fenceBody',
      )`Node '${node}' no longer responds and has been fenced: none of its HA guests is running there.`,
      '',
      msg('notice.fenceAdvice')`'ha-manager status' shows the current state.`,
    ]),
  };
}
