/** Condenses the resource list and the findings into one answer for each area of the datacenter. */
import { hasFailed, isGuest, needsAttention, pathOf, type Resource } from '../../../api/rows.ts';
import type { Tone } from '../../../components/badge.tsx';
import type { PlainKey, Translate } from '../../../i18n/index.ts';
import { type FindingGroup, guestsOf, isMuted, offlineNodeOf } from './groups.ts';
import type { Finding, Report } from './severity.tsx';

type Answer = readonly [tone: Tone, text: string];

export interface Vital {
  readonly name: PlainKey;
  readonly tone: Tone;
  readonly text: string;
  readonly path: string;
}

export interface VitalSources {
  readonly rows: readonly Resource[];
  /** Whether the user may read the findings. Otherwise, only nodes and guests are reported. */
  readonly audits: boolean;
  /** Undefined if the findings could not be read. */
  readonly report: Report | undefined;
  /** Undefined while unknown. */
  readonly hasReplicas: boolean | undefined;
  /** The target nodes of the replication jobs. */
  readonly replicaTargets?: readonly string[] | undefined;
}

/** HA states in which a guest is not meant to run. */
const idleHaStates = ['stopped', 'request_stop', 'disabled', 'ignored'];

export function vitalsOf(sources: VitalSources, t: Translate): Vital[] {
  const { rows, audits, report, hasReplicas, replicaTargets = [] } = sources;
  const nodes = rows.filter((row) => row.type === 'node');
  const guests = rows.filter((row) => isGuest(row) && !row.template);
  const vital = (name: PlainKey, [tone, text]: Answer, path: string): Vital => ({ name, tone, text, path });
  const troubled = guests.filter(needsAttention);
  const [only] = troubled;
  const list = `/datacenter/search?kind=${only ? 'attention' : 'guest'}`;
  const basics = [
    vital('summary.nodes', nodesAnswer(nodes, t), '/datacenter/search?kind=node'),
    vital('summary.guests', guestsAnswer(guests, t), only && troubled.length === 1 ? pathOf(only) : list),
  ];
  if (!audits) return basics;

  const unknown: Answer = ['quiet', t('state.unknown')];
  const unused: Answer = ['quiet', t('vitals.unused')];
  /** An answer is only good if its checks have a result. */
  const from = (checks: readonly string[], answerOf: (findings: readonly Finding[]) => Answer): Answer => {
    if (!report) return unknown;
    const findings = report.findings.filter(({ check }) => checks.includes(check));
    const answer = answerOf(findings.filter(({ severity }) => severity !== 'unknown'));
    const results = report.checks.filter(({ check }) => checks.includes(check));
    const isChecked = results.length > 0 && !findings.some(({ severity }) => severity === 'unknown');
    return isChecked || answer[0] === 'bad' || answer[0] === 'warn' ? answer : unknown;
  };
  const backups = vital(
    'vitals.backups',
    guests.length === 0 ? unused : from(['backups'], (findings) => backupsAnswer(findings, t)),
    '/datacenter/protection',
  );
  if (nodes.length < 2) return [...basics, backups];

  // The resource list learns of a failed node some seconds before the findings do.
  const offline = nodes.flatMap(({ node, status }) => (status !== 'online' && node ? node : []));
  const isOutdated = offline.some((node) => !report?.findings.some((found) => offlineNodeOf(found, [node])));
  const ifCurrent = (answer: Answer): Answer => (isOutdated && answer[0] === 'good' ? unknown : answer);
  const quorum = from(['quorum', 'votes'], (findings) => {
    if (findings.some(({ severity }) => severity === 'danger')) return ['bad', t('vitals.lost')];
    return findings.length > 0 ? [toneOf(findings), t('vitals.noSpareVote')] : ['good', t('vitals.quorate')];
  });
  const replicas = from(['replicas'], (findings) => {
    if (findings.length > 0)
      return [
        toneOf(findings),
        findings.every(isUncopiedDisk)
          ? t('vitals.disksMissing')
          : t('vitals.behind', { count: findings.length }),
      ];
    const count = replicaTargets.filter((node) => offline.includes(node)).length;
    if (count > 0) return ['warn', t('vitals.atRisk', { count })];
    return hasReplicas ? ['good', t('vitals.current')] : hasReplicas === false ? unused : unknown;
  });
  const failover = from(['ha-guests', 'ha-failover', 'capacity'], (all) => {
    // As advice, the capacity check is only about guests that are not under HA.
    const findings = all.filter(({ check, severity }) => check !== 'capacity' || severity !== 'info');
    const managed = guests.filter(({ hastate }) => hastate !== undefined);
    const down = managed
      .filter(({ node = '', hastate = '' }) => offline.includes(node) && !idleHaStates.includes(hastate))
      .map(({ vmid }) => String(vmid));
    const count = new Set([...guestsOf(findings), ...down]).size;
    if (down.length > 0) return ['bad', t('vitals.atRisk', { count })];
    if (findings.length > 0)
      return [toneOf(findings), count > 0 ? t('vitals.atRisk', { count }) : t('vitals.noCapacity')];
    if (managed.length === 0) return unused;
    if (managed.every(({ hastate = '' }) => idleHaStates.includes(hastate)))
      return ['quiet', t('vitals.inactive')];
    return offline.length > 0 ? ['warn', t('vitals.reduced')] : ['good', t('vitals.ready')];
  });
  return [
    vital('vitals.quorum', ifCurrent(quorum), '/datacenter/cluster'),
    ...basics,
    backups,
    vital('vitals.replicas', ifCurrent(replicas), '/datacenter/replication'),
    vital('vitals.failover', failover, '/datacenter/ha'),
  ];
}

