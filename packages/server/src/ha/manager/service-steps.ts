/** The state machine that the manager runs for each HA service. */

import { isRunning } from '../placement/load.ts';
import type { ServiceConfig } from '../status.ts';
import { fencePendingCode, type ServiceStatus } from '../status.ts';
import type { CrmCommand } from './crm-commands.ts';
import type { FailoverSteps } from './failover-steps.ts';
import type { RoundView } from './round-view.ts';
import { moving, pendingMove, persistentDetails, resumedState, targetState } from './service-details.ts';
import { ServiceOrders } from './service-orders.ts';

type ServiceCommand = Extract<CrmCommand, { readonly sid: string }>;

export class ServiceSteps {
  private readonly orders: ServiceOrders;

  constructor(
    private readonly view: RoundView,
    private readonly failover: FailoverSteps,
  ) {
    this.orders = new ServiceOrders(view);
  }

  /**
   * Validates and records a user's command. It is executed once the service is in the started or stopped
   * state.
   */
  command(command: ServiceCommand): void {
    const { services, nodes, placement } = this.view;
    const refuse = (reason: string) =>
      this.orders.log('error', `cannot ${command.kind} service '${command.sid}': ${reason}`);
    const status = services.get(command.sid);
    if (command.kind === 'recovered') return status && this.acceptRecovery(command.sid, status);
    if (!status) return refuse('it is not managed');
    if (command.kind === 'stop') {
      const [timeout, target] = [String(command.timeout), pendingMove(status)?.[1]];
      services.note(command.sid, {
        cmd: target === undefined ? ['stop', timeout] : ['stop', timeout, target],
      });
      return;
    }
    if (status.state === 'error') return refuse('it is in state error');
    if (!nodes.isOnline(command.node)) return refuse(`node '${command.node}' is not online`);
    if (nodes.hasResigned(command.node)) return refuse(`node '${command.node}' starts no HA guests any more`);
    if (nodes.isInMaintenance(command.node)) return refuse(`node '${command.node}' is in maintenance mode`);
    const group = placement.groupOf(command.sid);
    const refusal = placement.refusal(command.sid, command.node);
    if (refusal === 'node-affinity') return refuse(`a rule keeps it off node '${command.node}'`);
    if (refusal === 'resource-affinity')
      return refuse(`it must not run with ${placement.opponentsOn(command.sid, command.node).join(', ')}`);
    for (const sid of group) {
      const cmd = services.get(sid)?.cmd;
      services.note(sid, {
        cmd: cmd?.[0] === 'stop' ? ['stop', cmd[1], command.node] : [command.kind, command.node],
      });
    }
  }

  /** Advances each service by one step. Returns false if nothing changed. */
  advance(isDisarming: boolean): boolean {
    const { services, configuration, env } = this.view;
    const before = services.changes;
    const current = env.configuration().services;
    for (const [sid, status] of services.entries()) {
      const config = configuration.services.get(sid);
      if (!config || config.node === undefined) continue;
      // An earlier step of this round has reassigned the guest.
      if (current.get(sid)?.node !== config.node) continue;
      if (isDisarming && !moving.has(status.state) && status.state !== 'fence') continue;
      this.step(sid, status, config, config.node);
    }
    return services.changes !== before;
  }

