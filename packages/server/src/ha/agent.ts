/**
 * The HA agent executes the manager's orders for the services on this node and reports the results. The agent
 * starts guests only while the node is protected, meaning that the guard process watches the node's
 * heartbeats. If heartbeats fail, the guard stops the guests without involving the agent.
 */
import { vmidOf } from './configuration.ts';
import type { AgentEnv, Outcome, Work } from './env.ts';
import {
  type AgentMode,
  type AgentResult,
  type AgentState,
  type AgentStatus,
  fencePendingCode,
  type ServiceStatus,
} from './status.ts';

/** Exit codes of results, as defined by the Proxmox VE status format. */
const exit = { done: 0, failed: 1, tryElsewhere: 2 } as const;

export interface AgentOptions {
  /** Maximum number of concurrent operations of each kind. A recovery thus never waits for migrations. */
  readonly maxWorkers: number;
  /** Time in seconds without active services after which the node releases its protection. */
  readonly idleTime: number;
  /** Delay in seconds before a failed start is retried. */
  readonly restartDelay: number;
  /** Timeout in seconds for the target node of a migration to become protected. */
  readonly targetTime: number;
  /** Time in seconds for a start to create the guest's process, before another node is tried. */
  readonly startTime: number;
}

export const defaultAgentOptions: AgentOptions = {
  maxWorkers: 4,
  idleTime: 600,
  restartDelay: 5,
  targetTime: 60,
  startTime: 60,
};

/** Time limit of a start for which no other node is left to try. A slow start is then better than none. */
const lastStartSeconds = 1800;

/** Delay before a failed storage fence is repeated. */
const fenceRetrySeconds = 30;

/** Interval at which an unchanged status is rewritten to show that the agent is alive. */
const statusIntervalSeconds = 10;

/** The agent's progress on one order from the manager. */
interface Order {
  readonly uid: string;
  /** ID of the running operation, which may have been started for an earlier order. */
  work?: string;
  kind?: Work['kind'];
  isFence?: boolean | undefined;
  /** Timeout that the running stop operation was started with. */
  timeout?: number | undefined;
  /** Number of failed starts since the service last ran. */
  failures: number;
  /** True if the quorum was lost during the last operation, whose failure then says nothing about the guest. */
  lostQuorum?: boolean;
  /** Earliest time for the next attempt, in terms of `env.now()`. */
  notBefore: number;
  readonly since: number;
  /** Time at which the running start of this order counts as failed, in terms of `env.now()`. */
  deadline?: number | undefined;
  /** Reason for waiting that was last logged. */
  waitsFor?: string | undefined;
}

export class Agent {
  private state: AgentState = 'wait_for_agent_lock';
  private readonly orders = new Map<string, Order>();
  private readonly results = new Map<string, AgentResult>();
  private written: AgentStatus | undefined;
  private workCounter = 0;
  private lastBusy: number;

  constructor(
    private readonly env: AgentEnv,
    private readonly options: AgentOptions = defaultAgentOptions,
  ) {
    this.lastBusy = env.now() - options.idleTime;
  }

  /** Returns whether HA no longer needs the node, so that its shutdown can continue. */
  isDone(): boolean {
    return this.env.ending() !== undefined && this.state !== 'active' && this.written?.mode === this.mode();
  }

  async round(): Promise<void> {
    // Do no work in a cluster that does not use HA.
    if (!this.env.managerStatus()) return;
    const services = this.services();
    await this.protect(services);
    const mode = this.mode();
    for (const [sid, status] of services) this.serve(sid, status, mode);
    this.forget(services);
    await this.report();
  }

  /** Returns the services on this node, sorted by VMID. */
  private services(): (readonly [string, ServiceStatus])[] {
    const all = Object.entries(this.env.managerStatus()?.value.service_status ?? {});
    return all.filter(([, { node }]) => node === this.env.node).sort(([a], [b]) => vmidOf(a) - vmidOf(b));
  }

