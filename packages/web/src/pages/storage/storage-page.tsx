import { storageList } from '@ryokan/api/methods/storage/storage.ts';
import { lazy, Suspense } from 'react';
import { Navigate, useNavigate, useParams } from 'react-router';
import { useResources } from '../../api/hooks.ts';
import { useCall } from '../../api/query.ts';
import { hasAreaPrivilege } from '../../api/session.ts';
import { Loading } from '../../components/feedback/loading.tsx';
import { UnlessOffline } from '../../components/feedback/unless-offline.tsx';
import { ObjectIcon, StateBadge } from '../../components/object-icon.tsx';
import { ObjectPage } from '../../components/object-page.tsx';
import { useT } from '../../i18n/index.ts';
import NotFound from '../not-found.tsx';
import { StorageContent } from './content.tsx';
import { StorageSummary } from './summary.tsx';
import { contentTypes, storageTabs } from './tabs.ts';

const ObjectPermissions = lazy(() => import('../permissions/object-permissions.tsx'));

const Trash = lazy(() => import('../protection/trash.tsx'));

const StorageActions = lazy(() => import('../datacenter/storage/storage-actions.tsx'));

/** Menu for editing or removing the datacenter-level definition of the storage. */
function DefinitionActions({ storage }: { storage: string }) {
  const navigate = useNavigate();
  const { data } = useCall(storageList, {});
  const definition = data?.find((entry) => entry.storage === storage);
  if (!definition) return null;
  return (
    <Suspense fallback={null}>
      <StorageActions definition={definition} onRemoved={() => navigate('/datacenter/storage')} />
    </Suspense>
  );
}

export default function StoragePage() {
  const t = useT();
  const { node = '', storage = '', tab = '' } = useParams();
  const { rows, loaded } = useResources();
  const row = rows.find(
    (resource) => resource.type === 'storage' && resource.node === node && resource.storage === storage,
  );
  if (!row) return loaded ? <NotFound what={t('storage.notFound', { storage, node })} /> : <Loading />;
  const tabs = storageTabs(t, row.content ?? '');
  if (!tabs.some((entry) => entry.key === tab))
    return <Navigate to={`/storage/${node}/${storage}/summary`} replace />;
  const content = contentTypes.find((entry) => entry.type === tab);
  return (
    <ObjectPage
      key={row.id}
      icon={<ObjectIcon row={row} bare />}
      title={storage}
      facts={
        <>
          <StateBadge row={row} />
          <span className="ry-subtle">{t('guest.onNode', { node })}</span>
        </>
      }
      actions={
        hasAreaPrivilege('storage', 'Datastore.Allocate') ? <DefinitionActions storage={storage} /> : null
      }
      basePath={`/storage/${node}/${storage}`}
      tabs={tabs}
      tab={tab}
    >
      <UnlessOffline key={tab} node={tab === 'permissions' ? undefined : node}>
        {tab === 'permissions' ? (
          <ObjectPermissions path={`/storage/${storage}`} />
        ) : tab === 'set-aside' ? (
          <Suspense fallback={<Loading />}>
            <Trash place={{ node, storage }} />
          </Suspense>
        ) : content ? (
          <StorageContent key={content.type} node={node} storage={storage} content={content.type} />
        ) : (
          <StorageSummary node={node} storage={storage} row={row} />
        )}
      </UnlessOffline>
    </ObjectPage>
  );
}
