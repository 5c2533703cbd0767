/** Runs one round of the manager, which reads the cluster state and computes the next status. */

import type { Configuration } from '../configuration.ts';
import type { ManagerEnv, NodeFailure, Revised } from '../env.ts';
import { type EffectiveRules, effectiveRules } from '../placement/effective-rules.ts';
import { isRunning } from '../placement/load.ts';
import { Placement } from '../placement/placement.ts';
import { Rebalancer } from '../placement/rebalance.ts';
import { Usage } from '../placement/usage.ts';
import type { Disarm, ManagerStatus, ServiceStatus } from '../status.ts';
import { type CrmCommand, parseCrmCommand } from './crm-commands.ts';
import { FailoverSteps } from './failover-steps.ts';
import type { ManagerMemory, ManagerOptions } from './manager-state.ts';
import { NodeTable } from './node-table.ts';
import type { OutageGrace } from './outage-grace.ts';
import type { RoundView } from './round-view.ts';
import { ServiceSteps } from './service-steps.ts';
import { ServiceTable } from './service-table.ts';
import { moveStalledStarts } from './stalled-starts.ts';

export interface RoundResult {
  readonly status: ManagerStatus;
  readonly handledCommands: number;
  readonly failures: readonly NodeFailure[];
}

/** Upper bound on the state transitions of a service in one round. It is never reached in practice. */
const maxSteps = 6;

export class ManagerRound {
  private readonly view: RoundView;
  private readonly failover: FailoverSteps;
  private readonly steps: ServiceSteps;
  private disarm: Disarm | undefined;
  /** Nodes to which the services that a disarm has removed return after maintenance. */
  private readonly maintenanceNodes: Record<string, string>;

  constructor(
    private readonly env: ManagerEnv,
    private readonly before: Revised<ManagerStatus> | undefined,
    memory: ManagerMemory,
    options: ManagerOptions,
    grace: OutageGrace,
  ) {
    const configuration = env.configuration();
    const load = env.load();
    const usage = new Usage(configuration.scheduling.mode, load);
    const services = new ServiceTable(env, before, usage);
    const nodes = new NodeTable(env, before?.value, memory, options);
    const rules = rulesOf(configuration, nodes.members);
    const placement = new Placement({
      available: () => nodes.available,
      rules,
      seats: services.seats,
      usage,
      blockingReason: (sid, node) => env.blockingReason(sid, node),
    });
    this.view = { env, configuration, rules, services, nodes, placement, usage, memory, options, grace };
    this.failover = new FailoverSteps(this.view);
    this.steps = new ServiceSteps(this.view, this.failover);
    this.disarm = before?.value.disarm;
    this.maintenanceNodes = { ...this.disarm?.maintenance_nodes };
  }

  async run(): Promise<RoundResult> {
    const { services, nodes } = this.view;
    const lines = this.env.commands();
    const commands = lines.flatMap((line) => this.read(line) ?? []);
    for (const command of commands) this.applyCommand(command);
    this.forgetRemovedMaintenanceNodes();
    if (this.disarm) this.proceedDisarming(this.disarm);
    else this.syncWithConfiguration();
    for (const command of commands) if ('sid' in command) this.steps.command(command);
    if (!this.disarm) await moveStalledStarts(this.view);
    for (let step = 0; step < maxSteps && this.steps.advance(this.disarm !== undefined); step++);
    await this.failover.recover(this.disarm !== undefined);
    if (!this.disarm) new Rebalancer(this.view).run();
    const { waiting } = this.failover;
    const resigned = nodes.resignations(this.before?.value.resigned);
    return {
      status: {
        master_node: this.env.node,
        timestamp: this.env.date(),
        node_status: nodes.toRecord(services),
        service_status: services.toRecord(),
        ...nodes.requests(),
        ...this.view.grace.toStatus(),
        ...(waiting.size > 0 ? { waiting_until: Object.fromEntries(waiting) } : {}),
        ...(Object.keys(resigned).length > 0 ? { resigned } : {}),
        ...(this.disarm ? { disarm: this.withMaintenanceNodes(this.disarm) } : {}),
      },
      handledCommands: lines.length,
      failures: this.failures(resigned),
    };
  }

  /** A service does not return to a node that has been removed from the cluster. */
  private forgetRemovedMaintenanceNodes(): void {
    const { services, nodes } = this.view;
    for (const [sid, { maintenance_node }] of services.entries())
      if (maintenance_node !== undefined && !nodes.members.includes(maintenance_node))
        services.note(sid, { maintenance_node: undefined });
    for (const [sid, node] of Object.entries(this.maintenanceNodes))
      if (!nodes.members.includes(node)) delete this.maintenanceNodes[sid];
  }

  private withMaintenanceNodes({ mode, state }: Disarm): Disarm {
    const isEmpty = Object.keys(this.maintenanceNodes).length === 0;
    return { mode, state, ...(isEmpty ? {} : { maintenance_nodes: this.maintenanceNodes }) };
  }