  private mode(): AgentMode {
    const ending = this.env.ending();
    const status = this.env.managerStatus()?.value;
    if (ending === undefined)
      return status?.node_request?.[this.env.node]?.maintenance ? 'maintenance' : 'active';
    if (ending === 'failover') return 'shutdown';
    const policy = this.env.configuration().shutdownPolicy;
    if (ending === 'daemon' || ending === 'cluster' || policy === 'freeze') return 'restart';
    if (policy === 'migrate') return 'maintenance';
    return policy === 'conditional' && ending === 'reboot' ? 'restart' : 'shutdown';
  }

  /**
   * Keeps the node under the guard's protection while any service needs it, and releases the protection
   * otherwise.
   */
  private async protect(services: readonly (readonly [string, ServiceStatus])[]): Promise<void> {
    const { env, options } = this;
    if (this.canReleaseProtection(services)) {
      const keepGuestsRunning = services.some(([sid]) => env.isRunning(sid)) || this.isDisarmed();
      // The state tells the manager whether the guard can still kill guests, so it stays until the guard ends.
      if (!(await env.releaseProtection(keepGuestsRunning))) return;
      return this.setState(this.mode() === 'maintenance' ? 'maintenance' : 'wait_for_agent_lock');
    }
    if (this.hasIncomingService() || services.some(([sid, status]) => this.isBusy(sid, status)))
      this.lastBusy = env.now();
    const isIdle = env.now() - this.lastBusy >= options.idleTime;
    if (isIdle && this.state !== 'active') return;
    if (isIdle) {
      await env.releaseProtection(false);
      return this.setState('wait_for_agent_lock');
    }
    if (await env.holdProtection()) this.setState('active');
    else if (this.state === 'active') this.setState('lost_agent_lock');
  }

  /**
   * Returns whether the node can release the guard's protection. That is the case once the manager has frozen
   * or moved all services, or HA is disarmed.
   */
  private canReleaseProtection(services: readonly (readonly [string, ServiceStatus])[]): boolean {
    const isAtRest = ({ state }: ServiceStatus) => state === 'freeze' || state === 'error';
    const isFrozen = services.every(([, status]) => isAtRest(status));
    const manager = this.env.managerStatus()?.value;
    // Wait for the services of the other nodes too. This node's guard may be needed to fence one of those nodes.
    if (manager?.disarm)
      return this.env.ending() ? isFrozen : Object.values(manager.service_status).every(isAtRest);
    const mode = this.mode();
    if (mode === 'active') return false;
    // The manager does not freeze the services of a node that has resigned, and the agent could not start them.
    if (this.env.ending() && this.env.resignationOf?.(this.env.node))
      return !services.some(([sid]) => this.env.isRunning(sid));
    // The guard stays until the guests have stopped, so that the others can recover them if the node never returns.
    if (this.env.ending() === 'cluster')
      return isFrozen && !services.some(([sid]) => this.env.isRunning(sid));
    if (mode === 'restart') return isFrozen;
    // A storage fence that is still due falls to the node that takes the service over.
    const mayLeave = ({ state, unfenced }: ServiceStatus) =>
      mode === 'shutdown' || (this.env.ending() !== undefined && state === 'request_stop' && unfenced);
    return services.every(
      ([sid, status]) => !this.isBusy(sid, status) || (mayLeave(status) && !this.env.isRunning(sid)),
    );
  }

  /** Returns whether a service is being moved to this node. */
  private hasIncomingService(): boolean {
    const all = Object.values(this.env.managerStatus()?.value.service_status ?? {});
    return all.some(({ target }) => target === this.env.node);
  }

  private isDisarmed(): boolean {
    return this.env.managerStatus()?.value.disarm !== undefined;
  }

  /** Returns whether the service needs its node to be protected. */
  private isBusy(sid: string, { state }: ServiceStatus): boolean {
    return (state !== 'stopped' && state !== 'error' && state !== 'freeze') || this.env.isRunning(sid);
  }

