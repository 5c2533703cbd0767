import { type ReactNode, useMemo } from 'react';
import { Link } from 'react-router';
import { condition, isGuest, labelOf, pathOf, type Resource, searchTextsOf, tagsOf } from '../../api/rows.ts';
import { type Translate, useT } from '../../i18n/index.ts';
import { useGuestRowMenu } from '../../pages/guest/actions/use-row-menu.ts';
import { useBulkSelection } from '../../pages/guest/bulk/selection.tsx';
import { useFormat } from '../../util/use-format.ts';
import { Measure } from '../charts/measure.tsx';
import { UsageCell } from '../charts/meter.tsx';
import { ObjectIcon, resourceTypeLabel, StateBadge } from '../object-icon.tsx';
import { Tags } from '../tags.tsx';
import { type Column, DataTable } from './data-table.tsx';
import { noTrend, TrendCell } from './trend-cell.tsx';

const filterBy = (t: Translate) => (row: Resource) => [
  ...searchTextsOf(row),
  row.node,
  row.ip,
  row.type,
  resourceTypeLabel(row, t),
  condition(row),
  row.lock,
];

const memoryShare = (row: Resource) => (row.maxmem ? (row.mem ?? 0) / row.maxmem : undefined);

/**
 * Shows the CPU or memory usage of a running guest or online node. Shows a dash for storages and stopped
 * guests.
 */
function Usage(props: { row: Resource; of: 'cpu' | 'mem'; share: number | undefined; label: string }) {
  const { row, of, share, label } = props;
  const idle = row.type === 'storage' || ['stopped', 'offline', 'unknown'].includes(row.status ?? 'unknown');
  if (idle) return noTrend;
  return isGuest(row) ? (
    <TrendCell vmid={row.vmid} of={of} share={share} />
  ) : (
    <UsageCell share={share} label={label} />
  );
}

function useColumns(hideNode: boolean, hasTags: boolean): Column<Resource>[] {
  const t = useT();
  const format = useFormat();
  return [
    {
      key: 'id',
      title: t('column.id'),
      width: 'min(4.5rem, 13vw)',
      sort: (row) => row.vmid,
      render: (row) => <span className="ry-measure ry-subtle">{row.vmid ?? ''}</span>,
    },
    {
      key: 'name',
      title: t('column.name'),
      sort: (row) => row['display-name'] ?? row.name ?? labelOf(row),
      render: (row) => (
        <Link to={pathOf(row)} className="ry-object-link">
          <ObjectIcon row={row} bare />
          <span className="ry-ellipsis">
            {isGuest(row) ? (row['display-name'] ?? row.name ?? row.vmid) : labelOf(row)}
            {row['display-name'] ? <span className="ry-subtle"> {row.name}</span> : null}
          </span>
        </Link>
      ),
    },
    ...(hasTags
      ? [
          {
            key: 'tags',
            title: t('guest.tags'),
            width: '10rem',
            wide: true,
            sort: (row: Resource) => row.tags,
            render: (row: Resource) => <Tags tags={tagsOf(row)} />,
          },
        ]
      : []),
    {
      key: 'status',
      title: t('column.status'),
      width: 'min(8.5rem, 28vw)',
      sort: condition,
      render: (row) => <StateBadge row={row} />,
    },
    {
      key: 'ip',
      title: t('column.ip'),
      width: '8.5rem',
      wide: true,
      sort: (row) => row.ip,
      render: (row) => (row.ip ? <span className="ry-measure">{row.ip}</span> : dash),
    },
    ...(hideNode
      ? []
      : [
          {
            key: 'node',
            clusterOnly: true,
            title: t('column.node'),
            width: '6.5rem',
            wide: true,
            sort: (row: Resource) => row.node,
            render: (row: Resource) => row.node,
          },
        ]),
    {
      key: 'cpu',
      title: t('column.cpu'),
      width: '8.5rem',
      wide: true,
      sort: (row) => row.cpu,
      render: (row) => <Usage row={row} of="cpu" share={row.cpu} label={t('column.cpu')} />,
    },
    {
      key: 'memory',
      title: t('column.memory'),
      width: '8.5rem',
      wide: true,
      sort: memoryShare,
      render: (row) =>
        isGuest(row) && row.status === 'stopped' && row.maxmem ? (
          <span className="ry-subtle">{format.bytes(row.maxmem)}</span>
        ) : (
          <Usage row={row} of="mem" share={memoryShare(row)} label={t('column.memory')} />
        ),
    },
    {
      key: 'size',
      title: t('column.disk'),
      width: '6.5rem',
      numeric: true,
      large: true,
      sort: (row) => row.maxdisk,
      render: (row) => (row.maxdisk ? <Measure text={format.bytes(row.maxdisk)} /> : dash),
    },
    {
      key: 'uptime',
      title: t('column.uptime'),
      width: '7.5rem',
      numeric: true,
      wide: true,
      sort: (row) => row.uptime,
      render: (row) => (row.uptime ? <Measure text={format.duration(row.uptime)} /> : dash),
    },
  ];
}

const dash = <span className="ry-subtle">–</span>;

const withColumn = (columns: readonly Column<Resource>[], extra: Column<Resource>): Column<Resource>[] =>
  columns
    .filter(({ key }) => !['tags', 'ip', 'size', 'uptime'].includes(key))
    .flatMap((column) => (column.key === 'name' ? [column, extra] : [column]))
    .map((column) => (column.key === 'status' ? { ...column, wide: true } : column));

/** A table of guests, nodes and storages. */
export function ResourceTable(props: {
  rows: readonly Resource[];
  label: string;
  empty: ReactNode;
  actions?: ReactNode;
  hideNode?: boolean;
  /** Shown after the name, in place of the columns that the width does not allow beside it. */
  extraColumn?: Column<Resource> | undefined;
}) {
  const t = useT();
  const filter = useMemo(() => filterBy(t), [t]);
  const { extraColumn } = props;
  const columns = useColumns(
    props.hideNode ?? false,
    props.rows.some(({ tags }) => tags),
  );
  return (
    <DataTable<Resource>
      label={props.label}
      wraps={extraColumn !== undefined}
      rows={props.rows}
      // A new guest must not inherit the selection of a removed guest with the same VMID.
      rowKey={({ id, uid }) => `${id} ${uid}`}
      filterBy={filter}
      initialSort={{ key: 'id' }}
      columns={extraColumn ? withColumn(columns, extraColumn) : columns}
      empty={props.empty}
      actions={props.actions}
      menu={useGuestRowMenu()}
      selection={useBulkSelection()}
    />
  );
}
