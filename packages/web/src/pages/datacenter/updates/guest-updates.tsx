import { Button } from '@patternfly/react-core';
import {
  guestUpdateAccept,
  guestUpdateList,
  guestUpdatesCheck,
  type GuestUpdates as Row,
} from '@ryokan/api/methods/guests/guest-updates.ts';
import { capitalized, textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { Link } from 'react-router';
import { useTasks } from '../../../api/hooks.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { guestDisplayName } from '../../../api/rows.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { GuestName } from '../../../components/guest-name.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { GuestUpdateDialog, type OpenDialog } from './guest-update-dialogs.tsx';

/** In the order of their urgency. */
const badges = {
  failed: ['bad', 'guestUpdates.state.failed'],
  updating: ['info', 'guestUpdates.state.updating'],
  pending: ['warn', 'guestUpdates.state.pending'],
  unknown: ['quiet', 'guestUpdates.state.unknown'],
  current: ['good', 'guestUpdates.state.current'],
} as const;

const checkTypes = ['guestupdatecheck', 'guestcheck'];

/** Lists the pending updates of all guests. Opening the page runs nothing in a guest. */
export default function GuestUpdates() {
  const t = useT();
  const answer = useCall(guestUpdateList, {}, { everyMs: 3000 });
  const isChecking = useTasks().some(({ type, endtime }) => checkTypes.includes(type) && !endtime);
  const [open, setOpen] = useState<OpenDialog>();
  const columns = useColumns(setOpen);
  const check = (rows?: readonly Row[]) =>
    void run(t('guestUpdates.checkFailed'), () =>
      api.call(guestUpdatesCheck, rows ? { vms: rows.map(({ vmid }) => vmid) } : {}),
    );
  const accept = async ({ node, vmid }: Row) => {
    await run(t('guestUpdates.acceptFailed'), () => api.call(guestUpdateAccept, { node, vmid }));
    await invalidate(guestUpdateList);
  };
  const entries = (row: Row): MenuEntry[] => [
    {
      key: 'update',
      label: t('guestUpdates.update'),
      onClick: () => setOpen({ kind: 'update', rows: [row] }),
    },
    { key: 'check', label: t('guestUpdates.check'), onClick: () => check([row]) },
    ...(row.kind === 'application'
      ? []
      : [{ key: 'log', label: t('guestUpdates.log'), onClick: () => setOpen({ kind: 'log', row }) }]),
    ...(row.state === 'failed'
      ? [{ key: 'accept', label: t('guestUpdates.accept'), onClick: () => void accept(row) }]
      : []),
  ];
  const selectionActions = (rows: readonly Row[]) => (
    <>
      <Button size="sm" onClick={() => setOpen({ kind: 'update', rows })}>
        {t('guestUpdates.update')}
      </Button>
      <Button size="sm" variant="secondary" onClick={() => check(rows)}>
        {t('guestUpdates.check')}
      </Button>
    </>
  );
  return (
    <>
      <Loaded answer={answer}>
        {(rows) => (
          <DataTable<Row>
            wraps
            label={t('tab.guestUpdates')}
            rows={rows}
            rowKey={({ vmid }) => String(vmid)}
            filterBy={({ vmid, name, packages = [], images = [] }) => [vmid, name, ...packages, ...images]}
            initialSort={{ key: 'guest' }}
            columns={columns}
            {...(rows.some(({ permitted }) => permitted) && {
              menu: { nameOf: guestDisplayName, entries: (row: Row) => (row.permitted ? entries(row) : []) },
              selection: {
                isSelectable: ({ permitted }: Row) => permitted === 1,
                labelOf: guestDisplayName,
                actions: selectionActions,
              },
              actions: (
                <Button isLoading={isChecking} isDisabled={isChecking} onClick={() => check()}>
                  {t('guestUpdates.check')}
                </Button>
              ),
            })}
            empty={<Empty title={t('guestUpdates.none')}>{t('guestUpdates.noneBody')}</Empty>}
          />
        )}
      </Loaded>
      {open ? <GuestUpdateDialog open={open} onClose={() => setOpen(undefined)} /> : null}
    </>
  );
}

function useColumns(open: (dialog: OpenDialog) => void): Column<Row>[] {
  const t = useT();
  return [
    {
      key: 'guest',
      title: t('word.guest'),
      width: 'min(16rem, 26vw)',
      sort: ({ vmid }) => vmid,
      render: (row) => (
        <Link to={`/${row.type}/${row.vmid}`}>
          <GuestName guest={row} />
        </Link>
      ),
    },
    {
      key: 'state',
      title: t('column.status'),
      width: 'min(10rem, 24vw)',
      sort: ({ state }) => Object.keys(badges).indexOf(state),
      render: ({ state }) => (
        <Badge tone={badges[state][0]} busy={state === 'updating'}>
          {t(badges[state][1])}
        </Badge>
      ),
    },
    {
      key: 'pending',
      title: t('guestUpdates.pending'),
      sort: ({ security = 0, updates }) => (updates === undefined ? undefined : security * 1e6 + updates),
      render: (row) => <Details row={row} onRollBack={() => open({ kind: 'rollback', row })} />,
    },
    {
      key: 'checked',
      title: t('guestUpdates.checked'),
      width: '9rem',
      wide: true,
      sort: ({ checked }) => checked,
      render: ({ checked }) => (checked ? <Time at={checked} /> : '–'),
    },
  ];
}

function Details({ row, onRollBack }: { row: Row; onRollBack: () => void }) {
  const t = useT();
  const { updates, security, held, images, packages = [] } = row;
  const counts = [
    updates !== undefined && t('guestUpdates.packages', { number: updates }),
    Boolean(updates) &&
      (security === undefined
        ? t('guestUpdates.securityUnknown')
        : t('guestUpdates.security', { number: security })),
    Boolean(held) && t('guestUpdates.held', { number: held ?? 0 }),
    Boolean(row['held-security']) && t('guestUpdates.heldSecurity', { number: row['held-security'] ?? 0 }),
    images !== undefined && t('guestUpdates.images', { number: images.length }),
    row.reboot === 1 && t('guestUpdates.needsReboot'),
  ].filter(Boolean);
  const [failure, reason] = [textIn(row, 'failure'), textIn(row, 'reason')];
  return (
    <>
      <div title={[...packages, ...(row['held-packages'] ?? []), ...(images ?? [])].join(', ')}>
        {counts.join(' · ')}
      </div>
      {reason && row.state !== 'updating' ? (
        <div className="ry-subtle">{localized(capitalized(reason))}</div>
      ) : null}
      {failure ? <div>{localized(capitalized(failure))}</div> : null}
      {row.snapshot ? (
        <Button size="sm" variant="secondary" onClick={onRollBack}>
          {t('guest.rollback')}
        </Button>
      ) : null}
    </>
  );
}
