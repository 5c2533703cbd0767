import { Button } from '@patternfly/react-core';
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
} as const satisfies Record<ReclaimableItem['kind'], Key>;

/** Lists the disks, snapshots and backups of all nodes that nothing removes automatically. */
export default function ReclaimPage() {
  const t = useT();
  const format = useFormat();
  const answer = useCall(reclaimable, {});
  const columns = useColumns();
  const [open, setOpen] = useState<{ readonly dialog: 'adopt' | 'remove'; readonly item: ReclaimableItem }>();
  const close = () => setOpen(undefined);
  const entries = (item: ReclaimableItem): MenuEntry[] => [
    ...(item.adoptable
      ? [{ key: 'adopt', label: t('reclaim.adopt'), onClick: () => setOpen({ dialog: 'adopt', item }) }]
      : []),
    {
      key: 'remove',
      label: t('action.remove'),
      danger: true,
      onClick: () => setOpen({ dialog: 'remove', item }),
    },
  ];
  return (
    <>
      <Loaded answer={answer}>
        {({ items, unchecked }) => (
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
              rowKey={({ node, vmid, name }) => `${node} ${vmid} ${name}`}
              filterBy={(item) => [item.name, item.node, String(item.vmid ?? ''), t(kinds[item.kind])]}
              initialSort={{ key: 'vmid' }}
              columns={columns}
              menu={{ nameOf: ({ name }) => name, entries }}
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
          </>
        )}
      </Loaded>
      {open?.dialog === 'adopt' ? <AdoptDialog item={open.item} onClose={close} /> : null}
      {open?.dialog === 'remove' ? <RemoveDialog item={open.item} onClose={close} /> : null}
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

function useColumns(): Column<ReclaimableItem>[] {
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
      title: t('reclaim.date'),
      width: 'min(9rem, 11vw)',
      wide: true,
      sort: ({ time }) => time,
      render: ({ time }) => (time ? <Time at={time} /> : '–'),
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
