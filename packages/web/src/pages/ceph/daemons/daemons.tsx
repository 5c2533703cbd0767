import { Button } from '@patternfly/react-core';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { Badge } from '../../../components/badge.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { Polled } from '../polled.tsx';
import { useCeph } from '../use-ceph.ts';
import { ControlDialog, controlEntries, type Daemon, serviceName } from './control.tsx';
import { CreateDaemonDialog, DestroyDaemonDialog } from './daemon-dialogs.tsx';
import { type DaemonKind, type DaemonRow, daemonKinds } from './daemon-kinds.ts';
import { daemonTitles, RollingRestartDialog } from './rolling-restart-dialog.tsx';

/** Lists the monitors, managers and metadata servers. */
export function Daemons() {
  return (
    <div className="ry-ceph-stack ry-ceph-page">
      <DaemonPanel type="mon" />
      <DaemonPanel type="mgr" />
      <DaemonPanel type="mds" />
    </div>
  );
}

type Open =
  | { readonly action: 'create' | 'rolling' }
  | { readonly action: 'stop' | 'restart' | 'destroy'; readonly daemon: Daemon & { type: DaemonKind } };

function DaemonPanel({ type }: { type: DaemonKind }) {
  const t = useT();
  const { apiNode, onlyNode, onlineNodes, mayModify } = useCeph();
  const [open, setOpen] = useState<Open>();
  const kind = daemonKinds[type];
  const answer = useCall(kind.list, { node: apiNode }, { everyMs: 10_000 });
  const close = () => setOpen(undefined);
  const daemonOf = ({ name, host = name }: DaemonRow) => ({ type, id: name, host });
  const entries = (row: DaemonRow): MenuEntry[] => {
    if (!mayModify) return [];
    const daemon = daemonOf(row);
    const offline = onlineNodes.includes(daemon.host)
      ? undefined
      : t('node.isOffline', { node: daemon.host });
    const isRunning = row.state !== 'stopped' && row.state !== 'unknown';
    const onClick = () => setOpen({ action: 'destroy', daemon });
    return [
      ...controlEntries(t, daemon, { isRunning, offline }, (action) => setOpen({ action, daemon })),
      { key: 'destroy', label: t('ceph.destroy'), danger: true, divided: true, onClick },
    ];
  };
  const actions = (
    <>
      <Button size="sm" variant="secondary" onClick={() => setOpen({ action: 'create' })}>
        {t(kind.createLabel)}
      </Button>
      {onlyNode === undefined && answer.data?.length ? (
        <Button size="sm" variant="secondary" onClick={() => setOpen({ action: 'rolling' })}>
          {t('ceph.rolling')}
        </Button>
      ) : null}
    </>
  );
  return (
    <Panel title={t(daemonTitles[type])} className="ry-ceph-daemons" actions={mayModify ? actions : null}>
      <Polled<readonly DaemonRow[]> answer={answer}>
        {(rows) => (
          <DataTable<DaemonRow>
            inline
            label={t(daemonTitles[type])}
            rows={rows.filter(({ host }) => host === (onlyNode ?? host))}
            rowKey={({ name }) => name}
            initialSort={{ key: 'name' }}
            columns={columnsOf(t)}
            menu={{ nameOf: (row) => serviceName(daemonOf(row)), entries }}
            empty={<Empty title={t('ceph.noDaemons')}>{t(kind.about)}</Empty>}
          />
        )}
      </Polled>
      {open?.action === 'create' ? <CreateDaemonDialog type={type} onClose={close} /> : null}
      {open?.action === 'rolling' ? <RollingRestartDialog type={type} onClose={close} /> : null}
      {open?.action === 'destroy' ? <DestroyDaemonDialog daemon={open.daemon} onClose={close} /> : null}
      {open?.action === 'stop' || open?.action === 'restart' ? (
        <ControlDialog action={open.action} daemon={open.daemon} onClose={close} />
      ) : null}
    </Panel>
  );
}

function DaemonState({ row: { state, quorum, fs_name: fileSystem } }: { row: DaemonRow }) {
  const t = useT();
  if (state === 'unknown') return <Badge tone="quiet">{t('state.unknown')}</Badge>;
  if (state === 'stopped') return <Badge tone="bad">{t('ceph.down')}</Badge>;
  if (quorum === 0) return <Badge tone="warn">{t('ceph.notInQuorum')}</Badge>;
  if (state === 'running') return <Badge tone="good">{t('state.running')}</Badge>;
  if (state.includes('standby')) return <Badge tone="good">{t('ceph.standby')}</Badge>;
  // A metadata server passes through states such as up:replay while it takes over.
  if (!state.endsWith('active')) return <Badge tone="info">{state}</Badge>;
  return <Badge tone="good">{[t('ceph.active'), fileSystem].filter(Boolean).join(': ')}</Badge>;
}

const columnsOf = (t: Translate): Column<DaemonRow>[] => [
  { key: 'name', title: t('column.name'), sort: ({ name }) => name, render: ({ name }) => name },
  { key: 'host', title: t('column.node'), wide: true, sort: ({ host }) => host, render: ({ host }) => host },
  {
    key: 'state',
    title: t('column.status'),
    width: 'min(12rem, 40vw)',
    render: (row) => <DaemonState row={row} />,
  },
  {
    key: 'address',
    title: t('column.ip'),
    width: '14rem',
    wide: true,
    render: ({ addr }) => <span className="ry-id">{addr?.replace(/\/\d+$/, '')}</span>,
  },
  {
    key: 'version',
    title: t('word.version'),
    width: '7rem',
    wide: true,
    render: (row) => row.ceph_version_short,
  },
];
