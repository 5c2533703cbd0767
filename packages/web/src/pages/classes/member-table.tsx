/** One table of the guests of all members, with the actions for one member, for a selection and for all. */
import { Button } from '@patternfly/react-core';
import {
  type ClassMemberRow,
  type ClassSummary,
  classLogins,
  classMembers,
  classStart,
} from '@ryokan/api/methods/guests/classes.ts';
import { qemuScreen } from '@ryokan/api/methods/qemu/qemu.ts';
import { useState } from 'react';
import { Link } from 'react-router';
import { useResources } from '../../api/hooks.ts';
import { useCall } from '../../api/query.ts';
import { type Guest, guestDisplayName, isGuest, pathOf } from '../../api/rows.ts';
import { run } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { Badge } from '../../components/badge.tsx';
import { Empty } from '../../components/feedback/empty.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { StateBadge } from '../../components/object-icon.tsx';
import { type Column, DataTable } from '../../components/tables/data-table.tsx';
import { type MenuEntry, RowMenu } from '../../components/tables/row-menu.tsx';
import { currentLanguage, useT } from '../../i18n/index.ts';
import { saveFile } from '../../util/save-file.ts';
import { useFormat } from '../../util/use-format.ts';
import { useVisible } from '../../util/use-visible.ts';
import { ActionDialog, type OpenAction } from './action-dialogs.tsx';

export const refreshMs = 5000;
const thumbnailRefreshMs = 10_000;

type Row = Omit<ClassMemberRow, 'guests'> &
  Partial<ClassMemberRow['guests'][number]> & { guest?: Guest | undefined };

export function MemberTable({ summary }: { summary: ClassSummary }) {
  const t = useT();
  const { poolid, node } = summary;
  const answer = useCall(classMembers, { poolid }, { everyMs: refreshMs });
  const [open, setOpen] = useState<OpenAction>();
  const columns = useColumns();
  const guests = new Map(
    useResources()
      .rows.filter(isGuest)
      .map((guest) => [guest.vmid, guest]),
  );
  const rowsOf = ({ guests: own, ...member }: ClassMemberRow): Row[] =>
    own.length === 0
      ? [member]
      : own.map((entry) => ({ ...member, ...entry, guest: guests.get(entry.vmid) }));
  const presentUsers = new Set(
    answer.data?.flatMap(({ state, userid }) => (state === 'former' ? [] : userid)),
  );
  // The login of a deleted account selects the present member who has it now.
  const isSelectable = ({ state, userid }: Row) => state !== 'former' || !presentUsers.has(userid);
  const saveLogins = async (member: string[] | undefined) => {
    const { csv } = await api.call(classLogins, { poolid, member, language: currentLanguage() });
    saveFile(`${poolid.replaceAll('/', '-')}.csv`, csv, 'text/csv');
  };
  /** `member` is undefined for the whole class. The first two entries are the everyday ones. */
  const entries = (member: string[] | undefined): MenuEntry[] => {
    const opens = (kind: OpenAction['kind'], label: string): MenuEntry => ({
      key: kind,
      label,
      danger: ['reset', 'former', 'remove'].includes(kind),
      onClick: () => setOpen({ kind, member }),
    });
    const start = () => api.call(classStart, { node, poolid, member });
    return [
      {
        key: 'start',
        label: t(member ? 'classes.start' : 'classes.startAll'),
        onClick: () => void run(t('classes.startFailed'), start),
      },
      opens('shutdown', t(member ? 'classes.shutdown' : 'classes.shutdownAll')),
      {
        key: 'logins',
        label: t('classes.logins'),
        onClick: () => void run(t('classes.loginsFailed'), () => saveLogins(member)),
      },
      opens('extend', t('classes.extend')),
      opens('password', t('classes.password')),
      opens('reset', t('classes.reset')),
      ...(member ? [] : [opens('former', t('classes.removeFormer'))]),
      opens('remove', t(member ? 'action.remove' : 'classes.removeClass')),
    ];
  };
  const buttons = (member: string[] | undefined) => {
    const all = entries(member);
    return (
      <>
        {all.slice(0, 3).map(({ key, label, onClick }) => (
          <Button key={key} size="sm" variant="secondary" onClick={onClick}>
            {label}
          </Button>
        ))}
        <RowMenu label={t('classes.more')} entries={all.slice(3)} />
      </>
    );
  };
  return (
    <>
      <Loaded answer={answer}>
        {(members) => (
          <DataTable<Row>
            label={t('classes.members')}
            rows={members.flatMap(rowsOf)}
            rowKey={(row) => `${row.poolid}/${row.vmid}`}
            filterBy={({ userid, name, vmid }) => [userid, name, vmid]}
            initialSort={{ key: 'member' }}
            columns={columns}
            menu={{
              nameOf: ({ member }) => member,
              entries: (row) =>
                isSelectable(row)
                  ? entries([row.member])
                  : entries(undefined).filter(({ key }) => key === 'former'),
            }}
            selection={{
              isSelectable,
              labelOf: ({ member }) => member,
              actions: (rows) => buttons([...new Set(rows.map(({ member }) => member))]),
            }}
            actions={buttons(undefined)}
            empty={<Empty title={t('classes.noMembers')}>{t('classes.noMembersBody')}</Empty>}
          />
        )}
      </Loaded>
      {open ? <ActionDialog summary={summary} action={open} onClose={() => setOpen(undefined)} /> : null}
    </>
  );
}

