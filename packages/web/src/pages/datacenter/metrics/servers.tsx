import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  type MetricServerType,
  metricServerDelete,
  metricServerGet,
  metricServerList,
  metricServerStatus,
} from '@ryokan/api/methods/cluster/metric-servers.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { api, hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { typeNames } from './draft.ts';
import { ServerDialog, type StoredServer } from './server-dialog.tsx';

type Server = ResultOf<typeof metricServerList>[number];
type Open =
  | { readonly dialog: 'edit'; readonly server?: StoredServer }
  | { readonly dialog: 'remove'; readonly id: string };

/** A server shows the first of these states that any node reports. */
const statesByPriority = ['failing', 'unknown', 'waiting', 'ok'] as const;
const states = {
  failing: { tone: 'bad', label: 'metrics.state.failing' },
  unknown: { tone: 'warn', label: 'metrics.state.unknown' },
  waiting: { tone: 'info', label: 'metrics.state.waiting' },
  ok: { tone: 'good', label: 'metrics.state.ok' },
  disabled: { tone: 'quiet', label: 'word.disabled' },
} as const;

function useColumns(): Column<Server>[] {
  const t = useT();
  const { data, error } = useCall(metricServerStatus, {}, { everyMs: 5000 });
  // After a failed request, the last states no longer count.
  const statuses = error ? [] : (data ?? []);
  const withoutStatus = error ? 'unknown' : 'waiting';
  const nodesOf = ({ id }: Server) => statuses.filter((status) => status.id === id);
  const stateOf = (server: Server) =>
    server.disable
      ? 'disabled'
      : (statesByPriority.find((state) => nodesOf(server).some((node) => node.state === state)) ??
        withoutStatus);
  const problemsOf = (server: Server) =>
    nodesOf(server)
      .filter(({ state }) => state === 'failing' || state === 'unknown')
      .map(
        (status) =>
          `${status.node}: ${status.error ? localized(textIn(status, 'error') ?? '') : t('metrics.noAnswer')}`,
      )
      .join(' ');
  return [
    { key: 'id', title: t('column.name'), width: '10rem', sort: ({ id }) => id, render: ({ id }) => id },
    {
      key: 'type',
      title: t('word.type'),
      width: '9rem',
      sort: ({ type }) => type,
      render: ({ type }) => typeNames[type as MetricServerType],
    },
    {
      key: 'server',
      title: t('word.server'),
      width: '16rem',
      wide: true,
      render: ({ server, port }) => `${server.includes(':') ? `[${server}]` : server}:${port}`,
    },
    {
      key: 'state',
      title: t('column.status'),
      width: '8rem',
      sort: stateOf,
      render: (server) => (
        <Badge tone={states[stateOf(server)].tone} title={problemsOf(server)}>
          {t(states[stateOf(server)].label)}
        </Badge>
      ),
    },
    { key: 'problem', title: t('metrics.problem'), wide: true, render: problemsOf },
  ];
}

/** Lists the metric servers, and whether the metrics of all nodes reach them. */
export function MetricServers() {
  const t = useT();
  const { data, error, refetch } = useCall(metricServerList, {});
  const columns = useColumns();
  const [open, setOpen] = useState<Open>();
  const close = () => setOpen(undefined);
  const canEdit = hasAreaPrivilege('dc', 'Sys.Modify');
  if (!data) return error ? <ErrorNotice error={error} onRetry={refetch} /> : <Loading />;
  const edit = ({ id, credentials }: Server) =>
    run(t('metrics.editTitle', { name: id }), async () => {
      const config = await api.call(metricServerGet, { id });
      setOpen({ dialog: 'edit', server: { id, config, hasCredentials: credentials === 1 } });
    });
  const entries = (server: Server): MenuEntry[] => [
    { key: 'edit', label: t('action.edit'), onClick: () => void edit(server) },
    {
      key: 'remove',
      label: t('action.remove'),
      danger: true,
      onClick: () => setOpen({ dialog: 'remove', id: server.id }),
    },
  ];
  return (
    <>
      <DataTable<Server>
        label={t('metrics.servers')}
        rows={data}
        rowKey={({ id }) => id}
        filterBy={({ id, type, server }) => [id, type, server]}
        initialSort={{ key: 'id' }}
        columns={columns}
        {...(canEdit ? { menu: { nameOf: ({ id }: Server) => id, entries } } : {})}
        empty={<Empty title={t('metrics.none')}>{t('metrics.noneBody')}</Empty>}
        actions={
          canEdit ? (
            <Button icon={<PlusIcon />} onClick={() => setOpen({ dialog: 'edit' })}>
              {t('metrics.add')}
            </Button>
          ) : null
        }
      />
      {open?.dialog === 'edit' ? <ServerDialog server={open.server} onClose={close} /> : null}
      {open?.dialog === 'remove' ? (
        <ConfirmDialog
          title={t('access.removeTitle', { name: open.id })}
          confirm={t('action.remove')}
          onClose={close}
          request={requestOf(metricServerDelete, { id: open.id })}
          refresh={[metricServerList]}
        >
          <p>{t('metrics.removeBody')}</p>
        </ConfirmDialog>
      ) : null}
    </>
  );
}
