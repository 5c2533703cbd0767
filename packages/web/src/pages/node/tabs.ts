import { hasAreaPrivilege } from '../../api/session.ts';
import { type PageTab, tabGroup } from '../../components/page-navigation.tsx';
import type { Translate } from '../../i18n/index.ts';

/** Returns the node tabs that the user has permission to use. */
export function nodeTabs(t: Translate, hidesCeph = false): PageTab[] {
  const audits = hasAreaPrivilege('nodes', 'Sys.Audit');
  const readsLogs = hasAreaPrivilege('nodes', 'Sys.Syslog');
  return [
    { key: 'summary', title: t('tab.summary') },
    { key: 'guests', title: t('tab.guests') },
    ...tabGroup(t('tab.shell'), [
      hasAreaPrivilege('nodes', 'Sys.Console') && { key: 'shell', title: t('tab.shell') },
    ]),
    ...tabGroup(t('tab.system'), [
      audits && { key: 'system', title: t('tab.system') },
      audits && { key: 'certificates', title: t('tab.certificates') },
    ]),
    ...tabGroup(t('tab.network'), [
      audits && { key: 'network', title: t('tab.network') },
      audits && { key: 'firewall', title: t('tab.firewall') },
    ]),
    ...tabGroup(t('tab.disks'), [
      audits && { key: 'disks', title: t('tab.disks') },
      audits && { key: 'disks?part=pools', title: t('disks.pools') },
      audits && { key: 'disks?part=multipath', title: t('san.multipath') },
      hasAreaPrivilege('dc', 'Sys.Audit') && { key: 'ceph', title: 'Ceph', unlisted: hidesCeph },
    ]),
    ...tabGroup(t('tab.updates'), [
      audits && { key: 'updates', title: t('tab.updates') },
      audits && { key: 'repositories', title: t('tab.repositories') },
      audits && { key: 'updates?part=history', title: t('word.history') },
    ]),
    ...tabGroup(t('nav.group.activity'), [
      { key: 'tasks', title: t('tab.tasks') },
      readsLogs && { key: 'logs', title: t('logs.system') },
      readsLogs && { key: 'logs?part=access', title: t('logs.access') },
      audits && { key: 'logs?part=report', title: t('logs.report') },
    ]),
  ];
}
