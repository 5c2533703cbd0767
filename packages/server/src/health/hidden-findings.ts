/** Some problems keep a check from reporting another one. The absence of the hidden finding then proves nothing. */
import type { ReportedFinding } from '../host/health-reader.ts';
import type { OpenFinding } from './ledger.ts';
import { idsOnNodes } from './merge.ts';

/** Each rule has the ID of the hidden finding, and replacement patterns for the IDs that hide it. */
const rules: readonly (readonly [hidden: RegExp, ...hiding: string[]])[] = [
  [/^(?:failover|ha-recovery)-(\d+)$/, 'ha-error-$1', 'ha-recovery-$1'],
  [
    /^backups-storage-(?:restricted|disabled)-(.+)$/,
    'backups-storage-disabled-$1',
    'backups-storage-unusable-$1',
  ],
  [/^(.+):certificate-(?:expiry|chain-expiry|not-yet-valid|renewal)$/, '$1:certificate-damaged'],
  [/^(.+):security-(?:updates|repository)$/, '$1:security-repository', '$1:package-lists'],
  [/^(.+)$/, '$1-missing'],
  [/^(.+):disk-nearly-full$/, '$1:disk-full'],
  [/^(.+):notification-(?:undelivered|users)-(.+)$/, '$1:notification-target-$2'],
  // The usage check remembers the last measurement of an unavailable storage only until a restart.
  [/^(.+:storage-.+)$/, '$1-unavailable'],
  [/^(.+:storage-.+)-(?:read-only|inodes|metadata)$/, '$1-unavailable', '$1-read-only'],
];

/** The backups of the guests that these findings list are not checked, or not on all of their storages. */
const uncheckedBackups = /^backups-(?:no-job|no-job-on-node|untracked|unlisted-.+)$/;

export function isHidden(
  id: string,
  { node, seenBy }: Pick<OpenFinding, 'node' | 'seenBy'>,
  present: readonly Pick<ReportedFinding, 'id' | 'check' | 'guests' | 'nodes'>[],
): boolean {
  // The capacity check omits an offline node and its guests.
  if (id === 'capacity') return present.some(({ check }) => check === 'nodes');
  const vmid = Number(/^backup-(\d+)$/.exec(id)?.[1]);
  if (vmid) return present.some((found) => uncheckedBackups.test(found.id) && found.guests?.includes(vmid));
  // A shared finding is hidden by the problems of the node that has seen it.
  const qualifiedId = seenBy === undefined ? id : `${seenBy}:${id}`;
  // A firewall that fails as a whole reports only its latest error, whose text determines the ID.
  const firewallId = /^(.+):firewall-\d+$/;
  if (firewallId.test(qualifiedId))
    return present.some((found) => firewallId.exec(found.id)?.[1] === (node ?? seenBy));
  const hidingIds = rules.flatMap(([hidden, ...hiding]) =>
    hidden.test(qualifiedId) ? hiding.map((pattern) => qualifiedId.replace(hidden, pattern)) : [],
  );
  // A finding of this node continues under the ID of the cluster after a join or an upgrade.
  const ids = [qualifiedId, ...hidingIds];
  return present.some(
    (found) =>
      hidingIds.includes(found.id) || (found.id !== id && idsOnNodes(found).some((own) => ids.includes(own))),
  );
}
