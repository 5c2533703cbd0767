import { type ComponentType, lazy, Suspense } from 'react';
import { Navigate, useParams } from 'react-router';
import { useResources } from '../../api/hooks.ts';
import { useSession } from '../../api/session.ts';
import { Loading } from '../../components/feedback/loading.tsx';
import { UnlessOffline } from '../../components/feedback/unless-offline.tsx';
import { ObjectIcon, StateBadge } from '../../components/object-icon.tsx';
import { ObjectPage } from '../../components/object-page.tsx';
import { useOpenTab } from '../../components/page-navigation.tsx';
import { RedirectIfDenied } from '../../components/redirect-if-denied.tsx';
import { useT } from '../../i18n/index.ts';
import { lazyExport } from '../../util/lazy-export.ts';
import { unusedClusterTabs } from '../datacenter/tabs.ts';
import NotFound from '../not-found.tsx';
import { nodeTabs } from './tabs.ts';

export interface NodeTabProps {
  readonly node: string;
}

const tabs: Readonly<Record<string, ComponentType<NodeTabProps>>> = {
  summary: lazy(() => import('./summary.tsx')),
  guests: lazy(() => import('./guests.tsx')),
  shell: lazy(() => import('./shell.tsx')),
  network: lazy(() => import('./network/network.tsx')),
  certificates: lazy(() => import('./certificates/certificates-page.tsx')),
  system: lazy(() => import('./system/system-page.tsx')),
  disks: lazy(() => import('./disks/disks.tsx')),
  'disks?part=pools': lazyExport(() => import('./disks/pools.tsx'), 'Pools'),
  'disks?part=multipath': lazy(() => import('../san/multipath.tsx')),
  ceph: lazy(() => import('../ceph/ceph-page.tsx')),
  updates: lazyExport(() => import('./updates/available.tsx'), 'Available'),
  'updates?part=history': lazyExport(() => import('./updates/history.tsx'), 'History'),
  repositories: lazy(() => import('./updates/repositories.tsx')),
  firewall: lazy(() => import('./firewall.tsx')),
  tasks: lazy(() => import('./tasks.tsx')),
  logs: lazyExport(() => import('../logs/system-log.tsx'), 'SystemLog'),
  'logs?part=access': lazyExport(() => import('../logs/access-log.tsx'), 'AccessLog'),
  'logs?part=report': lazy(() => import('../logs/system-report.tsx')),
};

const NodeActions = lazy(() => import('./system/node-actions.tsx'));
const MaintenanceBadge = lazyExport(() => import('./system/node-actions.tsx'), 'MaintenanceBadge');

export default function NodePage() {
  const t = useT();
  const { node = '' } = useParams();
  const tab = useOpenTab(tabs);
  const { rows, loaded } = useResources();
  useSession();
  const row = rows.find((resource) => resource.type === 'node' && resource.node === node);
  if (!row) return loaded ? <NotFound what={t('node.notFound', { node })} /> : <Loading />;
  const Tab = tabs[tab];
  if (!Tab) return <Navigate to={`/node/${node}/summary`} replace />;
  const offered = nodeTabs(t, unusedClusterTabs(rows).includes('ceph'));
  // A user who may not read the system log gets the report instead.
  const allowed = offered.find(({ key }) => key.startsWith(tab))?.key ?? 'summary';
  if (allowed !== tab) return <RedirectIfDenied to={`/node/${node}/${allowed}`} />;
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
      tabs={offered}
      tab={tab}
    >
      <UnlessOffline key={tab} node={tab === 'guests' ? undefined : node}>
        <Tab node={node} />
      </UnlessOffline>
    </ObjectPage>
  );
}
