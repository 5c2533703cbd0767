import { Button } from '@patternfly/react-core';
import { cephPoolList } from '@ryokan/api/methods/ceph/pools.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { UsageCell } from '../../../components/charts/meter.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { type Format, useFormat } from '../../../util/use-format.ts';
import { nearFullRatio } from '../overview.tsx';
import { Polled } from '../polled.tsx';
import { useCeph } from '../use-ceph.ts';
import { CreatePoolDialog, DestroyPoolDialog, EditPoolDialog } from './pool-dialogs.tsx';
import type { Pool } from './pool-draft.ts';

export function Pools() {
  const t = useT();
  const format = useFormat();
  const { apiNode: node, mayModify } = useCeph();
  const [open, setOpen] = useState<{ action: 'create' } | { action: 'edit' | 'destroy'; pool: Pool }>();
  const close = () => setOpen(undefined);
  const entries = (pool: Pool): MenuEntry[] => [
    { key: 'edit', label: t('action.edit'), onClick: () => setOpen({ action: 'edit', pool }) },
    {
      key: 'destroy',
      label: t('ceph.destroy'),
      danger: true,
      onClick: () => setOpen({ action: 'destroy', pool }),
    },
  ];
  const create = <Button onClick={() => setOpen({ action: 'create' })}>{t('ceph.pool.create')}</Button>;
  return (
    <>
      <Polled answer={useCall(cephPoolList, { node }, { everyMs: 15_000 })}>
        {(pools) => (
          <DataTable<Pool>
            label={t('word.pools')}
            rows={pools}
            rowKey={(pool) => pool.pool_name}
            filterBy={(pool) => [pool.pool_name, pool.crush_rule_name, applicationsOf(pool)]}
            initialSort={{ key: 'name' }}
            columns={columnsOf(t, format)}
            actions={mayModify ? create : null}
            menu={{ nameOf: (pool) => pool.pool_name, entries: mayModify ? entries : () => [] }}
            empty={<Empty title={t('ceph.pool.none')}>{t('ceph.pool.noneBody')}</Empty>}
          />
        )}
      </Polled>
      {open?.action === 'create' ? <CreatePoolDialog onClose={close} /> : null}
      {open?.action === 'edit' ? <EditPoolDialog pool={open.pool} onClose={close} /> : null}
      {open?.action === 'destroy' ? <DestroyPoolDialog pool={open.pool} onClose={close} /> : null}
    </>
  );
}

const applicationsOf = (pool: Pool): string => Object.keys(pool.application_metadata ?? {}).join(', ');

const columnsOf = (t: Translate, format: Format): Column<Pool>[] => [
  { key: 'name', title: t('column.name'), sort: (pool) => pool.pool_name, render: (pool) => pool.pool_name },
  {
    key: 'redundancy',
    title: t('ceph.pool.redundancy'),
    width: '13rem',
    wide: true,
    render: ({ type, size, min_size: minimum }) =>
      t(type === 'erasure' ? 'ceph.pool.chunks' : 'ceph.pool.copies', { size, minimum }),
  },
  {
    key: 'used',
    title: t('plot.used'),
    width: 'min(9rem, 34vw)',
    sort: (pool) => pool.percent_used,
    render: (pool) => <UsageCell label={t('plot.used')} share={pool.percent_used} warnAt={nearFullRatio} />,
  },
  {
    key: 'bytes',
    title: t('ceph.raw'),
    width: '8rem',
    numeric: true,
    wide: true,
    sort: (pool) => pool.bytes_used,
    render: ({ bytes_used: bytes }) => (bytes === undefined ? '–' : format.bytes(bytes)),
  },
  {
    key: 'pgs',
    title: t('ceph.pgsShort'),
    width: '5rem',
    numeric: true,
    wide: true,
    sort: (pool) => pool.pg_num,
    render: (pool) => pool.pg_num,
  },
  {
    key: 'application',
    title: t('ceph.pool.application'),
    width: '9rem',
    wide: true,
    render: applicationsOf,
  },
  {
    key: 'rule',
    title: t('ceph.pool.rule'),
    width: '11rem',
    large: true,
    render: (pool) => pool.crush_rule_name,
  },
];
