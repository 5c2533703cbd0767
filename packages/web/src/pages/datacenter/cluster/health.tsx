import type { ResultOf } from '@ryokan/api/method.ts';
import { clusterHealth } from '@ryokan/api/methods/cluster/cluster-health.ts';
import { useCall } from '../../../api/query.ts';
import { Badge } from '../../../components/badge.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { everyMs } from './use-cluster.ts';

type Health = ResultOf<typeof clusterHealth>;
type Member = Health['members'][number];

/**
 * An etcd fsync latency above this threshold is flagged as slow. The node's own warning uses the same
 * threshold.
 */
const slowFsyncMs = 100;

/**
 * Shows the health of the etcd members that store the cluster config: role, latency, database size and
 * certificate expiry.
 */
export function ClusterHealth() {
  const t = useT();
  const query = useCall(clusterHealth, {}, { everyMs });
  return (
    <Panel title={t('cluster.health')} className="ry-span">
      <Loaded answer={query}>{(health) => <HealthTable {...health} />}</Loaded>
      <p className="ry-subtle">{t('cluster.healthAbout')}</p>
    </Panel>
  );
}

function HealthTable({ leader, members }: Health) {
  const t = useT();
  const format = useFormat();
  const time = (milliseconds: number | undefined) =>
    milliseconds === undefined ? '' : t('cluster.milliseconds', { time: format.number(milliseconds, 1) });
  const columns: Column<Member>[] = [
    { key: 'name', title: t('column.name'), sort: ({ name }) => name, render: ({ name }) => name },
    {
      key: 'role',
      title: t('cluster.role'),
      width: 'min(9rem, 30vw)',
      render: ({ name, online, vote, failure }) =>
        online !== 1 ? (
          <Badge tone="bad" title={failure}>
            {t('state.offline')}
          </Badge>
        ) : name === leader ? (
          <Badge tone="good">{t('cluster.leader')}</Badge>
        ) : (
          <Badge tone={vote === 1 ? 'good' : 'info'}>
            {t(vote === 1 ? 'cluster.follower' : 'cluster.synchronizing')}
          </Badge>
        ),
    },
    {
      key: 'round-trip',
      title: t('cluster.roundTrip'),
      numeric: true,
      width: '9rem',
      wide: true,
      sort: (member) => member['round-trip'],
      render: (member) => time(member['round-trip']),
    },
    {
      key: 'fsync',
      title: t('cluster.fsync'),
      numeric: true,
      width: 'min(9rem, 28vw)',
      sort: ({ fsync }) => fsync,
      render: ({ fsync = 0 }) =>
        fsync > slowFsyncMs ? <Badge tone="warn">{time(fsync)}</Badge> : time(fsync || undefined),
    },
    {
      key: 'size',
      title: t('cluster.database'),
      numeric: true,
      width: '11rem',
      wide: true,
      sort: ({ used }) => used,
      render: ({ used, quota }) =>
        used === undefined || quota === undefined
          ? ''
          : t('cluster.ofQuota', { used: format.bytes(used), quota: format.bytes(quota) }),
    },
    {
      key: 'certificate',
      title: t('cluster.certificate'),
      width: '12rem',
      wide: true,
      sort: (member) => member['certificate-expiry'],
      render: (member) => {
        const expiry = member['certificate-expiry'];
        return expiry === undefined ? '' : format.dateTime(expiry);
      },
    },
  ];
  return (
    <DataTable<Member>
      inline
      label={t('cluster.health')}
      rows={members}
      rowKey={({ name }) => name}
      columns={columns}
      initialSort={{ key: 'name' }}
      empty={null}
    />
  );
}