  /** Returns the nodes whose services were confirmed as fenced in this round, and those that have just resigned. */
  private failures(resigned: NonNullable<ManagerStatus['resigned']>): NodeFailure[] {
    const { fenced } = this.failover;
    const news = Object.keys(resigned).filter(
      (node) => resigned[node] !== this.before?.value.resigned?.[node],
    );
    return [...new Set([...fenced.values(), ...news])].map((node) => {
      const own = [...fenced].filter(([, from]) => from === node);
      const placeOf = (sid: string) => {
        const now = this.view.services.get(sid)?.node;
        return now === node ? undefined : now;
      };
      const services = new Map(own.map(([sid]) => [sid, placeOf(sid)]));
      return { node, services, resignation: this.env.resignationOf?.(node) };
    });
  }

  private read(line: string): CrmCommand | undefined {
    const command = parseCrmCommand(line);
    if (command) this.env.log('info', `got crm command: ${line}`);
    else this.env.log('warning', `ignoring command '${line}': it is not known`);
    return command;
  }

  /**
   * Applies a command for a node or for HA as a whole. Service commands are applied later, after new services
   * have been added.
   */
  private applyCommand(command: CrmCommand): void {
    if (command.kind === 'maintenance') this.view.nodes.request(command.node, command.on);
    if (command.kind === 'disarm') this.disarm = { mode: command.mode, state: 'disarming' };
    if (command.kind === 'arm') this.disarm = undefined;
    if (command.kind === 'recover-now') this.view.grace.end();
  }

  /** Adds newly configured services and removes those that HA no longer manages. */
  private syncWithConfiguration(): void {
    const { configuration, services, env } = this.view;
    const load = env.load();
    // Use the same order as all later rounds.
    const ordered = [...configuration.services].sort(([a], [b]) => (a < b ? -1 : 1));
    for (const [sid, { state, node }] of ordered) {
      if (state === 'ignored' || node === undefined || services.get(sid)) continue;
      // Mark running guests as started immediately, so that the placement of other guests takes them into
      // account.
      const start = isRunning(load, sid, node) ? 'started' : 'request_start';
      services.add(sid, state === 'started' ? start : 'request_stop', node);
      services.note(sid, { maintenance_node: this.maintenanceNodes[sid] });
    }
    for (const [sid, { running }] of services.entries()) {
      const config = configuration.services.get(sid);
      if (!config) services.remove(sid, 'no config');
      else if (config.state === 'ignored') services.remove(sid, 'ignored state requested');
      // A guest whose config was moved out of /etc/pve runs on, and must not start twice if the config returns elsewhere.
      else if (config.node === undefined && !running) services.remove(sid, 'its guest does not exist');
    }
  }

  /**
   * Advances the process of disarming HA. The manager waits for ongoing operations, then freezes or removes
   * all services, and finally waits for the agents to release their protection.
   */
  private proceedDisarming({ mode, state }: Disarm): void {
    if (state === 'disarmed') return;
    const { services, nodes, options, placement } = this.view;
    // A guest that no node can take over would block the disarm until its own node returns.
    const isStranded = (sid: string, { state, node }: ServiceStatus) =>
      (state === 'fence' || state === 'recovery') &&
      (nodes.hasReleased(sid, node)
        ? placement.choose(sid, {}) === undefined
        : nodes.isLost(node, options.disarmWaitTime));
    const isPending = ([sid, status]: readonly [string, ServiceStatus]) =>
      transitionalStates.has(status.state) && !isStranded(sid, status);
    if (services.entries().some(isPending)) return;
    for (const [sid, status] of services.entries()) {
      const { maintenance_node } = status;
      if (mode === 'ignore' && maintenance_node) this.maintenanceNodes[sid] = maintenance_node;
      if (mode === 'ignore') services.remove(sid, 'HA is disarmed');
      // Thawing would restart a service in the error state.
      else if (status.state !== 'freeze' && status.state !== 'error')
        services.change(sid, 'freeze', {
          running: status.state === 'started' ? 1 : status.running,
          maintenance_node,
        });
    }
    const guarded = nodes.online.filter((node) => this.env.agentStatus(node)?.state === 'active');
    if (guarded.length > 0) return;
    this.env.log('info', 'HA is disarmed');
    this.disarm = { mode, state: 'disarmed' };
  }
}

const transitionalStates: ReadonlySet<string> = new Set([
  'fence',
  'recovery',
  'migrate',
  'relocate',
  'request_start_balance',
]);

const rulesCache = new WeakMap<Configuration, { readonly nodes: string; readonly rules: EffectiveRules }>();

/** Returns the effective rules, cached until the config or the node list changes. */
function rulesOf(configuration: Configuration, nodes: readonly string[]): EffectiveRules {
  const key = nodes.join(' ');
  const before = rulesCache.get(configuration);
  if (before?.nodes === key) return before.rules;
  const rules = effectiveRules(configuration.rules, nodes);
  rulesCache.set(configuration, { nodes: key, rules });
  return rules;
}
