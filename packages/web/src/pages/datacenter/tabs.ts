import type { Resource } from '../../api/rows.ts';
import { hasAnyAreaPrivilege, hasAreaPrivilege } from '../../api/session.ts';
import { type PageTab, tabGroup } from '../../components/page-navigation.tsx';
import type { Translate } from '../../i18n/index.ts';

/** Returns the views that the user may open, grouped by the sections of the sidebar (frame/section-links.tsx). */
export function datacenterTabs(t: Translate): PageTab[] {
  const audits = hasAreaPrivilege('dc', 'Sys.Audit');
  const access = audits || hasAnyAreaPrivilege('access');
  const mappings = audits || hasAnyAreaPrivilege('mapping');
  const storage = audits || hasAnyAreaPrivilege('storage');
  const seesClasses = audits || hasAreaPrivilege('vms', 'Pool.Teach');
  const pools = access || ['Pool.Allocate', 'Pool.Teach'].some((name) => hasAreaPrivilege('vms', name));
  return [
    ...tabGroup(t('nav.overview'), [
      { key: 'summary', title: t('tab.summary') },
      audits && { key: 'health', title: t('tab.health') },
    ]),
    ...tabGroup(t('tab.guests'), [
      { key: 'search', title: t('tab.guests') },
      { key: 'guest-updates', title: t('tab.guestUpdates') },
      seesClasses && { key: 'update-jobs', title: t('tab.updateJobs') },
      seesClasses && { key: 'classes', title: t('tab.classes') },
      seesClasses && { key: 'power', title: t('tab.powerJobs') },
      hasAreaPrivilege('dc', 'Sys.Modify') && { key: 'import', title: t('tab.importAssistant') },
    ]),
    ...tabGroup(t('nav.images'), [storage && { key: 'images', title: t('nav.images') }]),
    ...tabGroup(t('tab.storage'), [
      storage && { key: 'storage', title: t('tab.storage') },
      (audits || hasAreaPrivilege('storage', 'Datastore.Allocate')) && {
        key: 'reclaim',
        title: t('tab.reclaim'),
      },
      audits && { key: 'ceph', title: 'Ceph' },
    ]),
    ...tabGroup(t('nav.networks'), [
      hasAreaPrivilege('nodes', 'Sys.Audit') && { key: 'network', title: t('tab.nodeNetworks') },
      (audits || hasAreaPrivilege('sdn', 'SDN.Allocate')) && { key: 'sdn', title: t('tab.privateNetworks') },
      audits && { key: 'firewall', title: t('tab.firewall') },
    ]),
    ...tabGroup(t('nav.group.protection'), [
      audits && { key: 'protection', title: t('tab.protectionStatus') },
      audits && { key: 'backups', title: t('tab.backups') },
      audits && { key: 'snapshots', title: t('tab.snapshots') },
      audits && { key: 'replication', title: t('tab.replication') },
      audits && { key: 'standby', title: t('tab.standby') },
      (audits || hasAreaPrivilege('vms', 'VM.Allocate')) && { key: 'trash', title: t('trash.title') },
    ]),
    ...tabGroup(t('tab.cluster'), [
      audits && { key: 'cluster', title: t('tab.cluster') },
      audits && { key: 'ha', title: t('tab.ha') },
      audits && { key: 'updates', title: t('tab.updates') },
      audits && { key: 'sites', title: t('tab.sites') },
    ]),
    ...tabGroup(t('nav.group.access'), [
      access && { key: 'users', title: t('tab.users') },
      access && { key: 'users?part=groups', title: t('access.groups') },
      access && { key: 'users?part=tokens', title: t('access.tokens') },
      access && { key: 'permissions', title: t('tab.permissions') },
      access && { key: 'permissions?part=roles', title: t('access.roles') },
      pools && { key: 'pools', title: t('tab.pools') },
      access && { key: 'realms', title: t('tab.realms') },
    ]),
    ...tabGroup(t('nav.group.activity'), [
      { key: 'tasks', title: t('tab.tasks') },
      { key: 'timeline', title: t('tab.timeline') },
      audits && { key: 'audit', title: t('tab.audit') },
    ]),
    ...tabGroup(t('nav.group.settings'), [
      audits && { key: 'options', title: t('tab.options') },
      mappings && { key: 'notifications', title: t('tab.notifications') },
      audits && { key: 'metrics', title: t('tab.metrics') },
      audits && { key: 'acme', title: t('tab.acme') },
      mappings && { key: 'mappings', title: t('tab.mappings') },
    ]),
  ];
}

/** Returns the tabs that a single node lists only under Cluster, if at all. Links and the palette still open them. */
export function unusedClusterTabs(rows: readonly Resource[]): string[] {
  if (rows.filter(({ type }) => type === 'node').length > 1) return [];
  const usesHa = rows.some(({ hastate }) => hastate !== undefined);
  const usesCeph = rows.some(({ plugintype }) => plugintype === 'rbd' || plugintype === 'cephfs');
  return ['updates', 'replication', ...(usesHa ? [] : ['ha']), ...(usesCeph ? [] : ['ceph'])];
}
