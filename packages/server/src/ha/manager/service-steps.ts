/** The state machine that the manager runs for each HA service. */
import type { ServiceConfig } from '../configuration.ts';
import { isRunning } from '../placement/load.ts';
import type { AgentResult, ServiceState, ServiceStatus } from '../status.ts';
import type { CrmCommand } from './crm-commands.ts';
import type { RoundView } from './manager-round.ts';
import { recoveryRank } from './recovery-rank.ts';
import type { ServiceDetails } from './service-table.ts';

type ServiceCommand = Extract<CrmCommand, { readonly sid: string }>;

/** States in which a service depends on its node, and must be recovered elsewhere if that node is lost. */
const needsNode: ReadonlySet<ServiceState> = new Set([
  'request_start',
  'request_start_balance',
  'started',
  'request_stop',
  'migrate',
  'relocate',
]);

const moving: ReadonlySet<ServiceState> = new Set(['migrate', 'relocate', 'request_start_balance']);

export class ServiceSteps {
  /** Services that were confirmed as fenced in this round, each with its failed node. */
  readonly fenced = new Map<string, string>();

  constructor(private readonly view: RoundView) {}

  /**
   * Validates and records a user's command. It is executed once the service is in the started or stopped
   * state.
   */
  command(command: ServiceCommand): void {
    const { services, nodes, placement } = this.view;
    const refuse = (reason: string) =>
      this.log('error', `cannot ${command.kind} service '${command.sid}': ${reason}`);
    const status = services.get(command.sid);
    if (!status) return refuse('it is not managed');
    if (command.kind === 'stop') {
      services.note(command.sid, { cmd: ['stop', String(command.timeout)] });
      return;
    }
    if (status.state === 'error') return refuse('it is in state error');
    if (!nodes.isOnline(command.node)) return refuse(`node '${command.node}' is not online`);
    if (nodes.isInMaintenance(command.node)) return refuse(`node '${command.node}' is in maintenance mode`);
    const group = placement.groupOf(command.sid);
    const refusal = placement.refusal(command.sid, command.node);
    if (refusal === 'node-affinity') return refuse(`a rule keeps it off node '${command.node}'`);
    if (refusal === 'resource-affinity')
      return refuse(`it must not run with ${placement.opponentsOn(command.sid, command.node).join(', ')}`);
    for (const sid of group) services.note(sid, { cmd: [command.kind, command.node] });
  }

  /** Advances each service by one step. Returns false if nothing changed. */
  advance(isDisarming: boolean): boolean {
    const { services, configuration } = this.view;
    const before = services.changes;
    for (const [sid, status] of services.entries()) {
      const config = configuration.services.get(sid);
      if (!config || config.node === undefined) continue;
      if (isDisarming && !moving.has(status.state) && status.state !== 'fence') continue;
      this.step(sid, status, config, config.node);
    }
    return services.changes !== before;
  }

  private step(sid: string, status: ServiceStatus, config: ServiceConfig, owner: string): void {
    if (moving.has(status.state) && owner === status.target) return this.completeMove(sid, status, config);
    if (owner !== status.node) return this.adopt(sid, status, config, owner);
    if (this.handleOfflineNode(sid, status) || this.freeze(sid, status)) return;
    switch (status.state) {
      case 'request_start':
        return this.requestStart(sid, status, config);
      case 'started':
        return this.started(sid, status, config);
      case 'request_stop':
        return this.requestStop(sid, status);
      case 'stopped':
        return this.stopped(sid, status, config);
      case 'migrate':
      case 'relocate':
      case 'request_start_balance':
        return this.move(sid, status, config);
      case 'fence':
        return this.fence(sid, status, config);
      case 'freeze':
        return this.thaw(sid, status, config);
      case 'error':
        return this.leaveError(sid, status, config);
      default:
    }
  }

  /**
   * Updates the status of a service whose guest is on a different node than recorded, because the user or a
   * previous manager moved it.
   */
  private adopt(sid: string, status: ServiceStatus, config: ServiceConfig, owner: string): void {
    this.log('info', `service '${sid}' belongs to node '${owner}' now`);
    const state =
      status.state === 'stopped' || status.state === 'error' ? status.state : resumedState(config, {});
    this.change(sid, state, { ...persistentDetails(status), node: owner });
  }

