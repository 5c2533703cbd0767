import { type ComponentType, lazy, useMemo } from 'react';
import { useResources } from '../../api/hooks.ts';
import { usePermissionTable } from '../../api/privileges.ts';
import { useSession } from '../../api/session.ts';
import { ObjectPage } from '../../components/object-page.tsx';
import { useOpenTab } from '../../components/page-navigation.tsx';
import { RedirectIfDenied } from '../../components/redirect-if-denied.tsx';
import { useT } from '../../i18n/index.ts';
import { lazyExport } from '../../util/lazy-export.ts';
import { datacenterTabs, unusedClusterTabs } from './tabs.ts';

const ImportAssistant = lazy(() => import('../import/assistant/page.tsx'));

const tabs: Readonly<Record<string, ComponentType>> = {
  summary: lazy(() => import('./summary.tsx')),
  health: lazy(() => import('./health/health-page.tsx')),
  search: lazy(() => import('./search.tsx')),
  cluster: lazy(() => import('./cluster/cluster-page.tsx')),
  ha: lazy(() => import('./ha/ha-page.tsx')),
  sites: lazy(() => import('./sites/sites-page.tsx')),
  updates: lazy(() => import('./updates/cluster-update.tsx')),
  'guest-updates': lazy(() => import('./updates/guest-updates.tsx')),
  'update-jobs': lazy(() => import('./updates/update-jobs.tsx')),
  storage: lazy(() => import('./storage/storage.tsx')),
  ceph: lazy(() => import('../ceph/ceph-page.tsx')),
  images: lazy(() => import('../images/images-page.tsx')),
  protection: lazy(() => import('../protection/protection-page.tsx')),
  backups: lazy(() => import('./backup/backups-page.tsx')),
  reclaim: lazy(() => import('./reclaim/reclaim-page.tsx')),
  snapshots: lazy(() => import('./snapshots/snapshot-jobs.tsx')),
  replication: lazy(() => import('./replication/replication.tsx')),
  standby: lazy(() => import('../standby/standby-page.tsx')),
  trash: lazy(() => import('../protection/trash.tsx')),
  options: lazy(() => import('./options/options-page.tsx')),
  notifications: lazy(() => import('./notifications/notifications.tsx')),
  metrics: lazy(() => import('./metrics/metrics-page.tsx')),
  users: lazyExport(() => import('./access/users.tsx'), 'UserTable'),
  'users?part=groups': lazyExport(() => import('./access/group-table.tsx'), 'GroupTable'),
  'users?part=tokens': lazyExport(() => import('./access/users.tsx'), 'TokenTable'),
  realms: lazy(() => import('./realms/realms.tsx')),
  permissions: lazyExport(() => import('./access/permissions.tsx'), 'RuleTable'),
  'permissions?part=roles': lazyExport(() => import('./access/permissions.tsx'), 'RoleTable'),
  pools: lazy(() => import('../permissions/pools.tsx')),
  classes: lazy(() => import('../classes/classes-page.tsx')),
  power: lazy(() => import('./power/power-jobs.tsx')),
  mappings: lazy(() => import('./mappings/mappings.tsx')),
  acme: lazy(() => import('./acme/acme-page.tsx')),
  network: lazy(() => import('./node-networks.tsx')),
  sdn: lazy(() => import('./sdn/sdn-page.tsx')),
  import: ImportAssistant,
  firewall: lazy(() => import('./firewall.tsx')),
  tasks: lazy(() => import('./tasks.tsx')),
  timeline: lazy(() => import('../logs/timeline.tsx')),
  audit: lazy(() => import('./access/audit.tsx')),
};

export default function DatacenterPage() {
  const t = useT();
  const tab = useOpenTab(tabs);
  const Tab = tabs[tab];
  // The same element keeps the page from rendering at each change of a resource.
  const content = useMemo(() => Tab && <Tab />, [Tab]);
  const { rows } = useResources();
  // The views depend on the session's privileges, which the table of permissions keeps current.
  useSession();
  usePermissionTable();
  const offered = datacenterTabs(t);
  const section = offered.find(({ key }) => key === tab)?.group;
  if (!section) return <RedirectIfDenied to="/datacenter/summary" />;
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