/** A replica that lacks a disk is on schedule, so it is not called behind. */
const isUncopiedDisk = ({ texts }: Finding): boolean =>
  ['replication.disksNotCopied', 'replication.pendingDisks'].includes(texts?.remedy?.id ?? '');

/** Advice and muted findings are still counted, but have no color. */
function toneOf(findings: readonly Finding[]): Tone {
  const has = (severity: string) => findings.some((found) => found.severity === severity && !isMuted(found));
  return has('danger') ? 'bad' : has('warning') ? 'warn' : 'quiet';
}

function nodesAnswer(nodes: readonly Resource[], t: Translate): Answer {
  const count = nodes.filter(({ status }) => status !== 'online').length;
  return count > 0
    ? ['bad', t('vitals.offline', { count })]
    : ['good', t('vitals.online', { count: nodes.length })];
}

function guestsAnswer(guests: readonly Resource[], t: Translate): Answer {
  if (guests.length === 0) return ['quiet', t('summary.noGuests')];
  const failed = guests.filter(hasFailed).length;
  if (failed > 0) return ['bad', t('vitals.failed', { count: failed })];
  const warned = guests.filter(({ warning }) => warning !== undefined).length;
  if (warned > 0) return ['warn', t('vitals.warned', { count: warned })];
  const count = guests.filter(needsAttention).length;
  return count > 0 ? ['warn', t('vitals.unknown', { count })] : ['good', t('vitals.noFailures')];
}

function backupsAnswer(findings: readonly Finding[], t: Translate): Answer {
  const tone = toneOf(findings);
  const problems = findings.filter(({ severity }) => severity !== 'info');
  const count = guestsOf(problems).length;
  if (count > 0) return [tone, t('vitals.atRisk', { count })];
  if (problems.some(({ id }) => id === 'backups-no-job')) return [tone, t('vitals.noJob')];
  if (problems.length > 0) return [tone, t('findings.verdict.warning')];
  const waiting = guestsOf(findings).length;
  if (waiting > 0) return [tone, t('vitals.notYet', { count: waiting })];
  if (findings.length === 0) return ['good', t('vitals.current')];
  const lacksOnlyDisks = findings.every(({ id }) => id === 'backups-missing-disks');
  return [tone, t(lacksOnlyDisks ? 'vitals.disksMissing' : 'vitals.partial')];
}

/** Returns the overall state. `groups` is undefined if the findings could not be read. */
export function verdictOf(
  vitals: readonly Vital[],
  groups: readonly FindingGroup[] | undefined,
): Report['status'] {
  const has = (tone: Tone) => vitals.some((vital) => vital.tone === tone);
  const worst = groups?.find(({ first }) => !isMuted(first))?.first.severity;
  if (worst === 'danger' || has('bad')) return 'danger';
  if (worst === 'warning' || has('warn')) return 'warning';
  return !groups || worst === 'unknown' ? 'unknown' : 'ok';
}
