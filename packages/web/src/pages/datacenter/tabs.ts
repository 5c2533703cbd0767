import type { Resource } from '../../api/rows.ts';
import { hasAnyAreaPrivilege, hasAreaPrivilege } from '../../api/session.ts';
import { type PageTab, tabGroup } from '../../components/page-navigation.tsx';
import type { Translate } from '../../i18n/index.ts';

/**
 * Returns the tabs that the user has permission to use. For example, a user with only guest permissions does
 * not see the user and permission tabs, which would be empty.
 */
export function datacenterTabs(t: Translate): PageTab[] {
  const audits = hasAreaPrivilege('dc', 'Sys.Audit');
  const access = audits || hasAnyAreaPrivilege('access');
  const mappings = audits || hasAnyAreaPrivilege('mapping');
  return [
    ...tabGroup(undefined, [
      { key: 'summary', title: t('tab.summary') },
      audits && { key: 'health', title: t('tab.health') },
      { key: 'search', title: t('tab.search') },
    ]),
    ...tabGroup(t('nav.group.infrastructure'), [
      audits && { key: 'cluster', title: t('tab.cluster') },
      (audits || hasAnyAreaPrivilege('storage')) && { key: 'storage', title: t('tab.storage') },
      (audits || hasAnyAreaPrivilege('storage')) && { key: 'reclaim', title: t('tab.reclaim') },
      audits && { key: 'ceph', title: 'Ceph' },
      mappings && { key: 'mappings', title: t('tab.mappings') },
      (audits || hasAreaPrivilege('sdn', 'SDN.Allocate')) && { key: 'sdn', title: 'SDN' },
      audits && { key: 'firewall', title: t('tab.firewall') },
      audits && { key: 'updates', title: t('tab.updates') },
      hasAreaPrivilege('dc', 'Sys.Modify') && { key: 'import', title: t('tab.importAssistant') },
    ]),
    ...tabGroup(t('nav.group.protection'), [
      audits && { key: 'backups', title: t('tab.backups') },
      audits && { key: 'snapshots', title: t('tab.snapshots') },
      audits && { key: 'replication', title: t('tab.replication') },
      audits && { key: 'ha', title: t('tab.ha') },
    ]),
    ...tabGroup(t('nav.group.access'), [
      access && { key: 'users', title: t('tab.users') },
      access && { key: 'permissions', title: t('tab.permissions') },
      access && { key: 'realms', title: t('tab.realms') },
      { key: 'pools', title: t('tab.pools') },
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
    ]),
  ];
}

/** Returns the tabs that the navigation of a single node omits. Links and the palette still open them. */
export function unusedClusterTabs(rows: readonly Resource[]): string[] {
  if (rows.filter(({ type }) => type === 'node').length > 1) return [];
  const usesHa = rows.some(({ hastate }) => hastate !== undefined);
  const usesCeph = rows.some(({ plugintype }) => plugintype === 'rbd' || plugintype === 'cephfs');
  return ['updates', 'replication', ...(usesHa ? [] : ['ha']), ...(usesCeph ? [] : ['ceph'])];
}
