import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import { storageList } from '@ryokan/api/methods/storage/storage.ts';
import { useState } from 'react';
import { Link } from 'react-router';
import { useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import type { Resource } from '../../../api/rows.ts';
import { may } from '../../../api/session.ts';
import { UseCell } from '../../../components/charts/meter.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { storageTypeName } from '../../../util/storage-type.ts';
import { contentTypes } from '../../storage/tabs.ts';
import { type OpenDefinition, StorageDefinitionDialog, storageEntries } from './storage-actions.tsx';
import { placeOf } from './storage-definition.ts';
import { type StorageDefinition, StorageDialog } from './storage-dialog.tsx';

/** Page that lists the storage definitions of the datacenter and the nodes that each one is available on. */
export default function DatacenterStorage() {
  const t = useT();
  const answer = useCall(storageList, {});
  const { rows } = useResources();
  const [adding, setAdding] = useState(false);
  const [open, setOpen] = useState<OpenDefinition>();
  const mayDefine = may('storage', 'Datastore.Allocate');
  const nodesOf = (storage: string) =>
    rows.filter((row) => row.type === 'storage' && row.storage === storage);
  return (
    <>
      <Loaded answer={answer}>
        {(storages) => (
          <DataTable<StorageDefinition>
            label={t('tab.storage')}
            rows={storages}
            rowKey={(one) => one.storage}
            filterBy={(one) => [one.storage, one.type, one.content]}
            initialSort={{ key: 'storage' }}
            empty={<Empty title={t('storage.none')} />}
            actions={
              mayDefine ? (
                <Button size="sm" icon={<PlusIcon />} onClick={() => setAdding(true)}>
                  {t('storage.add')}
                </Button>
              ) : null
            }
            columns={[
              {
                key: 'storage',
                title: t('column.name'),
                sort: (one) => one.storage,
                render: (one) => (
                  <>
                    <StorageLink name={one.storage} on={nodesOf(one.storage)[0]} />
                    {Number(one.disable ?? 0) ? (
                      <span className="ry-subtle"> {t('storage.disabled')}</span>
                    ) : null}
                  </>
                ),
              },
              {
                key: 'type',
                title: t('storage.type'),
                width: 'min(8rem, 24vw)',
                sort: (one) => storageTypeName(one.type, t),
                render: (one) => storageTypeName(one.type, t),
              },
              {
                key: 'content',
                title: t('storage.content'),
                wide: true,
                render: (one) => (
                  <span title={contentNames(one.content, t)}>{contentNames(one.content, t)}</span>
                ),
              },
              {
                key: 'path',
                title: t('storage.place'),
                wide: true,
                render: (one) => (
                  <span className="ry-id" title={placeOf(one)}>
                    {placeOf(one)}
                  </span>
                ),
              },
              {
                key: 'used',
                title: t('storage.space'),
                width: 'min(9rem, 30vw)',
                sort: (one) => usedShare(nodesOf(one.storage)),
                render: (one) => (
                  <UseCell share={usedShare(nodesOf(one.storage))} label={t('storage.space')} warnAt={0.8} />
                ),
              },
              {
                key: 'nodes',
                title: t('summary.nodes'),
                wide: true,
                render: (one) => (
                  <span className="ry-inline-list">
                    {nodesOf(one.storage).map((row) => (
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
                render: (one) => (one.shared ? t('word.yes') : t('word.no')),
              },
            ]}
            menu={{
              nameOf: ({ storage }) => storage,
              entries: (definition) => (mayDefine ? storageEntries(t, definition, setOpen) : []),
            }}
          />
        )}
      </Loaded>
      {adding ? <StorageDialog onClose={() => setAdding(false)} /> : null}
      {open ? <StorageDefinitionDialog {...open} onClose={() => setOpen(undefined)} /> : null}
    </>
  );
}

function StorageLink({ name, on }: { name: string; on: Resource | undefined }) {
  return on ? <Link to={`/storage/${on.node}/${name}`}>{name}</Link> : <span className="ry-id">{name}</span>;
}

/**
 * Returns the used fraction of the storage on the node where it is fullest, or undefined if no node reports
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
