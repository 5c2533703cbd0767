import { type ComponentType, lazy } from 'react';
import { Navigate, useParams } from 'react-router';
import { DatacenterIcon } from '../../components/object-icon.tsx';
import { ObjectPage } from '../../components/object-page.tsx';
import { useT } from '../../i18n/index.ts';
import { lazyPage } from '../../i18n/lazy-page.ts';
import { datacenterTabs } from './tabs.ts';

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
  firewall: lazyPage('guests', () => import('./firewall.tsx')),
  tasks: lazy(() => import('./tasks.tsx')),
  timeline: lazyPage('logs', () => import('../logs/timeline.tsx')),
  audit: lazyPage('account', () => import('./access/audit.tsx')),
};

export default function DatacenterPage() {
  const t = useT();
  const { tab = '' } = useParams();
  const Tab = tabs[tab];
  const offered = datacenterTabs(t);
  if (!Tab || !offered.some(({ key }) => key === tab)) return <Navigate to="/datacenter/summary" replace />;
  return (
    <ObjectPage
      icon={<DatacenterIcon />}
      title={t('nav.datacenter')}
      basePath="/datacenter"
      tabs={offered}
      tab={tab}
    >
      <Tab />
    </ObjectPage>
  );
}
