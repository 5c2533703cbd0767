/** The steps of the service state machine for a node that restarts or fails: freeze, fence and recovery. */
import type { ServiceConfig, ServiceState, ServiceStatus } from '../status.ts';
import { recoveryRank } from './recovery-rank.ts';
import type { RoundView } from './round-view.ts';
import {
  epochDetails,
  inPlaceDetails,
  persistentDetails,
  resumedState,
  targetState,
} from './service-details.ts';
import { ServiceOrders } from './service-orders.ts';

/** States in which a service depends on its node, and must be recovered elsewhere if that node is lost. */
const needsNode: ReadonlySet<ServiceState> = new Set([
  'request_start',
  'request_start_balance',
  'started',
  'request_stop',
  'migrate',
  'relocate',
]);

export class FailoverSteps {
  /** Services that were confirmed as fenced in this round, each with its failed node. */
  readonly fenced = new Map<string, string>();
  /** Services that waited for their node in this round, each with the date at which the wait ends. */
  readonly waiting = new Map<string, number>();
  private readonly orders: ServiceOrders;

  constructor(private readonly view: RoundView) {
    this.orders = new ServiceOrders(view);
  }

  handleOfflineNode(sid: string, status: ServiceStatus): boolean {
    const { nodes } = this.view;
    const { node, state } = status;
    if (!needsNode.has(state) || nodes.isOnlineFor(sid, node)) return false;
    if (nodes.isLostFor(sid, node) && !this.waitsForNode(sid, node))
      this.orders.change(sid, 'fence', { ...inPlaceDetails(status), ...epochDetails(status) });
    return true;
  }

  private waitsForNode(sid: string, node: string): boolean {
    const until = this.view.grace.waitsUntil(sid, node);
    if (until === undefined) return false;
    this.waiting.set(sid, until);
    this.orders.wait(sid, `waiting for node '${node}' to return`);
    return true;
  }

  /**
   * Keeps a guest whose config was moved past HA from starting on its new node while the former node may still run
   * it. That node either confirms that the guest has stopped, or is fenced.
   */
  waitsForFormerNode(sid: string, status: ServiceStatus, owner: string): boolean {
    const { env, nodes, grace } = this.view;
    const { node, state, running } = status;
    const isStopped =
      ['stopped', 'error', 'recovery'].includes(state) || status.unstarted_epoch !== undefined;
    if ((isStopped && !running) || ![node, owner].every((name) => nodes.members.includes(name))) return false;
    if (nodes.isOnlineFor(sid, node)) {
      if (state !== 'request_stop') this.orders.change(sid, 'request_stop', persistentDetails(status));
      else if (this.orders.resultOf(sid, status)?.exit_code === 0) return false;
    } else {
      // A node without a guard is never fenced, so only the user can know that it is off.
      if (nodes.isFencedFor(sid, node) || !env.isGuardedOn(sid, node)) return false;
      if (state !== 'fence') this.orders.change(sid, 'fence', inPlaceDetails(status));
      const until = grace.fenceWaitsUntil(node);
      if (until !== undefined) this.waiting.set(sid, until);
    }
    this.orders.wait(sid, `it belongs to node '${owner}' now, but may still run on node '${node}'`);
    return true;
  }

  /**
   * Freezes the service while the agent on its node is restarting, so that the manager leaves it untouched.
   */
  freeze(sid: string, status: ServiceStatus): boolean {
    const { nodes } = this.view;
    const isSteady = ['request_start', 'started', 'request_stop', 'stopped'].includes(status.state);
    if (!isSteady || !nodes.isOnlineFor(sid, status.node) || nodes.agentMode(status.node) !== 'restart')
      return false;
    this.orders.change(sid, 'freeze', inPlaceDetails(status));
    return true;
  }

  thaw(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const { nodes } = this.view;
    const hasFailed = nodes.hasReleased(sid, status.node) || this.hasFailedWhileFrozen(status.node);
    if (hasFailed && !this.waitsForNode(sid, status.node))
      return this.orders.change(
        sid,
        config.state === 'started' ? 'fence' : 'stopped',
        inPlaceDetails(status),
      );
    if (!nodes.isOnlineFor(sid, status.node) || nodes.agentMode(status.node) === 'restart') return;
    this.orders.change(sid, resumedState(config, status), inPlaceDetails(status));
  }

