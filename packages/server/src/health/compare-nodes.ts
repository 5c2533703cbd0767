/** The checks that compare the nodes with each other: whether they answer, their clocks and their versions. */

import { type AnyText, msg } from '@ryokan/api/text.ts';
import { oldestRelease } from '../cluster/supported-release.ts';
import { type Finding, finding } from '../host/health-check.ts';
import type { CheckResult, NodeReport } from './results.ts';

export interface NodeAnswer {
  readonly node: string;
  readonly report?: NodeReport;
  /** How far the node's clock is at least ahead of this node's. Negative if it is behind. */
  readonly clockOffsetMs?: number;
  /** Why there is no report. */
  readonly failure?: AnyText;
  /** The node is online, but was not asked because its release is not supported. */
  readonly isUnsupported?: boolean;
  /** The node refuses requests because the clocks differ too much. */
  readonly hasWrongClock?: boolean;
}

/** The nodes refuse each other's requests at a difference of 30 s. */
const clockLimitsMs = { warning: 2000, danger: 10_000 };

/** Returns the smallest offset that explains a remote `clock` which was read between `sent` and `received`. */
export const clockOffset = (clock: number, sent: number, received: number): number =>
  clock < sent ? clock - sent : Math.max(0, clock - received);

export function compareNodes(
  answers: readonly NodeAnswer[],
  coordinator: string,
  time: number,
): CheckResult[] {
  if (answers.length < 2) return [];
  const allAnswer = answers.every(({ report }) => report) ? 1 : 0;
  const result = (check: string, complete: 0 | 1, findings: readonly Finding[]): CheckResult => ({
    check,
    scope: 'cluster',
    time,
    complete,
    findings: findings.map((found) => ({ ...found, since: time })),
  });
  return [
    result('nodes', 1, [...answers.flatMap(silentNode), ...missingClusterChecks(answers, coordinator)]),
    result('clocks', allAnswer, clockFindings(answers)),
    result('versions', allAnswer, versionFindings(answers)),
  ];
}

function silentNode({ node, report, failure, isUnsupported }: NodeAnswer): Finding[] {
  if (report) return [];
  const subject = `node/${node}` as const;
  if (isUnsupported) {
    const text = msg`[health.nodeUnsupported] Node '${node}' runs a release before ${oldestRelease}, which the other nodes cannot work with.`;
    const remedy = msg`[health.nodeUnsupportedRemedy] Upgrade Ryokan on that node now, or power it off.`;
    return [finding(`node-${node}`, 'danger', text, { remedy, subject })];
  }
  const text = msg`[health.nodeUnknown] The health of node '${node}' is unknown.`;
  const remedy = msg`[health.nodeSilentRemedy] Start the node, or repair its network connection. If it is gone for good, run 'pvecm delnode ${node}'.`;
  return [finding(`node-${node}`, 'unknown', text, { evidence: failure, remedy, subject })];
}

/** A finding of its own, because a mute of the silent node must not hide that the backups of all guests are unchecked. */
function missingClusterChecks(answers: readonly NodeAnswer[], coordinator: string): Finding[] {
  if (answers.some(({ node, report }) => node === coordinator && report)) return [];
  const text = msg`[health.clusterUnchecked] The checks of backups, replicas and HA have no result, because node '${coordinator}' runs them and has not returned its report.`;
  const remedy = msg`[health.uncheckedRemedy] Remove the cause, then run 'ryokan doctor --refresh 1'.`;
  return [finding('cluster-unchecked', 'unknown', text, { remedy })];
}

function clockFindings(answers: readonly NodeAnswer[]): Finding[] {
  const measured = answers.flatMap(({ node, clockOffsetMs: ms }) => (ms === undefined ? [] : { node, ms }));
  const offsets = measured.map(({ ms }) => ms).sort((a, b) => a - b);
  const spreadMs = (offsets.at(-1) ?? 0) - (offsets[0] ?? 0);
  const refusing = answers.filter(({ hasWrongClock }) => hasWrongClock).map(({ node }) => node);
  if (spreadMs < clockLimitsMs.warning && refusing.length === 0) return [];
  const median = offsets[Math.floor(offsets.length / 2)] ?? 0;
  const signed = (ms: number) => `${ms < 0 ? '' : '+'}${(ms / 1000).toFixed(1)} s`;
  const evidence = [
    ...measured.map(({ node, ms }) => `${node}: ${signed(ms - median)}`),
    ...refusing.map((node) => `${node}: > 30 s`),
  ].join(', ');
  const severity = refusing.length > 0 || spreadMs >= clockLimitsMs.danger ? 'danger' : 'warning';
  return [
    finding('clocks', severity, msg`[health.clocks] The clocks of the nodes differ.`, {
      evidence,
      remedy: msg`[health.clocksRemedy] Set up time synchronization (chrony) on every node. At a difference of 30 s, the nodes refuse each other's requests.`,
    }),
  ];
}

function versionFindings(answers: readonly NodeAnswer[]): Finding[] {
  const programs = new Set(answers.flatMap(({ report }) => Object.keys(report?.versions ?? {})));
  return [...programs].flatMap((program) => {
    const versions = answers.flatMap(({ node, report }) => {
      const version = report?.versions[program];
      return version === undefined ? [] : { node, version };
    });
    if (new Set(versions.map(({ version }) => version)).size < 2) return [];
    const text = msg`[health.versions] The nodes run different versions of ${program}.`;
    return finding(`version-${program}`, 'warning', text, {
      evidence: versions.map(({ node, version }) => `${node}: ${version}`).join(', '),
      remedy: msg`[health.versionsRemedy] Update the remaining nodes. Until then, migrate guests only from older to newer versions.`,
    });
  });
}
