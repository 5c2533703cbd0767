/** Determines whether each service would fail over if its node failed now, and if not, why. */

import { type AnyText, capitalized, joinTexts, msg } from '@ryokan/api/text.ts';
import type { Beat } from '../cluster/fencing/keys.ts';
import type { Configuration } from './configuration.ts';
import type { NodeLiveness, Revised } from './env.ts';
import { effectiveRules } from './placement/effective-rules.ts';
import type { Load } from './placement/load.ts';
import { Placement } from './placement/placement.ts';
import { Usage } from './placement/usage.ts';
import type { AgentStatus, ManagerStatus, ServiceConfig, ServiceState } from './status.ts';

export interface HaClusterState {
  readonly configuration: Configuration;
  readonly load: Load;
  readonly nodes: readonly NodeLiveness[];
  readonly managerStatus: Revised<ManagerStatus> | undefined;
  readonly agents: Readonly<Record<string, AgentStatus>>;
  isQuorum(present: readonly string[]): boolean;
  blockingReason(sid: string, node: string): AnyText | undefined;
  readonly replicaAge?: (sid: string, node: string) => number | undefined;
  readonly hasStandbyMark?: (sid: string) => boolean;
  readonly beatOf?: (node: string) => Beat | undefined;
  /** Returns why the guard of the guest's node does not cover the guest, or undefined if it does. */
  unguardedReason(sid: string, node: string): AnyText | undefined;
}

const unplacedStates: ReadonlySet<ServiceState> = new Set(['stopped', 'request_start', 'recovery', 'error']);

export class FailoverOutlook {
  private readonly placement: Placement;

  constructor(private readonly present: HaClusterState) {
    const names = present.nodes.map(({ name }) => name);
    const services = Object.entries(present.managerStatus?.value.service_status ?? {});
    this.placement = new Placement({
      available: () => names,
      rules: effectiveRules(present.configuration.rules, names),
      seats: new Map(services.filter(([, { state }]) => !unplacedStates.has(state))),
      usage: new Usage('basic', present.load),
      blockingReason: present.blockingReason,
    });
  }

  /** Returns why the guest would not start on another node, or undefined if it is protected. */
  unprotectedReason(sid: string): AnyText | undefined {
    const service = this.present.configuration.services.get(sid);
    if (!service) return msg`[ha.notManaged] It is not an HA resource`;
    return (
      this.reasonApartFromTargets(service) ??
      this.noTargetReason(sid, service.node) ??
      this.unwatchedReason(service)
    );
  }

  /** The guard keeps a node from being fenced while its daemon is down, so no node would restart the guest. */
  private unwatchedReason({ node = '' }: Pick<ServiceConfig, 'node'>): AnyText | undefined {
    const { online, isAgentDown, hasResigned } = this.present.nodes.find(({ name }) => name === node) ?? {};
    // Other nodes restart the guests of a node that has resigned.
    if (!online || !isAgentDown || hasResigned) return undefined;
    return msg`[ha.isUnwatched] The HA agent of node '${node}' does not respond, so the guest is not restarted if it stops. Start Ryokan on that node`;
  }

  /** Returns why a started guest remains on a node in maintenance mode, or undefined if it can leave or need not. */
  maintenanceBlocker({ sid, state, node = '' }: ServiceConfig): AnyText | undefined {
    const manager = this.present.managerStatus?.value;
    const status = manager?.service_status[sid];
    if (state !== 'started' || manager?.node_status[node] !== 'maintenance' || status?.target)
      return undefined;
    if (manager.disarm) return msg`[ha.isDisarmed] High availability is disarmed`;
    if (status?.state === 'error') return errorStateReason(sid);
    const failedTarget = status?.failed_target;
    return (
      this.unwatchedReason({ node }) ??
      this.noTargetReason(sid, node) ??
      (failedTarget && failedMoveReason(failedTarget))
    );
  }

  /** Returns why the service cannot fail over, however suitable the other nodes are. */
  reasonApartFromTargets({ sid, state, node = '' }: ServiceConfig): AnyText | undefined {
    const { present } = this;
    const manager = present.managerStatus?.value;
    const status = manager?.service_status[sid];
    if (state === 'ignored') return msg`[ha.isIgnored] Its requested state is ignored`;
    if (state !== 'started') return msg`[ha.notRequested] Its requested state is ${state}`;
    if (node !== '' && !present.nodes.some(({ name }) => name === node))
      return msg`[ha.ownerLeft] Its node '${node}' is no longer in the cluster. If the guest has left with that node, run 'ha-manager remove ${sid}'. If the node is powered off, run 'pvecm recover-guests ${node} --powered-off 1'`;
    if (present.hasStandbyMark?.(sid)) return standbyLockReason;
    if (manager?.disarm) return msg`[ha.isDisarmed] High availability is disarmed`;
    if (status?.state === 'error') return errorStateReason(sid);
    if (status?.state === 'freeze')
      return msg`[ha.isFrozen] HA has put it on hold until node '${node}' is back`;
    const rest = this.onlineNodesExcept(node);
    if (present.nodes.length > 1 && !present.isQuorum(rest))
      return capitalized(msg`[ha.noQuorumLeft] the other nodes have no quorum without this node`);
    if (rest.length === 0) return msg`[ha.noNodeLeft] No other node is online`;
    return present.unguardedReason(sid, node);
  }

  /** Returns why the manager would not move the service to an online node, or undefined if it would. */
  refusal(sid: string, node: string): AnyText | undefined {
    const { present, placement } = this;
    const mode = present.agents[node]?.mode ?? 'active';
    if (mode === 'maintenance' || present.managerStatus?.value.node_request?.[node]?.maintenance)
      return msg`[ha.inMaintenance] node '${node}' is in maintenance mode`;
    if (mode !== 'active') return msg`[ha.isShuttingDown] node '${node}' is shutting down or restarting`;
    const refusal = placement.refusal(sid, node);
    if (refusal === 'node-affinity') return msg`[ha.forbiddenByRule] a rule forbids it`;
    if (refusal === 'resource-affinity')
      return msg`[ha.meetsOpponent] it must not run with ${placement.opponentsOn(sid, node).join(', ')}`;
    for (const member of placement.groupOf(sid)) {
      const reason = present.blockingReason(member, node);
      if (reason === undefined) continue;
      return member === sid ? reason : msg`[ha.companionBlocked] it must run with ${member}, but ${reason}`;
    }
    return undefined;
  }

  /** Returns the refusals of all other online nodes, or undefined if one of them can run the service. */
  noTargetReason(sid: string, owner: string | undefined): AnyText | undefined {
    const reasons: AnyText[] = [];
    for (const node of this.onlineNodesExcept(owner)) {
      const reason = this.refusal(sid, node);
      if (reason === undefined) return undefined;
      reasons.push(msg`[ha.refusedByObstacle] ${node}: ${reason}`);
    }
    return reasons.length === 0 ? msg`[ha.noNodeLeft] No other node is online` : joinTexts(reasons, '; ');
  }

  private onlineNodesExcept(node: string | undefined): string[] {
    return this.present.nodes.filter(({ name, online }) => online && name !== node).map(({ name }) => name);
  }
}

export const errorStateReason = (sid: string): AnyText =>
  msg`[ha.inErrorState] '${sid}' is in the state error. Remove the cause, run 'ha-manager set ${sid} --state disabled', and then start it again`;

export const standbyLockReason = msg`[ha.standbyLock] It is locked, because another site is responsible for it. HA starts it once it is unlocked`;

export const failedMoveReason = (target: string): AnyText =>
  msg`[ha.moveFailed] Its migration to node '${target}' failed. The log of the migration task shows why`;