  private serve(sid: string, status: ServiceStatus, mode: AgentMode): void {
    const order = this.orderOf(sid, status);
    if (!this.env.hasQuorum()) {
      order.lostQuorum = true;
      order.deadline &&= Math.max(order.deadline, this.env.now() + this.options.startTime);
    }
    const outcome = this.finished(order);
    if (order.deadline !== undefined && this.env.now() >= order.deadline && !this.env.isRunning(sid)) {
      this.env.log('error', `the start of service ${sid} has exceeded its time limit`);
      order.deadline = undefined;
      return this.finish(sid, status, exit.tryElsewhere);
    }
    if (outcome !== 'running') order.deadline = undefined;
    if (outcome === 'running' && status.state !== 'request_stop') return;
    // The operation may belong to the previous order. A start that has ended is no completed move.
    const outcomeOf = (kind: Work['kind']) => (order.kind === kind ? outcome : undefined);
    if (mode === 'shutdown') return this.stop(sid, status, order, outcomeOf('stop'));
    switch (status.state) {
      case 'started':
        return this.start(sid, status, order, outcomeOf('start'));
      case 'request_stop':
      case 'stopped':
        return this.stop(sid, status, order, outcomeOf('stop'));
      case 'migrate':
      case 'relocate':
      case 'request_start_balance':
        return this.move(sid, status, order, outcomeOf('migrate'));
      default:
    }
  }

  private start(sid: string, status: ServiceStatus, order: Order, outcome: Outcome | undefined): void {
    const { env } = this;
    if (env.isRunning(sid)) {
      order.failures = 0;
      // A guest may already be running when it is added to HA. Report it as started only once the guard
      // covers it, because other nodes cannot take over an unguarded guest.
      if (env.isGuarded(sid)) this.finish(sid, status, exit.done);
      return;
    }
    // The guest has stopped on its own, so it must no longer be shown as started.
    if (this.results.get(status.uid)?.exit_code === exit.done) this.results.delete(status.uid);
    if (outcome === 'failed') {
      const { maxRestart = 1 } = env.configuration().services.get(sid) ?? {};
      if (!order.lostQuorum) order.failures++;
      order.notBefore = env.now() + this.options.restartDelay;
      if (order.failures > maxRestart) {
        env.log('error', `unable to start service ${sid} on local node after ${order.failures - 1} retries`);
        return this.finish(sid, status, exit.tryElsewhere);
      }
    }
    const hasGivenUp = this.results.get(status.uid)?.exit_code === exit.tryElsewhere;
    // Maintenance mode does not prevent a start. The manager leaves a service here only if it cannot move.
    const mayStart = this.state === 'active' && env.ending() === undefined && env.isGuarded(sid);
    if (!mayStart || hasGivenUp || env.now() < order.notBefore) return;
    if (env.hasStandbyMark?.(sid))
      return this.wait(order, `starting service ${sid}: waits until its standby lock is removed`);
    // After a failover, most services wait here for many rounds, and the checks below are too slow to repeat for all.
    if (!this.hasFreeWorker(order, 'start')) return;
    // After a power failure, a storage server may boot later than the node. That must not use up the retries.
    const obstacle = env.hasQuorum()
      ? (env.startHold?.(sid) ?? env.startObstacle?.(sid))
      : 'the cluster has no quorum';
    if (obstacle) return this.wait(order, `starting service ${sid}: waits, because ${obstacle}`);
    const { maxRelocate = 1 } = env.configuration().services.get(sid) ?? {};
    const isLastNode = (status.failed_nodes?.length ?? 0) >= maxRelocate;
    const timeout = isLastNode ? lastStartSeconds : this.options.startTime;
    this.begin(order, { kind: 'start', ...this.commonWorkFields(sid), timeout }, `starting service ${sid}`);
  }

