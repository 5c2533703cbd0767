import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import { storageList } from '@ryokan/api/methods/storage/storage.ts';
import { lazy, Suspense, useState } from 'react';
import { Link, useSearchParams } from 'react-router';
import { useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import type { Resource } from '../../../api/rows.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { UsageCell } from '../../../components/charts/meter.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { storageTypeName } from '../../../util/storage-type.ts';
import { useOpenRequest } from '../../../util/use-open-request.ts';
import { contentTypes } from '../../storage/tabs.ts';
import { type OpenDefinition, StorageDefinitionDialog, storageEntries } from './storage-actions.tsx';
import { formatStorageLocation } from './storage-definition.ts';
import { type StorageDefinition, StorageDialog } from './storage-dialog.tsx';

const SanWizard = lazy(() => import('../../san/san-wizard.tsx'));

/** Page that lists the storage definitions of the datacenter and the nodes that each one is available on. */
export default function DatacenterStorage() {
  const t = useT();
  const answer = useCall(storageList, {});
  const { rows } = useResources();
  const [adding, setAdding] = useState(false);
  const [open, setOpen] = useState<OpenDefinition>();
  const [search, setSearch] = useSearchParams();
  const mayDefine = hasAreaPrivilege('storage', 'Datastore.Allocate');
  useOpenRequest(mayDefine ? ['add'] : [], () => setAdding(true));
  const nodesOf = (storage: string) =>
    rows.filter((row) => row.type === 'storage' && row.storage === storage);
  return (
    <>
      <Loaded answer={answer}>
        {(storages) => (
          <DataTable<StorageDefinition>
            label={t('tab.storage')}
            rows={storages}
            rowKey={(definition) => definition.storage}
            filterBy={(definition) => [definition.storage, definition.type, definition.content]}
            initialSort={{ key: 'storage' }}
            empty={<Empty of="storages" title={t('storage.none')} />}
            actions={
              mayDefine ? (
                <>
                  <Button size="sm" icon={<PlusIcon />} onClick={() => setAdding(true)}>
                    {t('storage.add')}
                  </Button>
                  {hasAreaPrivilege('dc', 'Sys.Modify') ? (
                    <Button
                      size="sm"
                      variant="secondary"
                      onClick={() => setSearch({ open: 'san' }, { replace: true })}
                    >
                      {t('storage.connectSan')}
                    </Button>
                  ) : null}
                </>
              ) : null
            }
            columns={[
              {
                key: 'storage',
                title: t('column.name'),
                sort: (definition) => definition.storage,
                render: (definition) => (
                  <>
                    <StorageLink name={definition.storage} on={nodesOf(definition.storage)[0]} />
                    {Number(definition.disable ?? 0) ? (
                      <span className="ry-subtle"> {t('storage.disabled')}</span>
                    ) : null}
                  </>
                ),
              },
              {
                key: 'type',
                title: t('storage.type'),
                width: 'min(8rem, 24vw)',
                sort: (definition) => storageTypeName(definition.type, t),
                render: (definition) => storageTypeName(definition.type, t),
              },
              {
                key: 'content',
                title: t('storage.content'),
                wide: true,
                render: (definition) => (
                  <span title={contentNames(definition.content, t)}>
                    {contentNames(definition.content, t)}
                  </span>
                ),
              },
              {
                key: 'path',
                title: t('word.path'),
                wide: true,
                render: (definition) => (
                  <span className="ry-id" title={formatStorageLocation(definition)}>
                    {formatStorageLocation(definition)}
                  </span>
                ),
              },
              {
                key: 'used',
                title: t('storage.space'),
                width: 'min(9rem, 30vw)',
                sort: (definition) => usedShare(nodesOf(definition.storage)),
                render: (definition) => (
                  <UsageCell
                    share={usedShare(nodesOf(definition.storage))}
                    label={t('storage.space')}
                    warnAt={0.8}
                  />
                ),
              },
              {
                key: 'nodes',
                title: t('summary.nodes'),
                wide: true,
                render: (definition) => (
                  <span className="ry-inline-list">
                    {nodesOf(definition.storage).map((row) => (
                      <Link key={row.id} to={`/storage/${row.node}/${row.storage}`}>
                        {row.node}
                      </Link>
                    ))}
                  </span>
                ),
              },
              {
                key: 'shared',
                title: t('storage.shared'),
                width: '6rem',
                wide: true,
                render: (definition) => (definition.shared ? t('word.yes') : t('word.no')),
              },
            ]}
            menu={{
              nameOf: ({ storage }) => storage,
              entries: (definition) => (mayDefine ? storageEntries(t, definition, setOpen) : []),
            }}
          />
        )}
      </Loaded>
      {search.get('open') === 'san' ? (
        <Suspense fallback={null}>
          <SanWizard onClose={() => setSearch({}, { replace: true })} />
        </Suspense>
      ) : null}
      {adding ? <StorageDialog onClose={() => setAdding(false)} /> : null}
      {open ? <StorageDefinitionDialog {...open} onClose={() => setOpen(undefined)} /> : null}
    </>
  );
}

function StorageLink({ name, on }: { name: string; on: Resource | undefined }) {
  return on ? <Link to={`/storage/${on.node}/${name}`}>{name}</Link> : <span className="ry-id">{name}</span>;
}

/**
 * Returns the highest used fraction that any node reports for the storage, or undefined if no node reports
 * its usage.
 */
function usedShare(rows: readonly Resource[]): number | undefined {
  const shares = rows.flatMap(({ disk, maxdisk }) => (disk !== undefined && maxdisk ? [disk / maxdisk] : []));
  return shares.length > 0 ? Math.max(...shares) : undefined;
}

/** Returns the translated names of the content types, such as `ISO images, Backups`. */
const contentNames = (content: string | undefined, t: Translate): string =>
  contentTypes
    .filter(({ type }) => (content ?? '').split(',').includes(type))
    .map(({ title }) => t(title))
    .join(', ');
