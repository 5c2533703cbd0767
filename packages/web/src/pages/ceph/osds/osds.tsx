import { Button } from '@patternfly/react-core';
import { cephOsdIn, cephOsdScrub, cephOsdTree } from '@ryokan/api/methods/ceph/osd.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { UsageCell } from '../../../components/charts/meter.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { toast } from '../../../components/feedback/toasts.tsx';
import { RootButton, useIsRoot } from '../../../components/root-button.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { type Format, useFormat } from '../../../util/use-format.ts';
import { ControlDialog, controlEntries } from '../daemons/control.tsx';
import { RollingRestartDialog } from '../daemons/rolling-restart-dialog.tsx';
import { nearFullRatio } from '../overview.tsx';
import { Polled } from '../polled.tsx';
import { refreshCeph, useCeph } from '../use-ceph.ts';
import { CreateOsdDialog, ReplaceDiskDialog } from './disk-dialogs.tsx';
import { DestroyOsdDialog, MarkOutDialog, OsdDetailsDialog } from './osd-dialogs.tsx';
import { type Osd, osdsOf } from './osd-rows.ts';

type Action = 'details' | 'stop' | 'restart' | 'out' | 'replace' | 'destroy';

export function Osds() {
  const t = useT();
  const format = useFormat();
  const { apiNode, onlyNode, mayModify } = useCeph();
  const [open, setOpen] = useState<{ action: Action; osd: Osd } | 'create' | 'restart'>();
  const entries = useEntries((action, osd) => setOpen({ action, osd }));
  const close = () => setOpen(undefined);
  const tree = useCall(cephOsdTree, { node: apiNode }, { everyMs: 10_000 });
  const usesEncryption = osdsOf(tree.data?.root.children ?? []).some(({ encrypted }) => encrypted);
  const actions = (
    <>
      <RootButton onClick={() => setOpen('create')}>{t('ceph.osd.create')}</RootButton>
      <Button variant="secondary" onClick={() => setOpen('restart')}>
        {t('ceph.rolling')}
      </Button>
    </>
  );
  return (
    <>
      <Polled answer={tree}>
        {({ root }) => (
          <DataTable<Osd>
            label={t('ceph.osds')}
            rows={osdsOf(root.children).filter(({ host }) => host === (onlyNode ?? host))}
            rowKey={({ name }) => name}
            filterBy={(osd) => [osd.name, osd.host, osd.device_class, osd.status]}
            columns={columnsOf(t, format)}
            actions={mayModify ? actions : null}
            menu={{ nameOf: ({ name }) => name, entries }}
            empty={<Empty title={t('ceph.osd.none')}>{t('ceph.osd.noneBody')}</Empty>}
          />
        )}
      </Polled>
      {open === 'create' ? <CreateOsdDialog usesEncryption={usesEncryption} onClose={close} /> : null}
      {open === 'restart' ? <RollingRestartDialog type="osd" onClose={close} /> : null}
      {typeof open === 'object' ? <ActionDialog {...open} onClose={close} /> : null}
    </>
  );
}

const dialogs = {
  details: OsdDetailsDialog,
  out: MarkOutDialog,
  replace: ReplaceDiskDialog,
  destroy: DestroyOsdDialog,
};

function ActionDialog({ action, osd, onClose }: { action: Action; osd: Osd; onClose: () => void }) {
  if (action === 'stop' || action === 'restart')
    return <ControlDialog action={action} daemon={daemonOf(osd)} onClose={onClose} />;
  const Dialog = dialogs[action];
  return <Dialog osd={osd} onClose={onClose} />;
}

const daemonOf = ({ id, host }: Osd) => ({ type: 'osd', id: String(id), host }) as const;

