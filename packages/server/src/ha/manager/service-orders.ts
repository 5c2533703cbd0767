/** Issues the manager's orders to the agents and reads their results. */
import type { AgentResult, ServiceState, ServiceStatus } from '../status.ts';
import type { RoundView } from './round-view.ts';
import type { ServiceDetails } from './service-table.ts';

export class ServiceOrders {
  constructor(private readonly view: RoundView) {}

  /**
   * Frees a node for `sid` by moving away a service that blocks it through an anti-affinity rule. If the
   * blocking service has nowhere to go either, the service that blocks it is moved first. The remaining moves
   * follow in later rounds while `sid` keeps waiting.
   */
  evictBlocker(sid: string, tried = new Set([sid])): boolean {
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
        // Otherwise the rest of its group would pull it back.
        this.sendGroupAfter(opponent, target);
        return true;
      }
    }
    return false;
  }

  order(sid: string, target: string, kind: 'migrate' | 'relocate', details: ServiceDetails = {}): void {
    this.log('info', `${kind} service '${sid}' to node '${target}'`);
    this.change(sid, kind, { target, ...details });
  }

  /** Makes the services that must stay together with `sid` follow it to `target`. */
  sendGroupAfter(sid: string, target: string): void {
    for (const other of this.view.placement.groupOf(sid))
      if (other !== sid) this.view.services.note(other, { cmd: ['migrate', target] });
  }

  /** Returns the default kind of move. Containers cannot be migrated live. */
  defaultMoveKind(sid: string): 'migrate' | 'relocate' {
    return sid.startsWith('vm:') ? 'migrate' : 'relocate';
  }

  /** Returns the status field for a service that has left a failed node, which may still have writes queued for it. */
  unfencedDetails(sid: string): ServiceDetails {
    return this.view.env.reliesOnStorageFence?.(sid) ? { unfenced: 1 } : {};
  }

  resultOf(sid: string, { node, uid }: ServiceStatus): AgentResult | undefined {
    const result = this.view.env.agentStatus(node)?.results[uid];
    return result?.sid === sid ? result : undefined;
  }

  hasJustFailed(sid: string): boolean {
    const { memory, env, options } = this.view;
    const time = memory.failedMoves.get(sid);
    return time !== undefined && env.now() - time < options.moveRetry;
  }

  change(sid: string, state: ServiceState, details: ServiceDetails = {}): void {
    this.view.memory.waiting.delete(sid);
    this.view.services.change(sid, state, details);
  }

  /** Logs why a service cannot make progress, once per reason. */
  wait(sid: string, reason: string): void {
    const { waiting } = this.view.memory;
    if (waiting.get(sid) === reason) return;
    waiting.set(sid, reason);
    this.log('warning', `service '${sid}': ${reason}`);
  }

  log(level: 'info' | 'warning' | 'error', text: string): void {
    this.view.env.log(level, text);
  }
}