  /**
   * Returns whether the node failed before a disarm had ended its guard, or went down with the whole cluster
   * and has not come back with the others. Services wait for a node that has announced a restart.
   */
  private hasFailedWhileFrozen(node: string): boolean {
    const { env, nodes, options, memory } = this.view;
    if (!env.isFenced(node) || nodes.available.length === 0) return false;
    if (env.agentStatus(node)?.cluster_shutdown) return nodes.isLost(node, options.coldStartTime);
    if (!nodes.isLost(node) || nodes.agentMode(node) === 'restart') return false;
    // After a boot, the agent reports a moment before the guard has removed the node's fence.
    const since = memory.unannouncedSince.get(node) ?? env.now();
    memory.unannouncedSince.set(node, since);
    return env.now() - since >= options.stallTime;
  }

  fence(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const { nodes, options } = this.view;
    // The node was only briefly offline. Its agent restarts any guests that the guard killed in the meantime.
    if (nodes.isOnlineFor(sid, status.node))
      return this.orders.change(sid, resumedState(config, status), inPlaceDetails(status));
    if (!nodes.isFencedFor(sid, status.node)) {
      // The node may never be fenced. The guest stays there, and the agent stops it when the node returns.
      if (config.state === 'disabled' && nodes.isLost(status.node, options.disarmWaitTime))
        this.orders.change(sid, 'stopped', { running: 1 });
      return;
    }
    const proof = nodes.hasReleased(sid, status.node) ? `has released '${sid}'` : 'runs no HA guests';
    this.orders.log('info', `fencing: acknowledged - node '${status.node}' ${proof}`);
    this.fenced.set(sid, status.node);
    this.orders.change(sid, 'recovery', { ...persistentDetails(status), ...epochDetails(status) });
  }

  /** Reassigns the services of fenced nodes to other nodes. */
  async recover(isDisarming: boolean): Promise<void> {
    const { services, configuration, nodes } = this.view;
    const inState = (state: ServiceState) =>
      services.entries().flatMap(([sid, status]) => {
        const config = configuration.services.get(sid);
        return status.state === state && config?.node === status.node ? [{ sid, status, config }] : [];
      });
    for (const { sid, status, config } of inState('recovery')) {
      if (nodes.isOnlineFor(sid, status.node))
        this.orders.change(sid, resumedState(config, status), persistentDetails(status));
      else await this.recoverService(sid, status, config);
    }
    if (isDisarming) return;
    // A stopped service skips the states fence and recovery. If no node can take it, it just stays stopped.
    for (const { sid, status, config } of inState('stopped')) {
      const isAbandoned = nodes.isLostFor(sid, status.node) && nodes.isFencedFor(sid, status.node);
      if (config.state !== 'stopped' || !isAbandoned || this.staysWithItsData(sid, status, config)) continue;
      const target = this.recoveryNode(sid);
      if (target !== undefined) await this.takeOver(sid, status, config, target);
    }
  }

  /** A resigned node still has the newest writes of a guest. Only a start is worth giving them up for a replica. */
  private staysWithItsData(sid: string, { node }: ServiceStatus, { state }: ServiceConfig): boolean {
    return state !== 'started' && this.view.nodes.hasReleased(sid, node) && this.view.grace.isReplicated(sid);
  }

  private async recoverService(sid: string, status: ServiceStatus, config: ServiceConfig): Promise<void> {
    if (this.staysWithItsData(sid, status, config)) return this.orders.change(sid, 'stopped');
    const target = this.recoveryNode(sid);
    if (target !== undefined && (await this.takeOver(sid, status, config, target))) return;
    // The node is fenced, so the guest is stopped and no agent has to confirm that.
    if (config.state === 'disabled') return this.orders.change(sid, 'stopped');
    if (target === undefined && !this.orders.evictBlocker(sid))
      this.orders.wait(sid, 'no node can take it over at present');
  }

  private recoveryNode(sid: string): string | undefined {
    return this.view.placement.choose(sid, { rank: recoveryRank(this.view, sid) });
  }

  private async takeOver(
    sid: string,
    status: ServiceStatus,
    config: ServiceConfig,
    to: string,
  ): Promise<boolean> {
    const { env } = this.view;
    if (this.waitsForNode(sid, status.node)) return false;
    const epoch = env.epoch(sid);
    const move = { sid, from: status.node, to, epoch, isArrival: status.arrival_epoch === epoch };
    // A fence does not cover a guest that was recovered to the node after it, but that guest never started there.
    const isUnstarted = status.unstarted_epoch === move.epoch;
    if (!(await env.takeOver(move)) && !(isUnstarted && (await env.reassign(move)))) return false;
    this.orders.log('info', `recover service '${sid}' from fenced node '${status.node}' to node '${to}'`);
    this.orders.change(sid, targetState(config), {
      ...persistentDetails(status),
      ...this.orders.unfencedDetails(sid),
      node: to,
      unstarted_epoch: env.epoch(sid),
    });
    return true;
  }
}