function useColumns(): Column<Row>[] {
  const t = useT();
  const format = useFormat();
  return [
    {
      key: 'screen',
      title: t('tab.console'),
      width: '136px',
      wide: true,
      render: ({ guest }) => guest && <Thumbnail guest={guest} />,
    },
    {
      key: 'member',
      title: t('classes.member'),
      sort: ({ member }) => member,
      render: ({ member, name }) => (
        <>
          <div className="ry-ellipsis">{name}</div>
          <div className="ry-id ry-ellipsis">{member}</div>
        </>
      ),
    },
    {
      key: 'guest',
      title: t('classes.guest'),
      wide: true,
      sort: ({ vmid }) => vmid,
      render: ({ guest }) => guest && <Link to={`${pathOf(guest)}/summary`}>{guestDisplayName(guest)}</Link>,
    },
    {
      key: 'state',
      title: t('classes.state'),
      sort: ({ state, guest }) => `${state} ${guest?.status}`,
      render: ({ state, guest }) => (
        <>
          {guest ? <StateBadge row={guest} /> : null}{' '}
          {state === 'ready' ? null : (
            <Badge tone="warn">{t(state === 'former' ? 'classes.former' : 'classes.incomplete')}</Badge>
          )}
        </>
      ),
    },
    { key: 'port', title: t('classes.port'), width: '110px', wide: true, render: ({ port }) => port },
    {
      key: 'end',
      title: t('quotas.end'),
      wide: true,
      sort: ({ end }) => end,
      render: ({ end }) => (end === undefined ? '' : format.dateTime(end)),
    },
  ];
}

/** Only the rows in view are rendered, so only their screens are requested. A container has no screen. */
function Thumbnail({ guest }: { guest: Guest }) {
  const t = useT();
  const { node, vmid } = guest;
  const isRunning = guest.status === 'running';
  const hasScreen = isRunning && guest.type === 'qemu' && !guest.lock;
  const enabled = useVisible() && hasScreen;
  const { data, error } = useCall(qemuScreen, { node, vmid }, { enabled, everyMs: thumbnailRefreshMs });
  return (
    <Link
      className="ry-thumbnail"
      to={`${pathOf(guest)}/console`}
      aria-label={t('classes.consoleOf', { guest: guestDisplayName(guest) })}
    >
      {hasScreen && data?.screenshot && !error ? (
        <img src={`data:image/png;base64,${data.screenshot}`} alt="" />
      ) : (
        <samp aria-hidden>{isRunning ? '>_' : ''}</samp>
      )}
    </Link>
  );
}
