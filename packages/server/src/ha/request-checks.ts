/** Refuses requests that the HA manager would not carry out, so that the user learns the reason at once. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { assertNotStandby } from '../guests/core/config/standby-mark.ts';
import type { GuestIndex } from '../guests/guest-index.ts';
import { currentHaState, type HaServices } from './cluster-state.ts';
import { vmidOf } from './configuration.ts';
import { errorStateReason, FailoverOutlook } from './failover-outlook.ts';
import { queuedSwitch } from './pause.ts';
import { plannedMove } from './placement/planned-move.ts';

type RequestServices = HaServices & { readonly guests: Pick<GuestIndex, 'get'> };

export const armFirst = msg`[ha.armFirst] high availability is disarmed. Arm it with 'ha-manager crm-command arm-ha'`;

function refuse(sid: string, reason: AnyText | undefined): void {
  if (reason === undefined) return;
  throw new RyokanError(
    'state',
    msg`[ha.requestRefused] HA cannot carry out the request for '${sid}': ${reason}`,
  );
}

export function assertNotTemplate({ guests }: Pick<RequestServices, 'guests'>, sid: string): void {
  if (guests.get(vmidOf(sid))?.template)
    refuse(sid, msg`[ha.isTemplate] it is a template. Clone it and start the clone`);
}

export function assertStartPossible(services: RequestServices, sid: string): void {
  assertNotTemplate(services, sid);
  assertNotStandby(services.store, vmidOf(sid), sid.startsWith('ct:') ? 'CT' : 'VM');
  refuse(
    sid,
    inactionReason(services, sid) ?? lockReason(services, sid, 'suspended') ?? noNodeReason(services, sid),
  );
}

export function assertStopPossible(services: RequestServices, sid: string): void {
  refuse(sid, inactionReason(services, sid) ?? lockReason(services, sid, 'suspended'));
}

export function assertMovePossible(services: RequestServices, sid: string, target: string): void {
  refuse(
    sid,
    inactionReason(services, sid) ?? lockReason(services, sid) ?? moveRefusal(services, sid, target),
  );
}

/** Throws if the manager would not move the node's services away. Maintenance can always be ended. */
export function assertMaintenancePossible(services: HaServices, node: string, on: boolean): void {
  const found = services.ha.env.nodes().find(({ name }) => name === node);
  if (!found) refuse(node, msg`[cluster.noSuchNode] no such node '${node}'`);
  if (!on) return;
  if (!found?.online) refuse(node, msg`[ha.nodeOffline] node '${node}' is offline`);
  assertArmed(services, node);
}

/** Throws if HA is disarmed. `subject` is the node or service that the request is for. */
export function assertArmed(services: HaServices, subject: string): void {
  if (isDisarmedAfterQueue(services)) refuse(subject, armFirst);
}

/** The manager handles commands in order, so a queued arm or disarm takes effect before a new request. */
function isDisarmedAfterQueue({ store, ha }: HaServices): boolean {
  const command = queuedSwitch(store);
  return command ? command.kind === 'disarm' : ha.env.managerStatus()?.value.disarm !== undefined;
}

/** Throws if the requested state would have no effect. Only `disabled` and `ignored` end the error state. */
export function assertStateRequestable(
  services: RequestServices,
  sid: string,
  state: string | undefined,
): void {
  const { ha } = services;
  const isInError = ha.env.managerStatus()?.value.service_status[sid]?.state === 'error';
  // Clients send the unchanged state along with other options.
  const isNew = state !== ha.env.configuration().services.get(sid)?.state;
  if (isNew && state === 'started') assertNotTemplate(services, sid);
  if (isInError && isNew && (state === 'started' || state === 'stopped')) refuse(sid, errorStateReason(sid));
}

/** Returns why the manager would not move the service to `target`, or undefined if it would. */
export function moveRefusal(services: HaServices, sid: string, target: string): AnyText | undefined {
  const present = currentHaState(services);
  const owner = present.configuration.services.get(sid)?.node ?? '';
  if (owner === target) return msg`[ha.alreadyOnNode] it is already on node '${target}'`;
  for (const node of [target, owner]) {
    const liveness = present.nodes.find(({ name }) => name === node);
    if (!liveness) return msg`[cluster.noSuchNode] no such node '${node}'`;
    if (!liveness.online) return msg`[ha.nodeOffline] node '${node}' is offline`;
    if (liveness.isAgentDown) return msg`[ha.agentDown] the HA agent of node '${node}' does not respond`;
  }
  return new FailoverOutlook(present).refusal(sid, target);
}

/** Returns why the manager does not act on the service at all. */
function inactionReason(services: HaServices, sid: string): AnyText | undefined {
  const { ha } = services;
  const manager = ha.env.managerStatus()?.value;
  const status = manager?.service_status[sid];
  if (ha.env.configuration().services.get(sid)?.state === 'ignored')
    return msg`[ha.isIgnored] Its requested state is ignored`;
  if (manager?.disarm || isDisarmedAfterQueue(services)) return armFirst;
  if (status?.state === 'error') return errorStateReason(sid);
  if (status?.state !== 'freeze') return undefined;
  // A node that is back reports an active agent, and the manager thaws its services within a second.
  const isOnline = ha.env.nodes().some(({ name, online }) => name === status.node && online);
  if (!isOnline || ha.env.agentStatus(status.node)?.mode === 'restart')
    return msg`[ha.isFrozen] HA has put it on hold until node '${status.node}' is back`;
  return undefined;
}

/** A backup or migration ends by itself, and HA carries out the request afterward. */
function lockReason({ guests }: RequestServices, sid: string, alsoAllowed?: string): AnyText | undefined {
  const lock = guests.get(vmidOf(sid))?.lock;
  if (lock === undefined || ['backup', 'migrate', alsoAllowed].includes(lock)) return undefined;
  return msg`[ha.isLocked] it is locked (${lock})`;
}

/** Returns why neither the guest's node nor any other node can start the guest. */
function noNodeReason(services: HaServices, sid: string): AnyText | undefined {
  const present = currentHaState(services);
  const owner = present.configuration.services.get(sid)?.node ?? '';
  const outlook = new FailoverOutlook(present);
  if (!present.nodes.some(({ name, online }) => name === owner && online)) {
    const refusals = outlook.noTargetReason(sid, owner);
    return (
      refusals &&
      msg`[ha.strandedOnNode] its node '${owner}' is offline, and no other node can start it (${refusals})`
    );
  }
  // The manager may make room by moving a guest that this one must not run with.
  if (plannedMove(present, sid, owner).blocking.some(({ cause }) => cause === 'resource-affinity'))
    return undefined;
  const ownReason = services.ha.env.startObstacle(sid) ?? outlook.refusal(sid, owner);
  return outlook.noTargetReason(sid, owner) === undefined ? undefined : ownReason;
}
