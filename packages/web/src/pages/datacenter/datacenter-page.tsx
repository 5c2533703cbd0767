import { type ComponentType, lazy, useMemo } from 'react';
import { Navigate } from 'react-router';
import { useResources } from '../../api/hooks.ts';
import { ObjectPage } from '../../components/object-page.tsx';
import { useOpenTab } from '../../components/page-navigation.tsx';
import { useT } from '../../i18n/index.ts';
import { lazyPage } from '../../i18n/lazy-page.ts';
import { datacenterTabs, unusedClusterTabs } from './tabs.ts';

const ImportAssistant = lazyPage(
  ['assistant', 'guests', 'rights', 'storages'],
  () => import('../import/assistant/page.tsx'),
);

const tabs: Readonly<Record<string, ComponentType>> = {
  summary: lazyPage('health', () => import('./summary.tsx')),
  health: lazyPage('health', () => import('./health/health-page.tsx')),
  search: lazy(() => import('./search.tsx')),
  cluster: lazyPage('cluster', () => import('./cluster/cluster-page.tsx')),
  ha: lazyPage('cluster', () => import('./ha/ha-page.tsx')),
  sites: lazyPage('cluster', () => import('./sites/sites-page.tsx')),
  updates: lazyPage('updates', () => import('./updates/cluster-update.tsx')),
  storage: lazy(() => import('./storage/storage.tsx')),
  ceph: lazyPage('ceph', () => import('../ceph/ceph-page.tsx')),
  images: lazyPage('guests', () => import('../images/images-page.tsx')),
  protection: lazyPage(['guests', 'standby'], () => import('../protection/protection-page.tsx')),
  backups: lazyPage('guests', () => import('./backup/backups-page.tsx')),
  reclaim: lazyPage('guests', () => import('./reclaim/reclaim-page.tsx')),
  snapshots: lazyPage('guests', () => import('./snapshots/snapshot-jobs.tsx')),
  replication: lazyPage('guests', () => import('./replication/replication.tsx')),
  standby: lazyPage(['guests', 'standby'], () => import('../standby/standby-page.tsx')),
  trash: lazy(() => import('../protection/trash.tsx')),
  options: lazyPage('options', () => import('./options/options-page.tsx')),
  notifications: lazyPage(['notifications', 'health'], () => import('./notifications/notifications.tsx')),
  metrics: lazyPage('metrics', () => import('./metrics/metrics-page.tsx')),
  users: lazyPage('rights', () => import('./access/users.tsx'), 'UserTable'),
  'users?part=groups': lazyPage('rights', () => import('./access/group-table.tsx'), 'GroupTable'),
  'users?part=tokens': lazyPage('rights', () => import('./access/users.tsx'), 'TokenTable'),
  realms: lazyPage('realms', () => import('./realms/realms.tsx')),
  permissions: lazyPage('rights', () => import('./access/permissions.tsx'), 'RuleTable'),
  'permissions?part=roles': lazyPage('rights', () => import('./access/permissions.tsx'), 'RoleTable'),
  pools: lazyPage(['rights', 'quotas'], () => import('../permissions/pools.tsx')),
  classes: lazyPage(['classes', 'quotas', 'rights'], () => import('../classes/classes-page.tsx')),
  mappings: lazyPage('guests', () => import('./mappings/mappings.tsx')),
  acme: lazyPage('certificates', () => import('./acme/acme-page.tsx')),
  network: lazyPage('hostNetwork', () => import('./node-networks.tsx')),
  sdn: lazyPage(['sdn', 'guests', 'rights'], () => import('./sdn/sdn-page.tsx')),
  import: ImportAssistant,
  firewall: lazyPage('guests', () => import('./firewall.tsx')),
  tasks: lazy(() => import('./tasks.tsx')),
  timeline: lazyPage('logs', () => import('../logs/timeline.tsx')),
  audit: lazyPage('account', () => import('./access/audit.tsx')),
};

export default function DatacenterPage() {
  const t = useT();
  const tab = useOpenTab(tabs);
  const Tab = tabs[tab];
  // The same element keeps the page from rendering at each change of a resource.
  const content = useMemo(() => Tab && <Tab />, [Tab]);
  const { rows } = useResources();
  const offered = datacenterTabs(t);
  const section = offered.find(({ key }) => key === tab)?.group;
  if (!section) return <Navigate to="/datacenter/summary" replace />;
  const unused = section === t('tab.cluster') ? [] : unusedClusterTabs(rows);
  const views = offered
    .filter(({ group }) => group === section)
    .map(({ key, title }) => ({ key, title, unlisted: unused.includes(key) }));
  return (
    <ObjectPage key={section} title={section} basePath="/datacenter" tabs={views} tab={tab}>
      {content}
    </ObjectPage>
  );
}
