import { useEffect, useState } from 'react';
import { onTaskEnd } from '../../../api/live.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { UsageCell } from '../../../components/charts/meter.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import type { NodeTabProps } from '../node-page.tsx';
import type { StorageKind } from './disk-layout.ts';
import { type DiskPool, healthTone, poolKey, poolRemoval, usePools } from './pool-list.ts';
import { PoolStatusDialog } from './pool-status-dialog.tsx';

const poolTaskPattern = /^(dir(create|remove)|lvm|zfs)/;

interface Open {
  readonly what: 'status' | 'remove';
  readonly pool: DiskPool;
}

/** Table of the pools, volume groups and directories on the disks of a node. */
export function Pools({ node }: NodeTabProps) {
  const t = useT();
  const format = useFormat();
  const { pools, loaded, error, refetch } = usePools(node);
  const [open, setOpen] = useState<Open>();
  useEffect(
    () => onTaskEnd((task) => void (task.node === node && poolTaskPattern.test(task.type) && refetch())),
    [node, refetch],
  );
  if (!loaded) return <Loading />;
  const kinds: Readonly<Record<StorageKind, string>> = {
    lvmthin: 'LVM-thin',
    zfs: 'ZFS',
    directory: t('storage.folder'),
    lvm: 'LVM',
  };
  const columns: Column<DiskPool>[] = [
    { key: 'name', title: t('column.name'), sort: ({ name }) => name, render: ({ name }) => name },
    {
      key: 'kind',
      title: t('word.type'),
      width: 'min(9rem, 24vw)',
      sort: ({ kind }) => kinds[kind],
      render: ({ kind }) => kinds[kind],
    },
    {
      key: 'size',
      title: t('column.size'),
      width: '8rem',
      numeric: true,
      wide: true,
      sort: ({ size }) => size,
      render: ({ size }) => (size === undefined ? '' : format.bytes(size)),
    },
    {
      key: 'used',
      title: t('disks.allocated'),
      width: 'min(10rem, 30vw)',
      render: ({ size, used }) =>
        size && used !== undefined ? <UsageCell share={used / size} label={t('disks.allocated')} /> : '',
    },
    {
      key: 'health',
      title: t('disks.health'),
      width: '9rem',
      wide: true,
      sort: ({ health }) => health,
      render: ({ health }) => (health === undefined ? '' : <Badge tone={healthTone(health)}>{health}</Badge>),
    },
    {
      key: 'place',
      title: t('disks.device'),
      wide: true,
      render: ({ location: place }) => (
        <span className="ry-id" title={place}>
          {place}
        </span>
      ),
    },
  ];
  const entries = (pool: DiskPool): MenuEntry[] => [
    ...(pool.kind === 'zfs'
      ? [{ key: 'status', label: t('disks.status'), onClick: () => setOpen({ what: 'status', pool }) }]
      : []),
    ...(hasAreaPrivilege('nodes', 'Sys.Modify')
      ? [
          {
            key: 'remove',
            label: t('action.remove'),
            danger: true,
            reason: pool.volumes ? t('disks.hasVolumes', { count: pool.volumes }) : undefined,
            onClick: () => setOpen({ what: 'remove', pool }),
          },
        ]
      : []),
  ];
  return (
    <>
      {error ? <ErrorNotice error={error} onRetry={refetch} /> : null}
      <DataTable<DiskPool>
        label={t('disks.pools')}
        rows={pools}
        rowKey={poolKey}
        filterBy={({ name, kind, location: place }) => [name, kinds[kind], place]}
        initialSort={{ key: 'name' }}
        columns={columns}
        menu={{ nameOf: ({ name }) => name, entries }}
        empty={<Empty title={t('disks.noPools')}>{t('disks.noPoolsBody')}</Empty>}
      />
      {open?.what === 'status' ? (
        <PoolStatusDialog node={node} name={open.pool.name} onClose={() => setOpen(undefined)} />
      ) : null}
      {open?.what === 'remove' ? (
        <RemovePool node={node} pool={open.pool} onClose={() => setOpen(undefined)} />
      ) : null}
    </>
  );
}

function RemovePool({ node, pool, onClose }: { node: string; pool: DiskPool; onClose: () => void }) {
  const t = useT();
  const [{ storages, disks }, bind] = useFields({ storages: true, disks: true });
  const { name } = pool;
  return (
    <ConfirmDialog
      title={t('access.removeTitle', { name })}
      confirm={t('action.remove')}
      confirmation={{ label: t('disks.confirm', { name }), accepted: [name] }}
      onClose={onClose}
      request={poolRemoval(node, pool, { 'cleanup-config': storages, 'cleanup-disks': disks })}
    >
      <p>{t(pool.kind === 'directory' && !disks ? 'disks.removeKeeps' : 'disks.removeLoses')}</p>
      <CheckField {...bind('storages', 'pool-storages')} label={t('disks.removeStorages')} />
      <CheckField
        {...bind('disks', 'pool-disks')}
        label={t('disks.removeWipes')}
        help={t('disks.removeWipesHelp')}
      />
    </ConfirmDialog>
  );
}
