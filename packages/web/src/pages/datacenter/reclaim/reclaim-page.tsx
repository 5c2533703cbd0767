import { Button, Title } from '@patternfly/react-core';
import {
  type ReclaimableItem,
  reclaimable,
  type UncheckedItem,
} from '@ryokan/api/methods/storage/reclaim.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { Badge } from '../../../components/badge.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { Time } from '../../../components/time.tsx';
import { type Key, useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { AdoptDialog, RemoveDialog, reasonOf } from './reclaim-dialogs.tsx';

const kinds = {
  'unused-disk': 'reclaim.kindUnused',
  'set-aside': 'reclaim.kindSetAside',
  snapshot: 'reclaim.kindSnapshot',
  backup: 'reclaim.kindBackup',
  'unknown-disk': 'column.disk',
} as const satisfies Record<ReclaimableItem['kind'], Key>;

type Removal = 'remove' | 'remove-unknown';

const keyOf = ({ node, vmid, name }: ReclaimableItem): string => `${node} ${vmid} ${name}`;
const timeOf = (item: ReclaimableItem): number | undefined => item.time ?? item['last-write'];

/** Lists the disks, snapshots and backups of all nodes that nothing removes automatically. */
export default function ReclaimPage() {
  const t = useT();
  const format = useFormat();
  const answer = useCall(reclaimable, {});
  const columns = useColumns('reclaim.date');
  const unknownColumns = useColumns('reclaim.lastWrite');
  const [open, setOpen] = useState<{ readonly dialog: 'adopt' | Removal; readonly item: ReclaimableItem }>();
  const close = () => setOpen(undefined);
  const entries =
    (removal: Removal) =>
    (item: ReclaimableItem): MenuEntry[] => [
      ...(item.adoptable
        ? [{ key: 'adopt', label: t('reclaim.adopt'), onClick: () => setOpen({ dialog: 'adopt', item }) }]
        : []),
      {
        key: 'remove',
        label: t('action.remove'),
        danger: true,
        onClick: () => setOpen({ dialog: removal, item }),
      },
    ];
  return (
    <>
      <Loaded answer={answer}>
        {({ items, unknown, unchecked }) => (
          <>
            <UncheckedAlert unchecked={unchecked} />
            {items.some(({ used }) => used) ? (
              <p className="ry-page-note ry-subtle">
                {t('reclaim.total', {
                  size: format.bytes(items.reduce((sum, { used = 0 }) => sum + used, 0)),
                })}
              </p>
            ) : null}
            <DataTable<ReclaimableItem>
              wraps
              label={t('tab.reclaim')}
              rows={items}
              rowKey={keyOf}
              filterBy={(item) => [item.name, item.node, String(item.vmid ?? ''), t(kinds[item.kind])]}
              initialSort={{ key: 'vmid' }}
              columns={columns}
              menu={{ nameOf: ({ name }) => name, entries: entries('remove') }}
              actions={
                <Button
                  variant="secondary"
                  isLoading={answer.isFetching}
                  onClick={() => void answer.refetch()}
                >
                  {t('reclaim.checkAgain')}
                </Button>
              }
              empty={
                <Empty of="volumes" title={t(unchecked.length > 0 ? 'reclaim.noneChecked' : 'reclaim.none')}>
                  {t('reclaim.noneBody')}
                </Empty>
              }
            />
            {unknown ? (
              <>
                <Title headingLevel="h2" size="lg" className="ry-page-note">
                  {t('reclaim.unknown')}
                </Title>
                <p className="ry-page-note ry-subtle">{t('reclaim.unknownBody')}</p>
                <DataTable<ReclaimableItem>
                  wraps
                  label={t('reclaim.unknown')}
                  rows={unknown}
                  rowKey={keyOf}
                  initialSort={{ key: 'vmid' }}
                  columns={unknownColumns}
                  menu={{ nameOf: ({ name }) => name, entries: entries('remove-unknown') }}
                  empty={null}
                />
              </>
            ) : null}
          </>
        )}
      </Loaded>
      {open?.dialog === 'adopt' ? <AdoptDialog item={open.item} onClose={close} /> : null}
      {open && open.dialog !== 'adopt' ? (
        <RemoveDialog item={open.item} isUnknown={open.dialog === 'remove-unknown'} onClose={close} />
      ) : null}
    </>
  );
}

function UncheckedAlert({ unchecked }: { unchecked: readonly UncheckedItem[] }) {
  const t = useT();
  const lines = new Set(
    unchecked.map((entry) => `${entry.name ? `${entry.name} (${entry.node}): ` : ''}${reasonOf(entry)}`),
  );
  return lines.size === 0 ? null : (
    <Alert className="ry-error-notice" isInline variant="warning" title={t('reclaim.incomplete')}>
      {[...lines].map((line) => (
        <div key={line}>{line}</div>
      ))}
    </Alert>
  );
}

function useColumns(timeTitle: 'reclaim.date' | 'reclaim.lastWrite'): Column<ReclaimableItem>[] {
  const t = useT();
  const format = useFormat();
  return [
    {
      key: 'vmid',
      title: 'VMID',
      width: '5.5rem',
      sort: ({ vmid }) => vmid,
      render: ({ vmid }) => vmid ?? '–',
    },
    {
      key: 'name',
      title: t('column.name'),
      sort: ({ name }) => name,
      render: (item) => (
        <>
          {item.name} {item.last ? <Badge tone="warn">{t('reclaim.last')}</Badge> : null}
          {item.active ? <Badge tone="warn">{t('reclaim.active')}</Badge> : null}
          <div className="ry-subtle">
            {t(kinds[item.kind])} · {reasonOf(item)}
          </div>
        </>
      ),
    },
    {
      key: 'node',
      clusterOnly: true,
      title: t('column.node'),
      width: 'min(7rem, 9vw)',
      wide: true,
      sort: ({ node }) => node,
      render: ({ node }) => node,
    },
    {
      key: 'time',
      title: t(timeTitle),
      width: 'min(9rem, 11vw)',
      wide: true,
      sort: timeOf,
      render: (item) => {
        const time = timeOf(item);
        return time ? <Time at={time} /> : '–';
      },
    },
    {
      key: 'size',
      title: t('column.size'),
      width: 'min(7rem, 20vw)',
      numeric: true,
      sort: ({ used }) => used,
      render: ({ used }) => (used === undefined ? '–' : format.bytes(used)),
    },
  ];
}
