import { hasAnyAreaPrivilege, hasAreaPrivilege } from '../../api/session.ts';
import type { PageTab } from '../../components/object-page.tsx';
import type { Translate } from '../../i18n/index.ts';

/**
 * Returns the tabs that the user has permission to use. For example, a user with only guest permissions does
 * not see the user and permission tabs, which would be empty.
 */
export function datacenterTabs(t: Translate): PageTab[] {
  const audits = hasAreaPrivilege('dc', 'Sys.Audit');
  const access = audits || hasAnyAreaPrivilege('access');
  return [
    { key: 'summary', title: t('tab.summary') },
    ...(audits ? [{ key: 'health', title: t('tab.health') }] : []),
    { key: 'search', title: t('tab.search') },
    ...(audits
      ? [
          { key: 'cluster', title: t('tab.cluster') },
          { key: 'ha', title: t('tab.ha') },
          { key: 'updates', title: t('tab.updates') },
        ]
      : []),
    ...(audits || hasAnyAreaPrivilege('storage') ? [{ key: 'storage', title: t('tab.storage') }] : []),
    ...(audits ? [{ key: 'backups', title: t('tab.backups') }] : []),
    ...(audits ? [{ key: 'replication', title: t('tab.replication') }] : []),
    ...(audits || hasAnyAreaPrivilege('mapping')
      ? [{ key: 'notifications', title: t('tab.notifications') }]
      : []),
    ...(audits ? [{ key: 'metrics', title: t('tab.metrics') }] : []),
    ...(access
      ? [
          { key: 'users', title: t('tab.users') },
          { key: 'realms', title: t('tab.realms') },
          { key: 'permissions', title: t('tab.permissions') },
        ]
      : []),
    { key: 'pools', title: t('tab.pools') },
    ...(audits || hasAnyAreaPrivilege('mapping') ? [{ key: 'mappings', title: t('tab.mappings') }] : []),
    ...(audits ? [{ key: 'acme', title: t('tab.acme') }] : []),
    ...(audits ? [{ key: 'firewall', title: t('tab.firewall') }] : []),
    { key: 'tasks', title: t('tab.tasks') },
    { key: 'timeline', title: t('tab.timeline') },
    ...(audits ? [{ key: 'audit', title: t('tab.audit') }] : []),
  ];
}
