/** Maps findings to the page on which an administrator remedies them. */
import type { Can } from '../../../api/privileges.ts';
import { isGuest, pathOf, type Resource } from '../../../api/rows.ts';
import type { PlainKey } from '../../../i18n/index.ts';
import { guestsOf, localId, subjectOf } from './groups.ts';
import type { Finding } from './severity.tsx';

export type RemedyPage = readonly [label: PlainKey, path: string];

const members: RemedyPage = ['remedy.cluster', '/datacenter/cluster'];
const ha: RemedyPage = ['remedy.ha', '/datacenter/ha'];
const updates: RemedyPage = ['remedy.updates', '/datacenter/updates'];
const guestBackups: RemedyPage = ['remedy.backups', '/datacenter/protection'];
const pools: RemedyPage = ['remedy.disks', 'disks?part=pools'];
const storages: RemedyPage = ['remedy.storage', '/datacenter/storage'];

/** Pages by check. A relative path is a page of the finding's node. */
const pages: Readonly<Record<string, RemedyPage>> = {
  quorum: members,
  votes: members,
  nodes: members,
  'etcd-member': members,
  'ha-guests': ha,
  'ha-failover': ha,
  'ha-protection': ha,
  capacity: ha,
  backups: guestBackups,
  'boot-tests': guestBackups,
  snapshots: ['tab.snapshots', '/datacenter/snapshots'],
  standby: ['tab.standby', '/datacenter/standby'],
  replicas: ['remedy.replication', '/datacenter/replication'],
  sites: ['tab.sites', '/datacenter/sites'],
  'storage-usage': storages,
  'storage-availability': storages,
  'bucket-settings': storages,
  ceph: ['remedy.ceph', '/datacenter/ceph'],
  'disk-space': ['remedy.disks', 'disks'],
  smart: ['remedy.disks', 'disks'],
  'zfs-pools': pools,
  'btrfs-pools': pools,
  'md-arrays': ['remedy.disks', 'disks'],
  'lvm-raid': pools,
  'lvm-disks': pools,
  'san-paths': ['remedy.disks', 'disks?part=multipath'],
  bridge: ['remedy.network', 'network'],
  uplinks: ['remedy.network', 'network'],
  'data-folder': ['remedy.disks', 'disks'],
  'ha-recovered': ha,
  bonds: ['remedy.network', 'network'],
  firewall: ['remedy.firewall', '/datacenter/firewall'],
  certificates: ['remedy.certificates', 'certificates'],
  'time-sync': ['remedy.time', 'system'],
  updates: ['remedy.updates', 'updates'],
  versions: updates,
  'cluster-update': updates,
  'unexpected-errors': ['remedy.logs', 'logs'],
  'metric-servers': ['remedy.metrics', '/datacenter/metrics'],
  'notification-logins': ['remedy.notifications', '/datacenter/notifications'],
  'notification-alerts': ['remedy.notifications', '/datacenter/notifications'],
  'notification-targets': ['remedy.notifications', '/datacenter/notifications'],
  'notification-templates': ['remedy.notifications', '/datacenter/notifications'],
  'notification-delivery': ['remedy.notificationHistory', '/datacenter/notifications?part=history'],
  'realm-tls': ['remedy.realms', '/datacenter/realms'],
  'initial-password': ['account.changePassword', '/datacenter/users'],
};

/** Returns the page for findings of one kind, or undefined if the remedy is not in the Web UI or not permitted. */
export function remedyPage(
  findings: readonly Finding[],
  rows: readonly Resource[],
  username: string | undefined,
  can: Can,
): RemedyPage | undefined {
  const [found] = findings;
  if (!found || /^(unchecked|unfinished|not-checked)-/.test(localId(found))) return undefined;
  const { check, nodes = [], node = nodes[0] } = found;
  if (check === 'initial-password' && username === 'admin@pve')
    return ['account.changePassword', '/account/password'];
  if (check === 'backups' && /^backups-(no-job|untracked|same-disk)/.test(found.id))
    return ['remedy.backupJobs', '/datacenter/backups'];
  if (found.id.startsWith('snapshot-job-')) return pages.snapshots;
  if (found.id.startsWith('update-job-')) return ['tab.updateJobs', '/datacenter/update-jobs'];
  if (found.id.startsWith('power-job-')) return ['tab.powerJobs', '/datacenter/power'];
  if (found.id.startsWith('vzdump-job-')) return ['remedy.backupJobs', '/datacenter/backups'];
  if (check === 'updates' && (findings.length > 1 || nodes.length > 1)) return updates;
  const page = subjectPage(findings, found, rows) ?? pages[check];
  if (page?.[0] === 'remedy.notifications' && !can('/mapping/notifications', 'Mapping.Modify'))
    return undefined;
  if (!page || page[1].startsWith('/')) return page;
  return node === undefined ? undefined : [page[0], `/node/${node}/${page[1]}`];
}

/** Returns the page of the guest or storage if the findings are about a single one. */
function subjectPage(
  findings: readonly Finding[],
  found: Finding,
  rows: readonly Resource[],
): RemedyPage | undefined {
  const { check } = found;
  if (check === 'storage-usage' && findings.length === 1) {
    const name = subjectOf(found, 'storage');
    const storage = rows.find(
      (row) => row.storage === name && row.status === 'available' && (found.node ?? row.node) === row.node,
    );
    return storage && ['remedy.storage', pathOf(storage)];
  }
  const vmids = guestsOf(findings);
  const guest = vmids.length === 1 && rows.find((row) => isGuest(row) && String(row.vmid) === vmids[0]);
  // The pages of a guest whose node is offline offer no actions.
  if (!guest || (guest.status === 'unknown' && !guest.error)) return undefined;
  if (check === 'backups') return ['remedy.backUp', `${pathOf(guest)}/backups`];
  if (check === 'snapshots') return ['tab.snapshots', `${pathOf(guest)}/snapshots`];
  if (check === 'boot-tests') return ['remedy.backups', `${pathOf(guest)}/backups`];
  return check in pages ? undefined : ['remedy.guest', pathOf(guest)];
}
