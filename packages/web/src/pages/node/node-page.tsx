import { type ComponentType, lazy, Suspense } from 'react';
import { Navigate, useParams } from 'react-router';
import { useResources } from '../../api/hooks.ts';
import { Loading } from '../../components/feedback/loading.tsx';
import { UnlessOffline } from '../../components/feedback/unless-offline.tsx';
import { ObjectIcon, StateBadge } from '../../components/object-icon.tsx';
import { ObjectPage } from '../../components/object-page.tsx';
import { useT } from '../../i18n/index.ts';
import { lazyPage } from '../../i18n/lazy-page.ts';
import { unusedClusterTabs } from '../datacenter/tabs.ts';
import NotFound from '../not-found.tsx';
import { nodeTabs } from './tabs.ts';

export interface NodeTabProps {
  readonly node: string;
}

const tabs: Readonly<Record<string, ComponentType<NodeTabProps>>> = {
  summary: lazyPage('health', () => import('./summary.tsx')),
  guests: lazy(() => import('./guests.tsx')),
  shell: lazy(() => import('./shell.tsx')),
  network: lazyPage('hostNetwork', () => import('./network/network.tsx')),
  certificates: lazyPage('certificates', () => import('./certificates/certificates-page.tsx')),
  system: lazyPage('system', () => import('./system/system-page.tsx')),
  disks: lazyPage(['storages', 'san'], () => import('./disks/disks-page.tsx')),
  ceph: lazyPage('ceph', () => import('../ceph/ceph-page.tsx')),
  updates: lazyPage('updates', () => import('./updates/updates-page.tsx')),
  repositories: lazyPage('updates', () => import('./updates/repositories.tsx')),
  firewall: lazyPage('guests', () => import('./firewall.tsx')),
  tasks: lazy(() => import('./tasks.tsx')),
  logs: lazyPage('logs', () => import('../logs/node-logs.tsx')),
};

const NodeActions = lazyPage('system', () => import('./system/node-actions.tsx'));
const MaintenanceBadge = lazyPage('system', async () => ({
  default: (await import('./system/node-actions.tsx')).MaintenanceBadge,
}));

export default function NodePage() {
  const t = useT();
  const { node = '', tab = '' } = useParams();
  const { rows, loaded } = useResources();
  const row = rows.find((resource) => resource.type === 'node' && resource.node === node);
  if (!row) return loaded ? <NotFound what={t('node.notFound', { node })} /> : <Loading />;
  const Tab = tabs[tab];
  if (!Tab) return <Navigate to={`/node/${node}/summary`} replace />;
  const hidesCeph = tab !== 'ceph' && unusedClusterTabs(rows).includes('ceph');
  return (
    <ObjectPage
      key={node}
      icon={<ObjectIcon row={row} bare />}
      title={node}
      facts={
        <>
          <StateBadge row={row} />
          <Suspense>
            <MaintenanceBadge node={node} />
          </Suspense>
        </>
      }
      actions={
        <Suspense>
          <NodeActions node={node} isOnline={row.status === 'online'} />
        </Suspense>
      }
      basePath={`/node/${node}`}
      tabs={nodeTabs(t).filter(({ key }) => !(hidesCeph && key === 'ceph'))}
      tab={tab}
    >
      <UnlessOffline key={tab} node={tab === 'guests' ? undefined : node}>
        <Tab node={node} />
      </UnlessOffline>
    </ObjectPage>
  );
}
