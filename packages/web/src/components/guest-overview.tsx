import { useMemo } from 'react';
import { Link } from 'react-router';
import { type Guest, hasFailed, isGuest, pathOf, type Resource } from '../api/rows.ts';
import { useT } from '../i18n/index.ts';
import { useGuestRowMenu } from '../pages/guest/actions/use-row-menu.ts';
import { useFormat } from '../util/use-format.ts';
import { Measure } from './charts/measure.tsx';
import { Panel } from './facts.tsx';
import { NoGuests } from './feedback/no-guests.tsx';
import { GuestName } from './guest-name.tsx';
import { ObjectIcon, StateBadge } from './object-icon.tsx';
import { DataTable } from './tables/data-table.tsx';
import { noTrend, TrendCell } from './tables/trend-cell.tsx';

/** Failed guests come first, then those with a warning, the running ones, and the rest. */
function rankOf(guest: Guest): number {
  if (hasFailed(guest)) return 0;
  if (guest.warning !== undefined || guest['ha-frozen']) return 1;
  return guest.status === 'stopped' ? 3 : 2;
}

export function guestsToShow(rows: readonly Resource[], most: number): Guest[] {
  return rows
    .filter((row): row is Guest => isGuest(row) && !row.template)
    .sort((a, b) => rankOf(a) - rankOf(b) || a.vmid - b.vmid)
    .slice(0, most);
}

/**
 * Lists the first few guests of a node or the datacenter with their resource usage, and links to the full
 * list.
 */
export function GuestOverview(props: {
  rows: readonly Resource[];
  node?: string;
  /** Path of the page that lists all guests. */
  all: string;
  /** Maximum number of guests to show. */
  most: number;
}) {
  const { rows, node, all, most } = props;
  const t = useT();
  const format = useFormat();
  const menu = useGuestRowMenu();
  const shown = useMemo(() => guestsToShow(rows, most), [rows, most]);
  const dash = <span className="ry-subtle">–</span>;
  if (!rows.some(isGuest))
    return (
      <Panel title={t('summary.guests')}>
        <NoGuests {...(node === undefined ? {} : { node })} />
      </Panel>
    );
  return (
    <Panel title={t('summary.guests')} actions={<Link to={all}>{t('summary.allGuests')}</Link>}>
      <DataTable<Guest>
        inline
        label={t('summary.guests')}
        rows={shown}
        rowKey={(guest) => guest.id}
        empty={null}
        menu={menu}
        columns={[
          {
            key: 'name',
            title: t('column.name'),
            render: (guest) => (
              <Link to={pathOf(guest)} className="ry-object-link">
                <ObjectIcon row={guest} bare />
                <span className="ry-ellipsis">
                  <GuestName guest={guest} />
                </span>
              </Link>
            ),
          },
          {
            key: 'status',
            title: t('column.status'),
            width: '7.5rem',
            render: (guest) => <StateBadge row={guest} />,
          },
          {
            key: 'ip',
            title: t('column.ip'),
            width: '8.5rem',
            large: true,
            render: (guest) => (guest.ip ? <span className="ry-measure">{guest.ip}</span> : dash),
          },
          {
            key: 'cpu',
            title: t('column.cpu'),
            width: '7rem',
            wide: true,
            render: (guest) =>
              guest.status === 'stopped' ? (
                noTrend
              ) : (
                <TrendCell vmid={guest.vmid} of="cpu" share={guest.cpu} />
              ),
          },
          {
            key: 'memory',
            title: t('column.memory'),
            width: '7rem',
            wide: true,
            render: (guest) =>
              guest.status === 'stopped' ? (
                noTrend
              ) : (
                <TrendCell
                  vmid={guest.vmid}
                  of="mem"
                  share={guest.maxmem ? (guest.mem ?? 0) / guest.maxmem : undefined}
                />
              ),
          },
          {
            key: 'uptime',
            title: t('column.uptime'),
            width: '8rem',
            numeric: true,
            large: true,
            render: (guest) => (guest.uptime ? <Measure text={format.duration(guest.uptime)} /> : dash),
          },
        ]}
      />
    </Panel>
  );
}
