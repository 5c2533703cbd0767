import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { type clusterMembershipState, clusterNodes } from '@ryokan/api/methods/cluster/cluster-config.ts';
import { type ReactNode, useState } from 'react';
import { Link } from 'react-router';
import { useCall } from '../../../api/query.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { Facts, Panel } from '../../../components/facts.tsx';
import { useIsRoot } from '../../../components/root-button.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { ClusterHealth } from './health.tsx';
import { JoinInfoDialog } from './join-info-dialog.tsx';
import { LeaveDialog } from './leave-dialog.tsx';
import { RecoverGuestsDialog } from './recover-guests-dialog.tsx';
import { RemoveNodeDialog } from './remove-node-dialog.tsx';
import { RootOnly } from './root-only.tsx';
import { type ClusterState, everyMs } from './use-cluster.ts';

type Node = ClusterState['nodes'][number];

/** Shows the cluster's name, quorum status and nodes. */
export function Members({
  cluster,
  nodes,
  standing,
}: ClusterState & { cluster: Node; standing: ResultOf<typeof clusterMembershipState> | undefined }) {
  const t = useT();
  const isRoot = useIsRoot();
  const votes = useCall(clusterNodes, {}, { everyMs }).data;
  const [open, setOpen] = useState<
    { readonly what: 'info' | 'leave' } | { readonly remove: string } | { readonly recover: string }
  >();
  const close = () => setOpen(undefined);
  const hasVote = ({ name }: Node) => votes?.find((entry) => entry.name === name)?.quorum_votes === '1';
  // At most five nodes vote. Without a witness, the second node gets a vote only when a third joins, and the
  // fourth only when a fifth joins.
  const witness = standing?.witness;
  const behind = standing?.behind.filter((name) => nodes.some((node) => node.name === name)) ?? [];
  const hasEvenNodeCount = !witness && (nodes.length === 2 || nodes.length === 4);
  const columns: Column<Node>[] = [
    {
      key: 'name',
      title: t('column.name'),
      sort: ({ name }) => name,
      render: ({ name }) => <Link to={`/node/${name}`}>{name}</Link>,
    },
    {
      key: 'address',
      title: t('cluster.address'),
      wide: true,
      sort: ({ ip }) => ip,
      render: ({ ip }) => <span className="ry-id">{ip}</span>,
    },
    {
      key: 'status',
      title: t('column.status'),
      width: '8rem',
      render: ({ online }) => (
        <Badge tone={online === 1 ? 'good' : 'bad'}>
          {t(online === 1 ? 'state.online' : 'state.offline')}
        </Badge>
      ),
    },
    {
      key: 'vote',
      title: t('cluster.vote'),
      width: '5rem',
      render: (node) => (votes ? t(hasVote(node) ? 'word.yes' : 'word.no') : ''),
    },
  ];
  return (
    <div className="ry-summary">
      <Panel title={t('tab.cluster')} className="ry-span">
        <Facts
          rows={[
            [t('cluster.name'), cluster.name],
            [
              t('cluster.quorum'),
              <Badge key="q" tone={cluster.quorate === 1 ? 'good' : 'bad'}>
                {t(cluster.quorate === 1 ? 'cluster.quorate' : 'cluster.notQuorate')}
              </Badge>,
            ],
            ...(witness ? [witnessFact(witness, t)] : []),
          ]}
        />
        {behind.length > 0 ? (
          <p className="ry-subtle">{t('cluster.behind', { nodes: behind.join(', ') })}</p>
        ) : null}
      </Panel>
      <Panel
        title={t('summary.nodes')}
        className="ry-span"
        actions={
          isRoot ? (
            <>
              <Button size="sm" variant="secondary" onClick={() => setOpen({ what: 'info' })}>
                {t('cluster.info')}
              </Button>{' '}
              <Button size="sm" variant="secondary" onClick={() => setOpen({ what: 'leave' })}>
                {t('cluster.leave')}
              </Button>
            </>
          ) : null
        }
      >
        <DataTable<Node>
          inline
          label={t('summary.nodes')}
          rows={nodes}
          rowKey={({ id }) => id}
          columns={columns}
          initialSort={{ key: 'name' }}
          menu={{
            nameOf: ({ name }) => name,
            entries: ({ name, online }) => [
              ...(hasAreaPrivilege('dc', 'Sys.Modify')
                ? [
                    {
                      key: 'recover',
                      label: t('cluster.recover'),
                      reason: online === 1 ? t('cluster.recoverOnline') : undefined,
                      onClick: () => setOpen({ recover: name }),
                    },
                  ]
                : []),
              ...(isRoot
                ? [
                    {
                      key: 'remove',
                      label: t('cluster.removeNode'),
                      danger: true,
                      reason: online === 1 ? t('cluster.removeOnline') : undefined,
                      onClick: () => setOpen({ remove: name }),
                    },
                  ]
                : []),
            ],
          }}
          empty={null}
        />
        {hasEvenNodeCount ? <p className="ry-subtle">{t('cluster.evenNodes')}</p> : null}
      </Panel>
      <ClusterHealth />
      {isRoot ? null : (
        <Panel title={t('cluster.changeMembers')} className="ry-span">
          <RootOnly
            commands={[
              [t('cluster.info'), 'pvecm token'],
              [t('cluster.removeNode'), 'pvecm delnode NODE'],
              [t('cluster.leave'), 'pvecm leave'],
            ]}
          />
        </Panel>
      )}
      {open && 'what' in open && open.what === 'info' ? <JoinInfoDialog onClose={close} /> : null}
      {open && 'what' in open && open.what === 'leave' ? (
        <LeaveDialog title={t('cluster.leave')} onClose={close} />
      ) : null}
      {open && 'recover' in open ? (
        <RecoverGuestsDialog
          node={open.recover}
          targets={nodes.filter(({ online }) => online === 1).map(({ name }) => name)}
          onClose={close}
        />
      ) : null}
      {open && 'remove' in open ? <RemoveNodeDialog node={open.remove} onClose={close} /> : null}
    </div>
  );
}

type Witness = NonNullable<ResultOf<typeof clusterMembershipState>['witness']>;

function witnessFact(
  { name, address, votes, online }: Witness,
  t: ReturnType<typeof useT>,
): [string, ReactNode] {
  const isIdle = votes === 0;
  return [
    t('cluster.witness'),
    <span key="w">
      {name} ({address}){' '}
      <Badge tone={isIdle ? 'quiet' : online === 1 ? 'good' : 'bad'}>
        {t(isIdle ? 'cluster.witnessIdle' : online === 1 ? 'state.online' : 'state.offline')}
      </Badge>
    </span>,
  ];
}