  private stop(sid: string, status: ServiceStatus, order: Order, outcome: Outcome | undefined): void {
    const { env } = this;
    // A guest whose config has been moved away is stopped by runtime/stray-guests.ts. Its start may still be running.
    const { node: owner = env.node } = env.configuration().services.get(sid) ?? {};
    if (owner !== env.node && (env.isRunning(sid) || order.work !== undefined)) return;
    if (!env.isRunning(sid)) {
      if (status.state !== 'request_stop') return;
      // Only the owner can fence the disks. The manager passes `unfenced` on to it.
      return owner === env.node
        ? this.confirmStop(sid, status, order, outcome)
        : this.finish(sid, status, exit.done);
    }
    const isOrdered = status.state === 'request_stop';
    if (outcome === 'failed' && isOrdered) return this.finish(sid, status, exit.failed);
    if (outcome === 'failed') order.notBefore = env.now() + this.options.restartDelay;
    const { timeout } = status;
    const hasNewTimeout = order.kind === 'stop' && timeout !== undefined && timeout !== order.timeout;
    if (order.work !== undefined && !hasNewTimeout) return;
    if ((isOrdered && this.results.has(status.uid)) || env.now() < order.notBefore) return;
    const work = {
      kind: 'stop',
      ...this.commonWorkFields(sid),
      ...(timeout === undefined ? {} : { timeout }),
    } as const;
    this.begin(order, work, `stopping service ${sid}`);
  }

  /**
   * A guest that was taken over is stopped only once its old instance cannot write any more. No HA start does that for
   * a guest that stays stopped, and the user may roll it back, remove it or start it without HA.
   */
  private confirmStop(sid: string, status: ServiceStatus, order: Order, outcome: Outcome | undefined): void {
    const { env } = this;
    // `unstarted_epoch` alone is not enough, because the first attempt removes it.
    const isTakenOver = status.unfenced || status.unstarted_epoch !== undefined || order.isFence;
    if (!isTakenOver || !env.reliesOnStorageFence?.(sid) || (order.isFence && outcome === 'done'))
      return this.finish(sid, status, exit.done);
    if (order.work !== undefined || this.results.get(status.uid)?.exit_code === exit.done) return;
    if (order.isFence && outcome === 'failed') {
      order.notBefore = env.now() + fenceRetrySeconds;
      this.finish(sid, status, fencePendingCode);
    }
    if (this.state !== 'active' || env.ending() !== undefined || env.now() < order.notBefore) return;
    const work = { kind: 'stop', ...this.commonWorkFields(sid), isFence: true } as const;
    this.begin(order, work, `fencing the disks of service ${sid}`);
  }

  private move(sid: string, status: ServiceStatus, order: Order, outcome: Outcome | undefined): void {
    const { env } = this;
    const { target = '' } = status;
    const isOnTarget = env.configuration().services.get(sid)?.node === target;
    if (isOnTarget || outcome === 'done') return this.finish(sid, status, exit.done);
    if (outcome === 'failed' || outcome === 'stale') return this.finish(sid, status, exit.failed);
    if (this.results.has(status.uid)) return;
    // The manager issued this order assuming that the guest is stopped.
    if (status.state === 'request_start_balance' && env.isRunning(sid))
      return this.finish(sid, status, exit.failed);
    // A running guest may only migrate to a protected node, so wait for the target. The target's agent also
    // sees this order and puts its node under protection.
    if (status.state === 'migrate' && env.agentStatus(target)?.state !== 'active') {
      if (env.now() - order.since >= this.options.targetTime) this.finish(sid, status, exit.failed);
      return;
    }
    const work = {
      kind: 'migrate',
      ...this.commonWorkFields(sid),
      target,
      online: status.state === 'migrate',
    } as const;
    this.begin(
      order,
      work,
      `service ${sid} - start ${status.state === 'migrate' ? 'migrate' : 'relocate'} to node '${target}'`,
    );
  }

  private commonWorkFields(sid: string): Pick<Work, 'id' | 'sid' | 'epoch'> {
    return {
      id: `${this.env.node}.${this.env.now()}.${this.workCounter++}`,
      sid,
      epoch: this.env.epoch(sid),
    };
  }

  private hasFreeWorker(order: Order, kind: Work['kind']): boolean {
    const running = [...this.orders.values()].filter(
      (other) => other.work !== undefined && other.kind === kind && other !== order,
    );
    return running.length < this.options.maxWorkers;
  }

