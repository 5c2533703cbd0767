/** The state of the nodes during one manager round. */
import type { ResignationCause } from '../../cluster/fencing/keys.ts';
import type { ManagerEnv } from '../env.ts';
import type { AgentMode, ManagerStatus, NodeState } from '../status.ts';
import type { ManagerMemory, ManagerOptions } from './manager-state.ts';
import type { ServiceTable } from './service-table.ts';

export class NodeTable {
  /** All nodes of the cluster. */
  readonly members: readonly string[];
  /** Nodes whose heartbeats are being received. */
  readonly online: readonly string[];
  private readonly withoutAgent: readonly string[];
  private readonly before: Readonly<Record<string, NodeState>>;
  private readonly maintenance: Set<string>;

  constructor(
    private readonly env: ManagerEnv,
    before: ManagerStatus | undefined,
    private readonly memory: ManagerMemory,
    private readonly options: ManagerOptions,
  ) {
    const liveness = env.nodes();
    this.members = liveness.map(({ name }) => name);
    this.online = liveness.filter(({ online }) => online).map(({ name }) => name);
    this.withoutAgent = liveness.filter(({ isAgentDown }) => isAgentDown).map(({ name }) => name);
    this.before = before?.node_status ?? {};
    // The request of a removed node must not apply to the next node that joins under its name.
    const requests = Object.entries(before?.node_request ?? {}).filter(([name]) =>
      this.members.includes(name),
    );
    this.maintenance = new Set(
      requests.filter(([, request]) => request.maintenance === 1).map(([name]) => name),
    );
    for (const name of this.online) {
      memory.offlineSince.delete(name);
      memory.unannouncedSince.delete(name);
    }
    const offline = [...this.members, ...Object.keys(this.before)].filter(
      (name) => !this.online.includes(name),
    );
    for (const name of offline) if (!memory.offlineSince.has(name)) memory.offlineSince.set(name, env.now());
  }

  isOnline(node: string): boolean {
    return this.online.includes(node);
  }

  /** Returns whether the node has been silent long enough that its services must be recovered elsewhere. */
  isLost(node: string, delay = this.options.fenceDelay): boolean {
    const since = this.memory.offlineSince.get(node);
    return since !== undefined && this.env.now() - since >= delay;
  }

  hasResigned(node: string): boolean {
    return this.env.resignationOf?.(node) !== undefined;
  }

  /** Returns whether a node that has resigned has released the service, which makes the node lost and fenced for it. */
  hasReleased(sid: string, node: string): boolean {
    return this.env.isReleased?.(sid, node) ?? false;
  }

  /** Returns whether the node runs the service or could start it. */
  isOnlineFor(sid: string, node: string): boolean {
    return this.isOnline(node) && !this.hasReleased(sid, node);
  }

  isLostFor(sid: string, node: string): boolean {
    return this.isLost(node) || this.hasReleased(sid, node);
  }

  isFencedFor(sid: string, node: string): boolean {
    return this.env.isFenced(node) || this.hasReleased(sid, node);
  }

  /** Returns the resignations by node. A node that is offline keeps its entry, so that it is not reported twice. */
  resignations(before: ManagerStatus['resigned'] = {}): Record<string, ResignationCause> {
    return Object.fromEntries(
      this.members.flatMap((node) => {
        const cause = this.isOnline(node) ? this.env.resignationOf?.(node) : before[node];
        return cause ? [[node, cause]] : [];
      }),
    );
  }

  isAgentDown(node: string): boolean {
    return this.withoutAgent.includes(node);
  }

  agentMode(node: string): AgentMode {
    return this.env.agentStatus(node)?.mode ?? 'active';
  }

  isInMaintenance(node: string): boolean {
    return this.maintenance.has(node) || this.agentMode(node) === 'maintenance';
  }

  /** Nodes that may receive services. Recomputed on each access, because commands can change it. */
  get available(): readonly string[] {
    return this.online.filter(
      (node) => !this.isInMaintenance(node) && this.agentMode(node) === 'active' && !this.hasResigned(node),
    );
  }

  request(node: string, maintenance: boolean): void {
    if (!this.members.includes(node))
      return this.env.log(
        'warning',
        `cannot change the maintenance mode of node '${node}': it does not exist`,
      );
    if (maintenance) this.maintenance.add(node);
    else this.maintenance.delete(node);
  }

  requests(): Pick<ManagerStatus, 'node_request'> {
    if (this.maintenance.size === 0) return {};
    return {
      node_request: Object.fromEntries(
        [...this.maintenance].sort().map((name) => [name, { maintenance: 1 as const }]),
      ),
    };
  }

  toRecord(services: ServiceTable): Record<string, NodeState> {
    const fenced = new Set(services.all.filter(({ state }) => state === 'fence').map(({ node }) => node));
    const inUse = new Set(services.all.map(({ node }) => node));
    const gone = Object.keys(this.before).filter((name) => !this.members.includes(name) && inUse.has(name));
    const states = [...this.members, ...gone]
      .sort()
      .map((name) => [name, this.stateOf(name, fenced)] as const);
    for (const [name, state] of states) {
      const old = this.before[name] ?? 'unknown';
      if (old !== state) this.env.log('info', `node '${name}': state changed from '${old}' => '${state}'`);
    }
    return Object.fromEntries(states);
  }

  private stateOf(name: string, fenced: ReadonlySet<string>): NodeState {
    if (this.isOnline(name)) return this.isInMaintenance(name) ? 'maintenance' : 'online';
    if (fenced.has(name)) return 'fence';
    return this.members.includes(name) ? 'unknown' : 'gone';
  }
}
