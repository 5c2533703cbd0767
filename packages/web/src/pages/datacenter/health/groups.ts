/** Merges the findings that describe the same problem on several nodes or guests, and ranks the result. */
import { isGuest, type Resource } from '../../../api/rows.ts';
import type { Finding } from './severity.tsx';

export interface FindingGroup {
  readonly key: string;
  /** Represents the group. All findings of a group have the same check, severity and mute state. */
  readonly first: Finding;
  readonly findings: readonly Finding[];
}

/** Headings for a message that applies to several guests, by message ID. */
const guestHeadings = {
  'health.backupDamaged': 'findings.many.backupUnreadable',
  'health.backupFailed': 'findings.many.backupFailed',
  'health.backupFailedOn': 'findings.many.backupFailed',
  'health.backupMissing': 'findings.many.backupMissing',
  'health.backupNone': 'findings.many.backupNone',
  'health.backupOverdue': 'findings.many.backupOverdue',
  'health.backupUnreadable': 'findings.many.backupUnreadable',
  'health.bootTestFailed': 'findings.many.bootTestFailed',
  'health.bootTestOld': 'findings.many.bootTestOld',
  'health.haError': 'findings.many.haError',
  'health.haRecovery': 'findings.many.haRecovery',
  'health.noFailover': 'findings.many.noFailover',
  'health.replicaOutdated': 'findings.many.replicaOutdated',
} as const;

export function guestHeading({ texts }: Finding) {
  const id = texts?.text?.id ?? '';
  return Object.hasOwn(guestHeadings, id) ? guestHeadings[id as keyof typeof guestHeadings] : undefined;
}

/** Order within a severity: outages, then threats to data, then lost redundancy. The other checks follow. */
const checksByImpact = [
  ...['quorum', 'nodes', 'ha-guests', 'guest-states', 'guest-configs', 'storage-availability', 'disk-space'],
  ...['data-folder', 'uplinks', 'container-volumes', 'ceph'],
  ...[
    'zfs-pools',
    'btrfs-pools',
    'md-arrays',
    'lvm-raid',
    'lvm-disks',
    'san-paths',
    'smart',
    'storage-usage',
  ],
  ...[
    'backups',
    'bucket-settings',
    'boot-tests',
    'replicas',
    'standby',
    'jobs',
    'votes',
    'ha-failover',
    'ha-protection',
    'capacity',
    'bonds',
  ],
  'cluster-links',
  'sites',
  ...['fail2ban', 'notification-logins', 'notification-templates', 'system-mail'],
  ...[
    'firewall',
    'initial-password',
    'realm-tls',
    'notification-alerts',
    'notification-delivery',
    'notification-targets',
    'certificates',
  ],
];
const severities = ['danger', 'warning', 'unknown', 'info'];

export const isMuted = (found: Finding): boolean => found['muted-until'] !== undefined;

export const isMutedProblem = ({ first }: FindingGroup): boolean =>
  isMuted(first) && first.severity !== 'info';

/** Returns the ID without the prefix of the node. */
export const localId = ({ id, node }: Finding): string =>
  node !== undefined && id.startsWith(`${node}:`) ? id.slice(node.length + 1) : id;

/** Returns the name of the finding's subject if it is of the given kind. */
export const subjectOf = ({ subject }: Finding, kind: 'guest' | 'node' | 'storage'): string | undefined =>
  subject?.startsWith(`${kind}/`) ? subject.slice(kind.length + 1) : undefined;

/** Returns the VMIDs that the findings are about, each once. */
export const guestsOf = (findings: readonly Finding[]): string[] => [
  ...new Set(findings.flatMap((found) => subjectOf(found, 'guest') ?? [])),
];

/** Returns the node's name if the finding is about a node that is offline. */
export function offlineNodeOf(found: Finding, offlineNodes: readonly string[]): string | undefined {
  const node = found.check === 'nodes' ? subjectOf(found, 'node') : undefined;
  return offlineNodes.find((name) => name === node);
}

/** Returns the findings about a node, its guests and its storages. */
export function findingsOfNode(findings: readonly Finding[], node: string, rows: readonly Resource[]) {
  const subjects = new Set(
    rows
      .filter((row) => row.node === node)
      .map((row) => (isGuest(row) ? `guest/${row.vmid}` : `${row.type}/${row.storage ?? node}`)),
  );
  return findings.filter((found) =>
    found.node ? found.node === node : (found.nodes?.includes(node) ?? subjects.has(found.subject ?? '')),
  );
}

function rankOf(found: Finding): number {
  const severity = isMuted(found) ? severities.length : severities.indexOf(found.severity);
  const impact = checksByImpact.indexOf(found.check);
  return severity * 100 + (impact < 0 ? checksByImpact.length : impact);
}

/** Returns the groups, the most urgent first. A node that is offline counts as critical instead of unknown. */
export function groupFindings(findings: readonly Finding[], offlineNodes: readonly string[]): FindingGroup[] {
  const groups = new Map<string, FindingGroup & { findings: Finding[] }>();
  for (const reported of findings) {
    const found: Finding = offlineNodeOf(reported, offlineNodes)
      ? { ...reported, severity: 'danger' }
      : reported;
    const key = [found.check, found.severity, isMuted(found), guestHeading(found) ?? localId(found)].join(
      ' ',
    );
    const group = groups.get(key);
    if (group) group.findings.push(found);
    else groups.set(key, { key, first: found, findings: [found] });
  }
  return [...groups.values()].sort((a, b) => rankOf(a.first) - rankOf(b.first));
}
