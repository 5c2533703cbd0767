import { hasAreaPrivilege } from '../../api/session.ts';
import type { PageTab } from '../../components/object-page.tsx';
import type { Translate } from '../../i18n/index.ts';

/** Returns the node tabs that the user has permission to use. */
export function nodeTabs(t: Translate): PageTab[] {
  const audits = hasAreaPrivilege('nodes', 'Sys.Audit');
  return [
    { key: 'summary', title: t('tab.summary') },
    { key: 'guests', title: t('tab.guests') },
    ...(hasAreaPrivilege('nodes', 'Sys.Console') ? [{ key: 'shell', title: t('tab.shell') }] : []),
    ...(audits
      ? [
          { key: 'system', title: t('tab.system') },
          { key: 'network', title: t('tab.network') },
          { key: 'firewall', title: t('tab.firewall') },
          { key: 'certificates', title: t('tab.certificates') },
          { key: 'disks', title: t('tab.disks') },
          { key: 'updates', title: t('tab.updates') },
          { key: 'repositories', title: t('tab.repositories') },
        ]
      : []),
    { key: 'tasks', title: t('tab.tasks') },
    ...(audits || hasAreaPrivilege('nodes', 'Sys.Syslog') ? [{ key: 'logs', title: t('tab.logs') }] : []),
  ];
}
