/**
 * Builds the notification that is sent when a node has failed and its services are recovered on other nodes.
 */

import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { vmidWithName } from '../../guests/guest-name.ts';
import type { NotificationEvent } from '../../notifications/match.ts';
import { wording } from '../../notifications/templates/wording.ts';
import type { NodeFailure } from '../env.ts';
import { resignationAdvice, resignationText } from '../resignation/texts.ts';

/** Returns `vm:100 (web-1)`. */
export const sidWithName = (store: ConfigStore, sid: string): string =>
  sid.replace(/(?<!\d)\d+$/, (vmid) => vmidWithName(store, Number(vmid)));

export function failureEvent(
  { node, services, resignation }: NodeFailure,
  time: number,
  nameOf = (sid: string) => sid,
): NotificationEvent {
  const lines = [...services].map(([sid, target]) =>
    target === undefined
      ? msg`[notice.notTakenOver] ${nameOf(sid)} has not been taken over yet`
      : msg`[notice.takenOver] ${nameOf(sid)} is now on node '${target}'`,
  );
  const status = resignation ? String(resignationText(node, resignation)) : `Node '${node}' has been fenced`;
  const subject = resignation
    ? resignationText(node, resignation)
    : msg`[notice.fence] FENCE: Node '${node}' failed`;
  const explanation = resignation
    ? resignationAdvice(node, resignation)
    : msg`[notice.fenceBody] Node '${node}' no longer responds and has been fenced: none of its HA guests is running there.`;
  return {
    severity: 'error',
    time,
    fields: { type: 'fencing', hostname: node },
    data: { 'failed-node': node, 'fence-prefix': 'FENCE', 'fence-status': status },
    ...wording(subject, [
      ...(lines.length > 0 ? [...lines, ''] : []),
      explanation,
      '',
      msg`[notice.fenceAdvice] 'ha-manager status' shows the current state.`,
    ]),
  };
}