  private begin(order: Order, work: Work, text: string): void {
    if (!this.hasFreeWorker(order, work.kind)) return;
    if (this.env.isLocked(work.sid)) return this.wait(order, `${text}: waits until the guest is unlocked`);
    order.waitsFor = undefined;
    this.env.log('info', text);
    order.lostQuorum = false;
    order.work = work.id;
    order.kind = work.kind;
    order.isFence = work.kind === 'stop' && work.isFence;
    order.timeout = work.kind === 'stop' ? work.timeout : undefined;
    order.deadline = work.kind === 'start' ? this.env.now() + work.timeout : undefined;
    this.env.begin(work);
  }

  private wait(order: Order, text: string): void {
    if (order.waitsFor !== text) this.env.log('info', text);
    order.waitsFor = text;
  }

  private finish(sid: string, { uid, state }: ServiceStatus, code: number): void {
    const before = this.results.get(uid);
    if (before?.exit_code === code) return;
    this.results.set(uid, { sid, state, exit_code: code });
    // A start or fence that failed on this node has already been logged.
    if (code !== exit.tryElsewhere && code !== fencePendingCode)
      this.env.log(code === exit.done ? 'info' : 'error', resultMessage(sid, state, code));
  }

  /**
   * Returns the agent's progress on the current order. A new order replaces the previous order. If an
   * operation is still running for the previous order, the new order waits for it to finish.
   */
  private orderOf(sid: string, { uid }: ServiceStatus): Order {
    const before = this.orders.get(sid);
    if (before?.uid === uid) return before;
    const isWorking = before?.work !== undefined && this.env.outcome(before.work) === 'running';
    const order: Order = {
      ...(isWorking ? before : {}),
      uid,
      failures: 0,
      notBefore: 0,
      deadline: undefined,
      since: this.env.now(),
    };
    this.orders.set(sid, order);
    return order;
  }

  /** Returns the outcome of an order's operation, or 'running' if it has not finished. */
  private finished(order: Order): Outcome | undefined {
    if (order.work === undefined) return undefined;
    const outcome = this.env.outcome(order.work);
    if (outcome !== 'running') delete order.work;
    return outcome;
  }

  private forget(services: readonly (readonly [string, ServiceStatus])[]): void {
    const sids = new Set(services.map(([sid]) => sid));
    for (const [sid, { work }] of this.orders)
      if (!sids.has(sid) && (work === undefined || this.env.outcome(work) !== 'running'))
        this.orders.delete(sid);
    const uids = new Set(services.map(([, { uid }]) => uid));
    for (const uid of this.results.keys()) if (!uids.has(uid)) this.results.delete(uid);
  }

  private async report(): Promise<void> {
    const { env, written } = this;
    const status: AgentStatus = {
      state: this.state,
      mode: this.mode(),
      timestamp: env.date(),
      results: Object.fromEntries(this.results),
      ...(env.readiness ? { readiness: env.readiness() } : {}),
      ...(env.ending() === 'cluster' ? { cluster_shutdown: 1 } : {}),
    };
    // The clock may have been set back. Other nodes take a silent agent for dead.
    const isOld = !written || Math.abs(status.timestamp - written.timestamp) >= statusIntervalSeconds;
    const textOfStatus = (value: AgentStatus) => JSON.stringify({ ...value, timestamp: 0 });
    if (!isOld && textOfStatus(status) === textOfStatus(written)) return;
    if (await env.writeAgentStatus(status)) this.written = status;
  }

  private setState(state: AgentState): void {
    if (state === this.state) return;
    this.env.log('info', `status change ${this.state} => ${state}`);
    this.state = state;
  }
}

/**
 * Returns the log message for a result. The wording matches Proxmox VE, because administrators search the
 * logs for it.
 */
function resultMessage(sid: string, state: ServiceStatus['state'], code: number): string {
  if (code !== exit.done)
    return state === 'request_stop'
      ? `unable to stop service ${sid} (still running)`
      : `service ${sid} not moved (migration error)`;
  if (state === 'started') return `service status ${sid} started`;
  return state === 'request_stop' ? `service status ${sid} stopped` : `service ${sid} - has moved`;
}
