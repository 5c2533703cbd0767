import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import type { ResultOf } from '@ryokan/api/method.ts';
import { haResourceDelete } from '@ryokan/api/methods/ha/ha.ts';
import { haFence, haMaintenance, haStatus } from '@ryokan/api/methods/ha/ha-status.ts';
import { textIn } from '@ryokan/api/text.ts';
import { lazy, Suspense, useState } from 'react';
import { Link } from 'react-router';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useOfflineNodeNames, useResources } from '../../../api/hooks.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { type Guest, isGuest, pathOf } from '../../../api/rows.ts';
import { api, hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { toastError } from '../../../components/feedback/toasts.tsx';
import { HaState, useHaStateText } from '../../../components/ha-state.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { Arming } from './arming.tsx';
import { BalancePlan } from './balance-plan.tsx';
import { urgencyOf } from './failover.ts';
import { FailoverStatus } from './failover-status.tsx';
import { RecoverNow } from './recover-now.tsx';
import ResourceDialog from './resource-dialog.tsx';
import { Rules } from './rules.tsx';
import { sidOf } from './sid.ts';
import { WhatIfDialog } from './what-if-dialog.tsx';

const ReplicationDialog = lazy(() => import('../replication/replication-dialog.tsx'));

type Row = ResultOf<typeof haStatus>[number];

/** Poll frequently, so that users can follow a failover as it happens. */
const everyMs = 2000;

type OpenDialog =
  | { readonly what: 'add' }
  | { readonly what: 'replicate'; readonly vmid: number }
  | { readonly what: 'edit' | 'remove'; readonly row: Row }
  | { readonly what: 'fails' | 'maintenance' | 'fence'; readonly node: string };

function Advice({ row }: { row: Row }) {
  const advice = textIn(row, 'advice');
  return advice ? <Alert isInline variant="warning" className="ry-span" title={localized(advice)} /> : null;
}

/** The HA page. Lists the guests that fail over to another node and the nodes that manage them. */
export default function HighAvailabilityPage() {
  const t = useT();
  const query = useCall(haStatus, {}, { everyMs });
  const { rows } = useResources();
  const [open, setOpen] = useState<OpenDialog>();
  const guests = new Map(rows.filter(isGuest).map((guest) => [sidOf(guest), guest]));
  const close = () => setOpen(undefined);
  return (
    <Loaded answer={query.error ? { ...query, data: query.data?.map(withUnknownState) } : query}>
      {(all) => (
        <div className="ry-summary">
          {all.map((row) => (
            <Advice key={row.id} row={row} />
          ))}
          <Panel
            title={t('ha.resources')}
            className="ry-span"
            actions={
              mayChange() ? (
                <Button icon={<PlusIcon />} onClick={() => setOpen({ what: 'add' })}>
                  {t('ha.add')}
                </Button>
              ) : null
            }
          >
            <Resources rows={all.filter(({ type }) => type === 'service')} guests={guests} onOpen={setOpen} />
          </Panel>
          <Panel
            title={t('summary.nodes')}
            className="ry-span"
            actions={
              <>
                <RecoverNow />
                <Arming />
              </>
            }
          >
            <Nodes rows={all} onOpen={setOpen} />
          </Panel>
          <Rules />
          <BalancePlan />
          {open?.what === 'add' ? <ResourceDialog onClose={close} /> : null}
          {open?.what === 'edit' ? <ResourceDialog row={open.row} onClose={close} /> : null}
          <Suspense fallback={null}>
            {open?.what === 'replicate' ? <ReplicationDialog vmid={open.vmid} onClose={close} /> : null}
          </Suspense>
          {open?.what === 'remove' ? (
            <ConfirmDialog
              title={t('ha.removeTitle', { name: labelOf(open.row, guests) })}
              confirm={t('action.remove')}
              onClose={close}
              request={requestOf(haResourceDelete, { sid: open.row.sid ?? '' })}
              refresh={[haStatus]}
            >
              {t('ha.removeAbout')}
            </ConfirmDialog>
          ) : null}
          {open?.what === 'fails' ? <WhatIfDialog node={open.node} onClose={close} /> : null}
          {open?.what === 'fence' ? (
            <ConfirmDialog
              title={t('haRules.fenceTitle', { node: open.node })}
              confirm={t('haRules.fence')}
              onClose={close}
              request={requestOf(haFence, { node: open.node })}
              refresh={[haStatus]}
            >
              {t('haRules.fenceBody')}
            </ConfirmDialog>
          ) : null}
          {open?.what === 'maintenance' ? (
            <ConfirmDialog
              title={t('ha.maintenanceTitle', { node: open.node })}
              confirm={t('ha.maintenance')}
              onClose={close}
              request={requestOf(haMaintenance, { node: open.node, mode: 'enable' })}
              refresh={[haStatus]}
            >
              {t('ha.maintenanceAbout')}
            </ConfirmDialog>
          ) : null}
        </div>
      )}
    </Loaded>
  );
}

/** After a failed request, the rows of the last answer remain, but no longer claim a state. */
const withUnknownState = ({ protected: _protected, ...row }: Row): Row => ({ ...row, state: 'unknown' });

const mayChange = () => hasAreaPrivilege('nodes', 'Sys.Console');

async function endMaintenance(node: string): Promise<void> {
  await api.call(haMaintenance, { node, mode: 'disable' });
  await invalidate(haStatus);
}

function labelOf({ sid = '' }: Row, guests: ReadonlyMap<string, Guest>): string {
  const guest = guests.get(sid);
  return guest ? guestDisplayName(guest) : sid;
}

function Resources(props: {
  rows: readonly Row[];
  guests: ReadonlyMap<string, Guest>;
  onOpen: (open: OpenDialog) => void;
}) {
  const t = useT();
  const textOf = useHaStateText();
  const { rows, guests, onOpen } = props;
  return (
    <DataTable<Row>
      inline
      wraps
      label={t('ha.resources')}
      rows={rows}
      rowKey={({ id }) => id}
      initialSort={{ key: 'state' }}
      {...(rows.length > 10 ? { filterBy: (row: Row) => [labelOf(row, guests), row.node] } : {})}
      columns={[
        {
          key: 'name',
          title: t('column.name'),
          width: 'min(16rem, max(15vw, 7.5rem))',
          sort: (row) => labelOf(row, guests),
          render: (row) => {
            const guest = guests.get(row.sid ?? '');
            return guest ? <Link to={pathOf(guest)}>{guestDisplayName(guest)}</Link> : row.sid;
          },
        },
        {
          key: 'node',
          title: t('column.node'),
          width: 'min(7rem, 10vw)',
          wide: true,
          sort: ({ node }) => node,
          render: ({ node }) => node,
        },
        {
          key: 'state',
          title: t('column.status'),
          sort: urgencyOf,
          render: (row) => {
            const guest = guests.get(row.sid ?? '');
            const replicate = () => guest && onOpen({ what: 'replicate', vmid: guest.vmid });
            return <FailoverStatus row={row} guest={guest} onReplicate={replicate} />;
          },
        },
        {
          key: 'wanted',
          title: t('ha.requested'),
          width: 'min(9rem, 13vw)',
          wide: true,
          render: ({ request_state = '' }) => textOf(request_state),
        },
      ]}
      {...(mayChange()
        ? {
            menu: {
              nameOf: (row: Row) => labelOf(row, guests),
              entries: (row: Row) => [
                { key: 'edit', label: t('action.edit'), onClick: () => onOpen({ what: 'edit', row }) },
                {
                  key: 'remove',
                  label: t('action.remove'),
                  danger: true,
                  onClick: () => onOpen({ what: 'remove', row }),
                },
              ],
            },
          }
        : {})}
      empty={<Empty title={t('ha.none')}>{t('ha.noneBody')}</Empty>}
    />
  );
}

function Nodes({ rows, onOpen }: { rows: readonly Row[]; onOpen: (open: OpenDialog) => void }) {
  const t = useT();
  // Without quorum, this node cannot tell whether the others are down or it is cut off from them.
  const hasQuorum = !rows.some(({ quorate }) => quorate === 0);
  const offline = useOfflineNodeNames();
  const agents = rows.filter(({ type }) => type === 'lrm');
  const manager = hasQuorum ? rows.find(({ type }) => type === 'master')?.node : undefined;
  return (
    <DataTable<Row>
      inline
      wraps
      label={t('summary.nodes')}
      rows={agents}
      rowKey={({ id }) => id}
      initialSort={{ key: 'node' }}
      columns={[
        {
          key: 'node',
          title: t('column.node'),
          width: 'min(32rem, 22vw)',
          sort: ({ node }) => node,
          render: ({ node }) => <Link to={`/node/${node}`}>{node}</Link>,
        },
        {
          key: 'state',
          title: t('column.status'),
          render: ({ node, state = '' }) =>
            // The manager says "unknown" of a node that it cannot reach, also after it has fenced the node.
            hasQuorum && offline.includes(node) && (state === 'unknown' || state === 'gone') ? (
              <Badge tone="bad">{t('state.offline')}</Badge>
            ) : (
              <HaState state={state} />
            ),
        },
        {
          key: 'manager',
          title: t('ha.manager'),
          width: 'min(8rem, 24vw)',
          render: ({ node }) => (node === manager ? t('word.yes') : ''),
        },
      ]}
      menu={{
        nameOf: ({ node }) => node,
        entries: ({ node, state }) => [
          { key: 'fails', label: t('ha.whatIf'), onClick: () => onOpen({ what: 'fails', node }) },
          ...(mayChange()
            ? [
                state === 'maintenance'
                  ? {
                      key: 'maintenance',
                      label: t('ha.endMaintenance'),
                      onClick: () =>
                        void endMaintenance(node).catch((error: unknown) =>
                          toastError(t('ha.endMaintenanceFailed', { node }), error),
                        ),
                    }
                  : {
                      key: 'maintenance',
                      label: t('ha.maintenance'),
                      onClick: () => onOpen({ what: 'maintenance', node }),
                    },
              ]
            : []),
          ...(mayChange() && hasAreaPrivilege('nodes', 'Sys.PowerMgmt') && agents.length > 1
            ? [
                {
                  key: 'fence',
                  label: t('haRules.fence'),
                  danger: true,
                  onClick: () => onOpen({ what: 'fence', node }),
                },
              ]
            : []),
        ],
      }}
      empty={<Empty title={t('ha.noNodes')}>{t('ha.noNodesBody')}</Empty>}
    />
  );
}
