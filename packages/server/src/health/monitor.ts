/**
 * Keeps the findings of the whole cluster current. Every minute, each node runs its own checks, announces its own
 * findings and fetches the results of the others. One node, the coordinator, does the same for the cluster's checks.
 */

import { join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { isInDryRun } from '../config-store/dry-run.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { type Finding, finding, type HealthCheck } from '../host/health-check.ts';
import type { FindingEvent, HealthReader, HistoryFilter, ReportedFinding } from '../host/health-reader.ts';
import type { Logger } from '../host/log.ts';
import type { NotificationEvent } from '../notifications/match.ts';
import { KeyedQueue } from '../util/keyed-queue.ts';
import { Announcer } from './announcer.ts';
import { compareNodes, type NodeAnswer } from './compare-nodes.ts';
import { withDeviceFaults } from './device-faults.ts';
import { isHidden } from './hidden-findings.ts';
import { FindingHistory, newestFirst } from './history.ts';
import type { Ledger, OpenFinding } from './ledger.ts';
import { clusterLedger, type LedgerSource, localLedger } from './ledger-files.ts';
import { MemoryBackedFile } from './memory-backed-file.ts';
import { type ClusterHealth, type MergedFinding, mergeFindings, type NodeResult } from './merge.ts';
import { eventOf, type GuestNamer, type Message, summaryMessage } from './messages.ts';
import { activeMutes, covers, withMutes } from './mutes.ts';
import { type PeerAccess, PeerReports } from './peer-reports.ts';
import { type NodeReport, nowSeconds, type RunMode } from './results.ts';
import { CheckRunner, roundPauseMs, unfinishedId } from './runner.ts';
import { claimSummary } from './summary.ts';

export interface MonitorParts extends PeerAccess {
  readonly store: ConfigStore;
  /** Folder for the ledgers and the history. */
  readonly folder: string;
  readonly log: Logger;
  /** Called once, on first use. */
  checks(): readonly HealthCheck[];
  versions(): Promise<Record<string, string>>;
  readonly nameGuest: GuestNamer;
  notify(event: NotificationEvent): Promise<void>;
}

/** How long a node waits for its checks, and for the report of another node. `ryokan doctor` uses `quick`. */
const limitsMs: Readonly<Record<RunMode, { readonly checks: number; readonly peer: number }>> = {
  quick: { checks: 900, peer: 1400 },
  due: { checks: 10_000, peer: 15_000 },
  all: { checks: 20_000, peer: 25_000 },
};
const firstRoundMs = 15_000;
/** After a start, the other nodes, storages and guests may still be starting. The rounds announce nothing yet. */
const settleMs = 5 * 60_000;

export class HealthMonitor implements HealthReader {
  private runner: CheckRunner | undefined;
  private readonly peers: PeerReports;
  private readonly events: FindingHistory;
  private readonly ledgers: Readonly<Record<'node' | 'cluster', LedgerSource>>;
  private readonly announcers: Readonly<Record<'node' | 'cluster', Announcer>>;
  private readonly announcements = new KeyedQueue();
  private latest: ClusterHealth | undefined;
  private firstCollection: Promise<unknown> | undefined;
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;

  constructor(private readonly parts: MonitorParts) {
    const { store, folder } = parts;
    this.peers = new PeerReports(
      parts,
      () => this.latest?.results.filter(({ node }) => node === parts.node) ?? [],
    );
    this.events = new FindingHistory(folder);
    this.ledgers = { node: localLedger(folder, 'node.json'), cluster: clusterLedger(store, folder) };
    const announcer = (source: LedgerSource) =>
      new Announcer({
        source,
        history: this.events,
        earlierEvents: () => this.history({ limit: 5000 }),
        isMuted: (id, severity) => covers(activeMutes(store).get(id), severity),
        nameGuest: parts.nameGuest,
        send: (message) => this.send(message),
      });
    this.announcers = { node: announcer(this.ledgers.node), cluster: announcer(this.ledgers.cluster) };
  }

  open(): void {
    // Tests in emulated machines turn the rounds off to save CPU time.
    if (process.env.RYOKAN_HEALTH_ROUNDS === '0') return;
    const openedAtMs = performance.now();
    const run = async () => {
      await this.round(performance.now() - openedAtMs >= settleMs).catch(this.logFailure);
      if (!this.isClosed) this.timer = setTimeout(run, roundPauseMs()).unref();
    };
    this.timer = setTimeout(run, firstRoundMs).unref();
  }

  async close(): Promise<void> {
    this.isClosed = true;
    clearTimeout(this.timer);
    await this.announcements.run(['node', 'cluster'], async () => {});
  }

  async round(announces: boolean): Promise<void> {
    const health = await this.collect('due');
    if (!announces) return;
    await this.announce('node', health, false);
    if (this.peers.coordinator() !== this.parts.node || !this.parts.hasQuorum() || this.isClosed) return;
    await this.announce('cluster', health, false);
    if (await claimSummary(this.parts.store, nowSeconds()))
      await this.send(summaryMessage(health.findings, this.parts.nameGuest));
  }

  /** Runs all checks on all nodes, and announces the changes without delay. */
  async refresh(): Promise<ClusterHealth> {
    const health = await this.collect('all');
    await this.announce('node', health, true);
    if (this.parts.hasQuorum()) await this.announce('cluster', health, true);
    return health;
  }

  async collect(mode: RunMode): Promise<ClusterHealth> {
    const { node: self } = this.parts;
    const coordinator = this.peers.coordinator();
    const ask = async (node: string): Promise<NodeAnswer> =>
      node === self
        ? { node, report: await this.ownReport(mode, node === coordinator), clockOffsetMs: 0 }
        : this.peers.ask(node, mode, node === coordinator, limitsMs[mode].peer);
    const answers = await Promise.all(this.peers.nodes().map(ask));
    const results = [
      ...compareNodes(answers, coordinator, nowSeconds()).map((result) => ({ ...result, node: self })),
      ...answers.flatMap(({ node, report }) =>
        (report?.results ?? []).map((result) => ({ ...result, node })),
      ),
    ];
    const earlier = new Map(this.latest?.findings.map(({ id, since }) => [id, since]));
    const recorded = this.recorded('cluster');
    const findings = mergeFindings(results).map((found) =>
      withSince(
        found,
        Math.min(found.since, recorded[found.id]?.since ?? earlier.get(found.id) ?? found.since),
      ),
    );
    this.latest = { findings, results };
    return { findings: this.muted(findings), results };
  }

  /** Omits the findings of the revisions in `known`, which the other node has cached. */
  async answerPeer(mode: RunMode, withCluster: boolean, known: readonly string[] = []): Promise<NodeReport> {
    const startedAtMs = performance.now();
    const report = await this.ownReport(mode, withCluster);
    if (mode === 'all') {
      const results = report.results.map((result) => ({ ...result, node: this.parts.node }));
      await this.announce('node', { findings: this.muted(mergeFindings(results)), results }, true);
    }
    const results = report.results.map((result) =>
      result.revision && known.includes(result.revision) ? { ...result, findings: [] } : result,
    );
    return { ...report, results, clock: Date.now(), elapsed: Math.floor(performance.now() - startedAtMs) };
  }

  findings(): ReportedFinding[] {
    if (this.latest) return this.muted(this.latest.findings).map(({ seenBy: _seenBy, ...found }) => found);
    if (!isInDryRun()) this.firstCollection ??= this.collect('due').catch(this.logFailure);
    const text = msg`[health.notRunYet] The health checks have not run yet.`;
    return [{ ...finding('not-checked-yet', 'unknown', text), check: 'nodes', since: nowSeconds() }];
  }

  localHistory(filter: HistoryFilter = {}): Promise<FindingEvent[]> {
    return this.events.read(filter);
  }

  async history(filter: HistoryFilter = {}): Promise<FindingEvent[]> {
    return newestFirst(
      (await Promise.all([this.events.read(filter), this.peers.history(filter)])).flat(),
      filter,
    );
  }

  private async ownReport(mode: RunMode, withCluster: boolean): Promise<NodeReport> {
    const { node, checks, log, versions } = this.parts;
    this.runner ??= new CheckRunner(
      checks().map((check) => this.remembering(check)),
      log,
    );
    const results = await this.runner.results(mode, withCluster, limitsMs[mode].checks);
    // The ledger remembers since when a finding exists across restarts.
    const recorded = this.recorded('node');
    const isCluster = this.peers.nodes().length > 1;
    // Without quorum, no coordinator announces a new common finding, so the node keeps it as its own.
    const isLeftToCluster = ({ id, common }: Finding) =>
      common && isCluster && (this.parts.hasQuorum() || Object.hasOwn(this.recorded('cluster'), id));
    const dated = results.map((result) => ({
      ...result,
      findings: result.findings.map((found) =>
        isLeftToCluster(found)
          ? { ...found, shared: 1 as const }
          : withSince(found, recorded[`${node}:${found.id}`]?.since),
      ),
    }));
    return { versions: await versions(), results: dated, clock: Date.now() };
  }

  private remembering(check: HealthCheck): HealthCheck {
    if (!check.devices) return check;
    const { node, store, folder } = this.parts;
    const file = new MemoryBackedFile(join(folder, `devices-${check.id}.json`));
    return withDeviceFaults(check, file, (id) => activeMutes(store).has(`${node}:${id}`));
  }

  /** An unreadable ledger must not hide the findings. The next announcement logs the error. */
  private recorded(scope: 'node' | 'cluster'): Ledger {
    try {
      return this.ledgers[scope]().ledger;
    } catch {
      return {};
    }
  }

  private announce(scope: 'node' | 'cluster', health: ClusterHealth, isImmediate: boolean): Promise<void> {
    const node = scope === 'node' ? this.parts.node : undefined;
    const observation = {
      findings: health.findings.filter(
        (found) => found.node === node && !found.id.endsWith(unfinishedId(found.check)),
      ),
      isChecked: (open: OpenFinding, id: string) =>
        isChecked(open, health.results, this.peers.nodes()) &&
        this.runner?.canCheck(open.check, { ...open, id: node ? id.slice(node.length + 1) : id }) !== false &&
        !isHidden(id, open, health.findings),
      now: nowSeconds(),
      isImmediate,
    };
    const run = async () => (this.isClosed ? undefined : this.announcers[scope].announce(observation));
    return this.announcements.run([scope], run).catch(this.logFailure);
  }

  private muted(findings: readonly MergedFinding[]): MergedFinding[] {
    return withMutes(findings, activeMutes(this.parts.store));
  }

  private send(message: Message): Promise<void> {
    return this.parts.notify(eventOf(message, this.parts.node));
  }

  private readonly logFailure = (error: unknown): void =>
    this.parts.log.warn({ reason: messageOf(error) }, 'health findings could not be collected or announced');
}

/** Copies a finding only if its time differs, because a cluster can have thousands. */
const withSince = <Found extends { readonly since: number }>(found: Found, since = found.since): Found =>
  since === found.since ? found : { ...found, since };

/** A finding whose node has left the cluster, or whose check no longer exists, counts as checked. */
function isChecked(open: OpenFinding, results: readonly NodeResult[], members: readonly string[]): boolean {
  const source = open.node ?? open.seenBy;
  if (source !== undefined && !members.includes(source)) return true;
  const scope = source === undefined ? 'cluster' : 'node';
  const own = results.filter((result) => result.scope === scope && (source ?? result.node) === result.node);
  const result = own.find(({ check }) => check === open.check);
  if (result) return result.complete === 1;
  // The node may be silent, or the coordinator, without which only the comparisons of the nodes have results.
  return members.every((member) => results.some(({ scope, node }) => scope === 'node' && node === member));
}