  private handleOfflineNode(sid: string, status: ServiceStatus): boolean {
    const { nodes } = this.view;
    const { node, state } = status;
    if (!needsNode.has(state) || nodes.isOnline(node)) return false;
    if (nodes.isLost(node)) this.change(sid, 'fence', { ...inPlaceDetails(status), ...epochDetails(status) });
    return true;
  }

  /**
   * Freezes the service while the agent on its node is restarting, so that the manager leaves it untouched.
   */
  private freeze(sid: string, status: ServiceStatus): boolean {
    const { nodes } = this.view;
    const isSteady = ['request_start', 'started', 'request_stop', 'stopped'].includes(status.state);
    if (!isSteady || !nodes.isOnline(status.node) || nodes.agentMode(status.node) !== 'restart') return false;
    this.change(sid, 'freeze', inPlaceDetails(status));
    return true;
  }

  private thaw(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const { nodes } = this.view;
    if (this.hasFailedWhileFrozen(status.node))
      return this.change(sid, config.state === 'started' ? 'fence' : 'stopped', inPlaceDetails(status));
    if (!nodes.isOnline(status.node) || nodes.agentMode(status.node) === 'restart') return;
    this.change(sid, resumedState(config, status), inPlaceDetails(status));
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

  private requestStart(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const { configuration, nodes, placement, env } = this.view;
    if (config.state !== 'started') return this.change(sid, 'request_stop');
    // The guest is already running. If it has to move, it is migrated live later.
    if (isRunning(env.load(), sid, status.node))
      return this.change(sid, 'started', persistentDetails(status));
    const mayStay =
      nodes.available.includes(status.node) && placement.refusal(sid, status.node) === undefined;
    const mayRebalance = configuration.scheduling.rebalanceOnStart && status.cmd === undefined;
    const verdict = placement.judge(sid, status.node);
    const isWellPlaced = mayStay && (verdict === 'stay' || (verdict === 'should' && !config.failback));
    if (isWellPlaced && !mayRebalance) return this.change(sid, 'started', persistentDetails(status));
    const target = this.hasJustFailed(sid)
      ? undefined
      : placement.choose(sid, mayRebalance ? {} : { prefer: status.node });
    if (target !== undefined && target !== status.node) {
      const isEvacuating = !mayRebalance && nodes.isInMaintenance(status.node);
      const maintenance_node = status.maintenance_node ?? (isEvacuating ? status.node : undefined);
      return this.change(sid, 'request_start_balance', {
        ...persistentDetails(status),
        target,
        maintenance_node,
      });
    }
    if (mayStay) return this.change(sid, 'started', persistentDetails(status));
    if (!this.evictBlocker(sid)) this.wait(sid, 'no node can start it at present');
  }

  private started(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const { services, nodes } = this.view;
    const [command, argument = ''] = status.cmd ?? [];
    if (command === 'stop') return this.change(sid, 'request_stop', { timeout: Number(argument) });
    if (config.state !== 'started') return this.change(sid, 'request_stop');
    const result = this.resultOf(sid, status);
    if (result && result.exit_code !== 0) return this.startFailed(sid, status, config);
    if (result && !status.running) services.note(sid, { running: 1, failed_nodes: undefined });
    if (!result && status.running) services.note(sid, { running: undefined });
    // Let the pending start finish first, unless the node is no longer available or cannot finish it.
    const mayLeave = command !== undefined && this.view.env.startObstacle?.(sid) !== undefined;
    if (!result && !mayLeave && nodes.available.includes(status.node)) return;
    // The agent of a node that is shutting down stops its own services, and other nodes then take them over.
    if (nodes.agentMode(status.node) === 'shutdown') return;
    if (command)
      return this.executeMoveCommand(
        sid,
        status,
        argument,
        command === 'migrate' ? this.defaultMoveKind(sid) : 'relocate',
      );
    this.moveToBetterNode(sid, services.get(sid) ?? status, config);
  }

  /** Handles a start that failed after the agent used up its retries. */
  private startFailed(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const { placement, services } = this.view;
    const failed = [...(status.failed_nodes ?? []), status.node];
    if (failed.length > config.maxRelocate) {
      this.log(
        'error',
        `recovery policy for service ${sid} failed, entering error state. Failed nodes: ${failed.join(', ')}`,
      );
      return this.change(sid, 'error', { failed_nodes: failed });
    }
    const target = placement.choose(sid, { failed });
    if (target === undefined) {
      const nodes = [...new Set(failed)].join(', ');
      this.log(
        'warning',
        `service ${sid} has failed to start on ${nodes}; trying again on node '${status.node}'`,
      );
      return this.change(sid, 'started', { ...persistentDetails(status), failed_nodes: failed });
    }
    this.log('warning', `starting service ${sid} on node '${status.node}' failed, relocating service.`);
    this.change(sid, 'relocate', { ...persistentDetails(status), target, failed_nodes: failed });
    for (const other of placement.groupOf(sid))
      if (other !== sid) services.note(other, { cmd: ['migrate', target] });
  }

  /** Moves a running service if there is a better node for it. */
  private moveToBetterNode(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const { services, nodes, placement } = this.view;
    const { node, maintenance_node: home } = status;
    if (this.hasJustFailed(sid)) return;
    if (home !== undefined && nodes.available.includes(home)) {
      if (home === node) services.note(sid, { maintenance_node: undefined });
      else if (placement.refusal(sid, home) === undefined)
        return this.order(sid, home, this.defaultMoveKind(sid), { maintenance_node: undefined });
    }
    const verdict = placement.judge(sid, node);
    if (verdict === 'stay' || (verdict === 'should' && !config.failback)) return;
    const target = placement.choose(sid, { without: [node] });
    if (target === undefined)
      return this.wait(sid, `it should leave node '${node}', but no other node can run it`);
    const isEvacuating = nodes.isInMaintenance(node);
    this.order(sid, target, this.defaultMoveKind(sid), {
      maintenance_node: isEvacuating ? (home ?? node) : undefined,
    });
  }

  private requestStop(sid: string, status: ServiceStatus): void {
    // A forced stop overrides a shutdown that is taking too long.
    if (status.cmd?.[0] === 'stop')
      return this.change(sid, 'request_stop', { timeout: Number(status.cmd[1]) });
    const result = this.resultOf(sid, status);
    if (!result) return;
    if (result.exit_code === 0) return this.change(sid, 'stopped', status.cmd ? { cmd: status.cmd } : {});
    this.log('error', `service '${sid}' cannot be stopped`);
    this.view.memory.failedMoves.set(sid, this.view.env.now());
    this.change(sid, 'error', { running: 1 });
  }

  /**
   * A service leaves the error state only when the user disables it. If it is still running, it keeps its
   * node until it has stopped.
   */
  private leaveError(sid: string, { running }: ServiceStatus, { state }: ServiceConfig): void {
    if (state !== 'disabled' || (running && this.hasJustFailed(sid))) return;
    this.change(sid, running ? 'request_stop' : 'stopped');
  }

  private stopped(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    // The node of a guest whose stop was never confirmed has returned.
    if (status.running && this.view.nodes.isOnline(status.node))
      return this.change(sid, 'request_stop', persistentDetails(status));
    const [command, argument = ''] = status.cmd ?? [];
    if (command === 'stop') this.view.services.note(sid, { cmd: undefined });
    else if (command && this.view.nodes.isOnline(status.node))
      return this.executeMoveCommand(sid, status, argument, 'relocate');
    if (config.state === 'started') this.change(sid, 'request_start', persistentDetails(status));
  }

  private executeMoveCommand(
    sid: string,
    status: ServiceStatus,
    target: string,
    kind: 'migrate' | 'relocate',
  ): void {
    const { nodes, placement } = this.view;
    // Check again, because the cluster may have changed since the command was accepted.
    const isPossible = nodes.available.includes(target) && placement.refusal(sid, target) === undefined;
    if (target !== status.node && isPossible) return this.order(sid, target, kind);
    this.log('info', `service '${sid}' stays on node '${status.node}'`);
    this.view.services.note(sid, { cmd: undefined });
  }

  private move(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const result = this.resultOf(sid, status);
    // On success, the new owner appears in the config and `step` handles it.
    if (!result || result.exit_code === 0) return;
    this.log('error', `service '${sid}' could not be moved to node '${status.target}'`);
    this.view.memory.failedMoves.set(sid, this.view.env.now());
    // While HA is being disarmed, no further step follows that would stop the guest again.
    if (config.state !== 'started') return this.change(sid, 'request_stop', { cmd: status.cmd });
    const state = status.state === 'request_start_balance' ? 'request_start' : 'started';
    this.change(sid, state, { ...persistentDetails(status), failed_target: status.target });
  }

  private completeMove(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    this.change(sid, targetState(config), {
      ...persistentDetails(status),
      node: status.target ?? status.node,
      arrival_epoch: this.view.env.epoch(sid),
    });
  }

  private fence(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const { nodes, env, options } = this.view;
    // The node was only briefly offline. Its agent restarts any guests that the guard killed in the meantime.
    if (nodes.isOnline(status.node))
      return this.change(sid, resumedState(config, status), inPlaceDetails(status));
    if (!env.isFenced(status.node)) {
      // The node may never be fenced. The guest stays there, and the agent stops it when the node returns.
      if (config.state === 'disabled' && nodes.isLost(status.node, options.disarmWaitTime))
        this.change(sid, 'stopped', { running: 1 });
      return;
    }
    this.log('info', `fencing: acknowledged - node '${status.node}' runs no HA guests`);
    this.fenced.set(sid, status.node);
    this.change(sid, 'recovery', { ...persistentDetails(status), ...epochDetails(status) });
  }

  /** Reassigns the services of fenced nodes to other nodes. */
  async recover(isDisarming: boolean): Promise<void> {
    const { services, configuration, nodes, env } = this.view;
    const inState = (state: ServiceState) =>
      services.entries().flatMap(([sid, status]) => {
        const config = configuration.services.get(sid);
        return status.state === state && config?.node === status.node ? [{ sid, status, config }] : [];
      });
    for (const { sid, status, config } of inState('recovery')) {
      if (nodes.isOnline(status.node))
        this.change(sid, resumedState(config, status), persistentDetails(status));
      else await this.recoverService(sid, status, config);
    }
    if (isDisarming) return;
    // A stopped service skips the states fence and recovery. If no node can take it, it just stays stopped.
    for (const { sid, status, config } of inState('stopped')) {
      if (config.state !== 'stopped' || !nodes.isLost(status.node) || !env.isFenced(status.node)) continue;
      const target = this.recoveryNode(sid);
      if (target !== undefined) await this.takeOver(sid, status, config, target);
    }
  }

  private async recoverService(sid: string, status: ServiceStatus, config: ServiceConfig): Promise<void> {
    const target = this.recoveryNode(sid);
    if (target !== undefined && (await this.takeOver(sid, status, config, target))) return;
    // The node is fenced, so the guest is stopped and no agent has to confirm that.
    if (config.state === 'disabled') return this.change(sid, 'stopped');
    if (target === undefined && !this.evictBlocker(sid))
      this.wait(sid, 'no node can take it over at present');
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
    const epoch = env.epoch(sid);
    const move = { sid, from: status.node, to, epoch, isArrival: status.arrival_epoch === epoch };
    // A fence does not cover a guest that was recovered to the node after it, but that guest never started there.
    const isUnstarted = status.unstarted_epoch === move.epoch;
    if (!(await env.takeOver(move)) && !(isUnstarted && (await env.reassign(move)))) return false;
    this.log('info', `recover service '${sid}' from fenced node '${status.node}' to node '${to}'`);
    this.change(sid, targetState(config), {
      ...persistentDetails(status),
      node: to,
      unstarted_epoch: env.epoch(sid),
    });
    return true;
  }

  /**
   * Frees a node for `sid` by moving away a service that blocks it through an anti-affinity rule. If the
   * blocking service has nowhere to go either, the service that blocks it is moved first. The remaining moves
   * follow in later rounds while `sid` keeps waiting.
   */
  private evictBlocker(sid: string, tried = new Set([sid])): boolean {
    const { nodes, placement, services } = this.view;
    for (const node of nodes.available) {
      if (placement.refusal(sid, node) !== 'resource-affinity') continue;
      for (const opponent of placement.opponentsOn(sid, node)) {
        const status = services.get(opponent);
        // A blocker that is already moving will free the node anyway.
        if (status?.target !== undefined && status.target !== node) return true;
        if (
          tried.has(opponent) ||
          status?.state !== 'started' ||
          !status.running ||
          this.hasJustFailed(opponent)
        )
          continue;
        tried.add(opponent);
        const target = placement.choose(opponent, { without: [node] });
        if (target === undefined) {
          if (this.evictBlocker(opponent, tried)) return true;
          continue;
        }
        this.log('info', `service '${opponent}' makes room for '${sid}'`);
        this.order(opponent, target, this.defaultMoveKind(opponent));
        return true;
      }
    }
    return false;
  }

  private order(
    sid: string,
    target: string,
    kind: 'migrate' | 'relocate',
    details: ServiceDetails = {},
  ): void {
    this.log('info', `${kind} service '${sid}' to node '${target}'`);
    this.change(sid, kind, { target, ...details });
  }

  /** Returns the default kind of move. Containers cannot be migrated live. */
  private defaultMoveKind(sid: string): 'migrate' | 'relocate' {
    return sid.startsWith('vm:') ? 'migrate' : 'relocate';
  }

  private resultOf(sid: string, { node, uid }: ServiceStatus): AgentResult | undefined {
    const result = this.view.env.agentStatus(node)?.results[uid];
    return result?.sid === sid ? result : undefined;
  }

  private hasJustFailed(sid: string): boolean {
    const { memory, env, options } = this.view;
    const time = memory.failedMoves.get(sid);
    return time !== undefined && env.now() - time < options.moveRetry;
  }

  private change(sid: string, state: ServiceState, details: ServiceDetails = {}): void {
    this.view.memory.waiting.delete(sid);
    this.view.services.change(sid, state, details);
  }

  /** Logs why a service cannot make progress, once per reason. */
  private wait(sid: string, reason: string): void {
    const { waiting } = this.view.memory;
    if (waiting.get(sid) === reason) return;
    waiting.set(sid, reason);
    this.log('warning', `service '${sid}': ${reason}`);
  }

  private log(level: 'info' | 'warning' | 'error', text: string): void {
    this.view.env.log(level, text);
  }
}

const targetState = ({ state }: ServiceConfig): ServiceState =>
  state === 'started' ? 'started' : 'request_stop';

/**
 * Returns the state in which a service resumes on its current node. A guest that is not running goes through
 * placement first.
 */
function resumedState(config: ServiceConfig, { running }: Pick<ServiceStatus, 'running'>): ServiceState {
  if (config.state !== 'started') return 'request_stop';
  return running ? 'started' : 'request_start';
}

/**
 * Like `persistentDetails`, but also records whether the service was running, so that it resumes on the same
 * node.
 */
const inPlaceDetails = (status: ServiceStatus): ServiceDetails => ({
  ...persistentDetails(status),
  running: status.state === 'started' || moving.has(status.state) ? 1 : status.running,
});

/** Returns the status fields that a recovery needs if the service's epoch is newer than the fence. */
const epochDetails = ({ unstarted_epoch, arrival_epoch }: ServiceStatus): ServiceDetails => ({
  unstarted_epoch,
  arrival_epoch,
});

/** Returns the status fields that carry over to the next state until they have been acted on. */
function persistentDetails(status: ServiceStatus | undefined): ServiceDetails {
  if (!status) return {};
  const { cmd, failed_nodes, maintenance_node } = status;
  return { cmd, failed_nodes, maintenance_node };
}
