/** Fetches the results and the history of the other nodes. */

import { textOf } from '@ryokan/api/errors.ts';
import { nodeHealth, nodeHealthHistory } from '@ryokan/api/methods/cluster/health.ts';
import { msg } from '@ryokan/api/text.ts';
import { noQuorumId } from '../cluster/health.ts';
import { readMembers } from '../cluster/members-document.ts';
import type { ClusterClient } from '../cluster/rpc/cluster-client.ts';
import { isUnsupported } from '../cluster/supported-release.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { dataFolderReadOnlyId } from '../host/health.ts';
import type { FindingEvent, HistoryFilter } from '../host/health-reader.ts';
import { clockOffset, type NodeAnswer } from './compare-nodes.ts';
import type { CheckResult, NodeReport, RunMode } from './results.ts';

export interface PeerAccess {
  readonly node: string;
  readonly store: Pick<ConfigStore, 'get'>;
  hasQuorum(): boolean;
  isOnline(node: string): boolean;
  /** Returns whether an offline node refuses requests because of its clock. */
  hasWrongClock(node: string): boolean;
  /** Returns a client whose requests are aborted after `timeoutMs`. */
  client(timeoutMs: number): ClusterClient;
}

/** A node that is online but slow is represented by its last report for this long. */
const maxReportAgeMs = 150_000;
const historyTimeoutMs = 5000;

export class PeerReports {
  private readonly last = new Map<
    string,
    { readonly answer: NodeAnswer; readonly atMs: number; readonly withCluster: boolean }
  >();

  constructor(
    private readonly access: PeerAccess,
    private readonly ownResults: () => readonly CheckResult[],
  ) {}

  /** Returns all nodes in the order in which they joined. */
  nodes(): string[] {
    const nodes = readMembers(this.access.store)?.nodes ?? {};
    const names = Object.keys(nodes).sort((a, b) => (nodes[a]?.id ?? 0) - (nodes[b]?.id ?? 0));
    return names.includes(this.access.node) ? names : [...names, this.access.node];
  }

  /** Returns the node that runs the checks of the cluster and announces their findings. */
  coordinator(): string {
    const { node: self, isOnline } = this.access;
    const candidates = this.nodes().filter(
      (node) => node === self || (isOnline(node) && !this.isUnsupported(node)),
    );
    // Without quorum or a writable disk, a node has an outdated configuration and cannot record an announcement.
    return (
      candidates.find((node) => !this.lacksQuorum(node) && !this.reports(node, dataFolderReadOnlyId)) ??
      candidates[0] ??
      self
    );
  }

  async ask(node: string, mode: RunMode, withCluster: boolean, timeoutMs: number): Promise<NodeAnswer> {
    const { isOnline, hasWrongClock, client } = this.access;
    if (!isOnline(node)) {
      this.last.delete(node);
      const failure = msg`[health.nodeOffline] The node does not answer.`;
      return { node, failure, hasWrongClock: hasWrongClock(node) };
    }
    if (this.isUnsupported(node)) return { node, isUnsupported: true };
    try {
      const sent = Date.now();
      const cached = this.last.get(node)?.answer.report?.results ?? [];
      const known = new Map(
        cached.flatMap(({ revision, findings }) => (revision ? [[revision, findings]] : [])),
      );
      const query = { node, run: mode, cluster: withCluster, known: [...known.keys()].join(',') };
      const received = (await client(timeoutMs).getOnce(node, nodeHealth, query)) as NodeReport;
      const results = received.results.map((result) => ({
        ...result,
        findings: known.get(result.revision ?? '') ?? result.findings,
      }));
      const report = { ...received, results };
      // The node reads its clock after its checks, whose duration would hide a clock that is behind.
      const earliest = sent + (report.elapsed ?? 0);
      const answer = { node, report, clockOffsetMs: clockOffset(report.clock, earliest, Date.now()) };
      this.last.set(node, { answer, atMs: performance.now(), withCluster });
      return answer;
    } catch (error) {
      const last = this.last.get(node);
      // A report from before the node became the coordinator lacks the checks of the cluster.
      const isUsable = mode !== 'all' && last && (last.withCluster || !withCluster);
      if (isUsable && performance.now() - last.atMs < maxReportAgeMs) return last.answer;
      return { node, failure: textOf(error) };
    }
  }

  /** Skips the nodes that do not answer. */
  async history(filter: HistoryFilter): Promise<FindingEvent[]> {
    const { node: self, isOnline, client } = this.access;
    const { since, until, subject, limit = 500 } = filter;
    const query = {
      limit: Math.min(limit, 5000),
      ...(since === undefined ? {} : { since: Math.floor(since) }),
      ...(until === undefined ? {} : { until: Math.floor(until) }),
      ...(subject === undefined ? {} : { subject }),
    };
    const peers = this.nodes().filter((node) => node !== self && isOnline(node) && !this.isUnsupported(node));
    const read = (node: string) =>
      client(historyTimeoutMs)
        .getOnce(node, nodeHealthHistory, { ...query, node })
        .catch(() => []);
    return (await Promise.all(peers.map(read))).flat() as FindingEvent[];
  }

  private lacksQuorum(node: string): boolean {
    return node === this.access.node ? !this.access.hasQuorum() : this.reports(node, noQuorumId);
  }

  private reports(node: string, findingId: string): boolean {
    const results =
      node === this.access.node ? this.ownResults() : (this.last.get(node)?.answer.report?.results ?? []);
    return results.some(({ findings }) => findings.some(({ id }) => id === findingId));
  }

  private isUnsupported(node: string): boolean {
    return isUnsupported(readMembers(this.access.store)?.nodes[node]);
  }
}
