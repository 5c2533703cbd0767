import { type ComponentType, lazy, useMemo } from 'react';
import { Navigate, useParams } from 'react-router';
import { useResources } from '../../api/hooks.ts';
import { DatacenterIcon } from '../../components/object-icon.tsx';
import { ObjectPage } from '../../components/object-page.tsx';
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
  updates: lazyPage('updates', () => import('./updates/cluster-update.tsx')),
  storage: lazy(() => import('./storage/storage.tsx')),
  ceph: lazyPage('ceph', () => import('../ceph/ceph-page.tsx')),
  backups: lazyPage('guests', () => import('./backup/backups-page.tsx')),
  reclaim: lazyPage('guests', () => import('./reclaim/reclaim-page.tsx')),
  snapshots: lazyPage('guests', () => import('./snapshots/snapshot-jobs.tsx')),
  replication: lazyPage('guests', () => import('./replication/replication.tsx')),
  options: lazyPage('options', () => import('./options/options-page.tsx')),
  notifications: lazyPage('notifications', () => import('./notifications/notifications.tsx')),
  metrics: lazyPage('metrics', () => import('./metrics/metrics-page.tsx')),
  users: lazyPage('rights', () => import('./access/users.tsx')),
  realms: lazyPage('realms', () => import('./realms/realms.tsx')),
  permissions: lazyPage('rights', () => import('./access/permissions.tsx')),
  pools: lazyPage(['rights', 'quotas'], () => import('../permissions/pools.tsx')),
  mappings: lazyPage('guests', () => import('./mappings/mappings.tsx')),
  acme: lazyPage('certificates', () => import('./acme/acme-page.tsx')),
  sdn: lazyPage(['sdn', 'guests', 'rights'], () => import('./sdn/sdn-page.tsx')),
  import: ImportAssistant,
  firewall: lazyPage('guests', () => import('./firewall.tsx')),
  tasks: lazy(() => import('./tasks.tsx')),
  timeline: lazyPage('logs', () => import('../logs/timeline.tsx')),
  audit: lazyPage('account', () => import('./access/audit.tsx')),
};

export default function DatacenterPage() {
  const t = useT();
  const { tab = '' } = useParams();
  const Tab = tabs[tab];
  // The same element keeps the page from rendering at each change of a resource.
  const content = useMemo(() => Tab && <Tab />, [Tab]);
  const { rows, loaded, error } = useResources();
  const offered = datacenterTabs(t);
  if (!Tab || !offered.some(({ key }) => key === tab)) return <Navigate to="/datacenter/summary" replace />;
  const unused = unusedClusterTabs(rows).filter((key) => key !== tab);
  // Until the nodes are known, the list ends before the first link that depends on them, so that no link moves.
  const end = loaded || error ? -1 : offered.findIndex(({ key }) => unused.includes(key));
  const listed = end < 0 ? offered.filter(({ key }) => !unused.includes(key)) : offered.slice(0, end);
  return (
    <ObjectPage
      icon={<DatacenterIcon />}
      title={t('nav.datacenter')}
      basePath="/datacenter"
      tabs={listed}
      tab={tab}
    >
      {content}
    </ObjectPage>
  );
}