function useEntries(onOpen: (action: Action, osd: Osd) => void): (osd: Osd) => MenuEntry[] {
  const t = useT();
  const isRoot = useIsRoot();
  const { apiNode: node, onlineNodes, mayModify } = useCeph();
  return (osd) => {
    const { id: osdid, name } = osd;
    const isUp = osd.status === 'up';
    const offline = onlineNodes.includes(osd.host) ? undefined : t('node.isOffline', { node: osd.host });
    const rootOnly = isRoot ? undefined : t('ceph.rootOnly');
    const opens = (key: Action, label: string, reason?: string): MenuEntry => {
      return { key, label, reason, onClick: () => onOpen(key, osd) };
    };
    const calls = (label: string, call: () => Promise<unknown>, reason?: string): MenuEntry => {
      const announce = () =>
        toast({ variant: 'success', title: t('ceph.requested', { name, action: label }) });
      const onClick = () => void run(`${name} – ${label}`, () => call().then(announce)).then(refreshCeph);
      return { key: label, label, reason, onClick };
    };
    const details = opens('details', t('word.details'));
    if (!mayModify) return [details];
    const notUp = isUp ? undefined : t('ceph.osd.isDown');
    const inUse = isUp || osd.in ? t('ceph.osd.stillInUse') : undefined;
    return [
      details,
      ...controlEntries(t, daemonOf(osd), { isRunning: isUp, offline }, (action) => onOpen(action, osd)),
      osd.in
        ? opens('out', t('ceph.osd.markOut'))
        : calls(t('ceph.osd.markIn'), () => api.call(cephOsdIn, { node, osdid })),
      calls(t('ceph.osd.scrub'), () => api.call(cephOsdScrub, { node, osdid }), notUp),
      calls(t('ceph.osd.deepScrub'), () => api.call(cephOsdScrub, { node, osdid, deep: true }), notUp),
      {
        ...opens(
          'replace',
          t(osd.replacement ? 'ceph.osd.resumeReplace' : 'ceph.osd.replace'),
          rootOnly ?? offline,
        ),
        divided: true,
      },
      { ...opens('destroy', t('ceph.destroy'), rootOnly ?? inUse), danger: true },
    ];
  };
}

function OsdState({ osd }: { osd: Osd }) {
  const t = useT();
  if (osd.replacement) return <Badge tone="info">{t('ceph.osd.replacing')}</Badge>;
  if (osd.status === 'up')
    return <Badge tone={osd.in ? 'good' : 'warn'}>{t(osd.in ? 'state.running' : 'ceph.osd.upOut')}</Badge>;
  return <Badge tone="bad">{t(osd.in ? 'ceph.down' : 'ceph.osd.downOut')}</Badge>;
}

function columnsOf(t: Translate, format: Format): Column<Osd>[] {
  const text = (key: string, title: string, value: (osd: Osd) => string | undefined) => {
    return { key, title, sort: value, render: value };
  };
  const number = (
    key: 'total_space' | 'commit_latency_ms' | 'pgs' | 'crush_weight',
    title: string,
    show: (value: number) => string,
  ): Column<Osd> => ({
    key,
    title,
    width: '7rem',
    numeric: true,
    wide: true,
    sort: (osd) => osd[key],
    // Ceph reports zeros for an OSD that is down.
    render: (osd) => (osd[key] === undefined || osd.status !== 'up' ? '–' : show(osd[key])),
  });
  return [
    text('host', t('column.node'), (osd) => osd.host),
    { ...text('name', t('column.name'), (osd) => osd.name), width: '5.5rem' },
    {
      key: 'status',
      title: t('column.status'),
      width: '8.5rem',
      sort: (osd) => `${osd.status} ${osd.in}`,
      render: (osd) => <OsdState osd={osd} />,
    },
    {
      key: 'used',
      title: t('plot.used'),
      width: '9rem',
      wide: true,
      sort: (osd) => osd.percent_used,
      render: ({ percent_used: percent, total_space: size }) => (
        <UsageCell
          label={t('plot.used')}
          share={percent === undefined || !size ? undefined : percent / 100}
          warnAt={nearFullRatio}
        />
      ),
    },
    number('total_space', t('column.size'), format.bytes),
    number('commit_latency_ms', t('ceph.osd.latency'), (value) => `${format.number(value)} ms`),
    { ...text('class', t('ceph.osd.class'), (osd) => osd.device_class), width: '5.5rem', wide: true },
    { ...number('pgs', t('ceph.pgsShort'), format.number), width: '5rem' },
    { ...number('crush_weight', t('ceph.osd.weight'), (value) => format.number(value, 2)), large: true },
    { ...text('version', t('word.version'), (osd) => osd.ceph_version_short), width: '7rem', large: true },
  ];
}