  private step(sid: string, status: ServiceStatus, config: ServiceConfig, owner: string): void {
    const { nodes, env, services } = this.view;
    // A node without its agent has not carried out the move, so the user may have moved only the config.
    const mayStillRun =
      nodes.isOnline(status.node) && nodes.isAgentDown(status.node) && !isRunning(env.load(), sid, owner);
    if (moving.has(status.state) && owner === status.target && !mayStillRun)
      return this.completeMove(sid, status, config);
    // A new epoch means that the node has begun to start the guest, even if it has not reported that yet.
    if (
      owner === status.node &&
      status.unstarted_epoch !== undefined &&
      status.unstarted_epoch !== env.epoch(sid)
    )
      return services.note(sid, { unstarted_epoch: undefined });
    if (owner !== status.node)
      return this.failover.waitsForFormerNode(sid, status, owner)
        ? undefined
        : this.adopt(sid, status, config, owner);
    if (this.failover.handleOfflineNode(sid, status) || this.failover.freeze(sid, status)) return;
    switch (status.state) {
      case 'request_start':
        return this.requestStart(sid, status, config);
      case 'started':
        return this.started(sid, status, config);
      case 'request_stop':
        return this.requestStop(sid, status, config);
      case 'stopped':
        return this.stopped(sid, status, config);
      case 'migrate':
      case 'relocate':
      case 'request_start_balance':
        return this.move(sid, status, config);
      case 'fence':
        return this.failover.fence(sid, status, config);
      case 'freeze':
        return this.failover.thaw(sid, status, config);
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
    this.orders.log('info', `service '${sid}' belongs to node '${owner}' now`);
    const state =
      status.state === 'stopped' || status.state === 'error' ? status.state : resumedState(config, {});
    const fence = this.view.nodes.isOnlineFor(sid, status.node) ? {} : this.orders.unfencedDetails(sid);
    this.orders.change(sid, state, { ...persistentDetails(status), ...fence, node: owner });
  }

  private acceptRecovery(sid: string, status: ServiceStatus): void {
    const config = this.view.configuration.services.get(sid);
    if (config?.node === undefined || config.node === status.node) return;
    if (status.state === 'freeze')
      this.orders.change(sid, 'freeze', { ...persistentDetails(status), node: config.node });
    else this.adopt(sid, status, config, config.node);
  }

  private requestStart(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const { configuration, nodes, placement, env } = this.view;
    if (config.state !== 'started')
      return this.orders.change(sid, 'request_stop', { cmd: pendingMove(status) });
    // The guest is already running. If it has to move, it is migrated live later.
    if (isRunning(env.load(), sid, status.node))
      return this.orders.change(sid, 'started', persistentDetails(status));
    const mayStay =
      nodes.available.includes(status.node) && placement.refusal(sid, status.node) === undefined;
    const mayRebalance = configuration.scheduling.rebalanceOnStart && status.cmd === undefined;
    const verdict = placement.judge(sid, status.node);
    const isWellPlaced = mayStay && (verdict === 'stay' || (verdict === 'should' && !config.failback));
    if (isWellPlaced && !mayRebalance) return this.orders.change(sid, 'started', persistentDetails(status));
    const target = this.orders.hasJustFailed(sid)
      ? undefined
      : placement.choose(sid, mayRebalance ? {} : { prefer: status.node });
    if (target !== undefined && target !== status.node) {
      const isEvacuating = !mayRebalance && nodes.isInMaintenance(status.node);
      const maintenance_node = status.maintenance_node ?? (isEvacuating ? status.node : undefined);
      return this.orders.change(sid, 'request_start_balance', {
        ...persistentDetails(status),
        target,
        maintenance_node,
      });
    }
    if (mayStay) return this.orders.change(sid, 'started', persistentDetails(status));
    if (!this.orders.evictBlocker(sid)) this.orders.wait(sid, 'no node can start it at present');
  }

  private started(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const { services, nodes, env } = this.view;
    const [command, argument = ''] = status.cmd ?? [];
    if (command === 'stop')
      return this.orders.change(sid, 'request_stop', { timeout: Number(argument), cmd: pendingMove(status) });
    if (config.state !== 'started')
      return this.orders.change(sid, 'request_stop', { cmd: pendingMove(status) });
    const result = this.orders.resultOf(sid, status);
    if (result && result.exit_code !== 0) return this.startFailed(sid, status, config);
    if (result && !status.running)
      services.note(sid, { running: 1, failed_nodes: undefined, unfenced: undefined });
    if (!result && status.running) services.note(sid, { running: undefined });
    // Let the pending start finish first, unless the node is no longer available or cannot finish it.
    const mayLeave =
      command !== undefined && (env.startObstacle?.(sid) !== undefined || env.hasStandbyMark?.(sid));
    if (!result && !mayLeave && nodes.available.includes(status.node)) return;
    // The agent of a node that is shutting down stops its own services, and other nodes then take them over.
    if (nodes.agentMode(status.node) === 'shutdown') return;
    if (command)
      return this.executeMoveCommand(
        sid,
        status,
        argument,
        command === 'migrate' ? this.orders.defaultMoveKind(sid) : 'relocate',
      );
    this.moveToBetterNode(sid, services.get(sid) ?? status, config);
  }

  /** Handles a start that failed after the agent used up its retries. */
  private startFailed(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const { placement } = this.view;
    const failed = [...(status.failed_nodes ?? []), status.node];
    if (failed.length > config.maxRelocate) {
      this.orders.log(
        'error',
        `recovery policy for service ${sid} failed, entering error state. Failed nodes: ${failed.join(', ')}`,
      );
      return this.orders.change(sid, 'error', { failed_nodes: failed });
    }
    const target = placement.choose(sid, { failed });
    if (target === undefined) {
      const nodes = [...new Set(failed)].join(', ');
      this.orders.log(
        'warning',
        `service ${sid} has failed to start on ${nodes}; trying again on node '${status.node}'`,
      );
      return this.orders.change(sid, 'started', { ...persistentDetails(status), failed_nodes: failed });
    }
    this.orders.log(
      'warning',
      `starting service ${sid} on node '${status.node}' failed, relocating service.`,
    );
    this.orders.change(sid, 'relocate', { ...persistentDetails(status), target, failed_nodes: failed });
    this.orders.sendGroupAfter(sid, target);
  }

  /** Moves a running service if there is a better node for it. */
  private moveToBetterNode(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const { services, nodes, placement } = this.view;
    const { node, maintenance_node: home } = status;
    // A guest that still runs on a node with a failed disk might not survive a migration.
    if (this.orders.hasJustFailed(sid) || nodes.hasResigned(node)) return;
    if (home !== undefined && nodes.available.includes(home)) {
      if (home === node) services.note(sid, { maintenance_node: undefined });
      else if (placement.refusal(sid, home) === undefined)
        return this.orders.order(sid, home, this.orders.defaultMoveKind(sid), {
          maintenance_node: undefined,
        });
    }
    const verdict = placement.judge(sid, node);
    if (verdict === 'stay' || (verdict === 'should' && !config.failback)) return;
    const target = placement.choose(sid, { without: [node] });
    if (target === undefined)
      return this.orders.wait(sid, `it should leave node '${node}', but no other node can run it`);
    const isEvacuating = nodes.isInMaintenance(node);
    this.orders.order(sid, target, this.orders.defaultMoveKind(sid), {
      maintenance_node: isEvacuating ? (home ?? node) : undefined,
    });
  }

  private requestStop(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    // A forced stop overrides a shutdown that is taking too long.
    if (status.cmd?.[0] === 'stop')
      return this.orders.change(sid, 'request_stop', {
        timeout: Number(status.cmd[1]),
        cmd: pendingMove(status),
      });
    const result = this.orders.resultOf(sid, status);
    if (!result) return;
    if (result.exit_code === 0)
      return this.orders.change(sid, 'stopped', { cmd: status.cmd, unfenced: undefined });
    if (result.exit_code === fencePendingCode) return this.waitForFence(sid, status, config);
    this.orders.log('error', `service '${sid}' cannot be stopped`);
    this.view.memory.failedMoves.set(sid, this.view.env.now());
    this.orders.change(sid, 'error', { running: 1 });
  }

  /** The guest does not run here, so it may start or move. A start fences its disks too, and so does the next node. */
  private waitForFence(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    if (config.state === 'started')
      return this.orders.change(sid, 'request_start', persistentDetails(status));
    const move = pendingMove(status);
    if (move) return this.executeMoveCommand(sid, status, move[1], 'relocate');
    this.orders.wait(sid, 'its former node could not be locked out of its disks yet');
  }

  /**
   * A service leaves the error state only when the user disables it. If it is still running, it keeps its
   * node until it has stopped.
   */
  private leaveError(sid: string, { running }: ServiceStatus, { state }: ServiceConfig): void {
    if (state !== 'disabled' || (running && this.orders.hasJustFailed(sid))) return;
    this.orders.change(sid, running ? 'request_stop' : 'stopped');
  }

  private stopped(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const isOnline = this.view.nodes.isOnlineFor(sid, status.node);
    // The node of a guest whose stop was never confirmed has returned.
    if (status.running && isOnline) return this.orders.change(sid, 'request_stop', persistentDetails(status));
    if (status.unfenced && isOnline && config.state !== 'started')
      return this.orders.change(sid, 'request_stop', { cmd: pendingMove(status) });
    const move = pendingMove(status);
    if (move && isOnline) return this.executeMoveCommand(sid, status, move[1], 'relocate');
    if (status.cmd?.[0] === 'stop') this.view.services.note(sid, { cmd: move });
    if (config.state === 'started') this.orders.change(sid, 'request_start', persistentDetails(status));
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
    if (target !== status.node && isPossible) return this.orders.order(sid, target, kind);
    this.orders.log('info', `service '${sid}' stays on node '${status.node}'`);
    this.view.services.note(sid, { cmd: undefined });
  }

  private move(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    const result = this.orders.resultOf(sid, status);
    // On success, the new owner appears in the config and `step` handles it.
    if (!result || result.exit_code === 0) return;
    this.orders.log('error', `service '${sid}' could not be moved to node '${status.target}'`);
    this.view.memory.failedMoves.set(sid, this.view.env.now());
    // While HA is being disarmed, no further step follows that would stop the guest again.
    if (config.state !== 'started') return this.orders.change(sid, 'request_stop', { cmd: status.cmd });
    const state = status.state === 'request_start_balance' ? 'request_start' : 'started';
    this.orders.change(sid, state, { ...persistentDetails(status), failed_target: status.target });
  }

  private completeMove(sid: string, status: ServiceStatus, config: ServiceConfig): void {
    this.orders.change(sid, targetState(config), {
      ...persistentDetails(status),
      node: status.target ?? status.node,
      arrival_epoch: this.view.env.epoch(sid),
    });
  }
}
