import { daysUntilFull } from '@ryokan/api/forecast.ts';
import { storageRrddata } from '@ryokan/api/methods/node/metrics.ts';
import { nodeStorageStatus } from '@ryokan/api/methods/storage/storage.ts';
import { lazy, Suspense } from 'react';
import { Link } from 'react-router';
import { useResources } from '../../api/hooks.ts';
import { useCall } from '../../api/query.ts';
import { pathOf, type Resource } from '../../api/rows.ts';
import { Measure } from '../../components/charts/measure.tsx';
import { Figure, Strip, UsageFigure } from '../../components/charts/meter.tsx';
import { PlotsSkeleton } from '../../components/charts/plots-skeleton.tsx';
import { Facts, Panel } from '../../components/facts.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { StateBadge } from '../../components/object-icon.tsx';
import { Columns } from '../../components/tables/columns.tsx';
import { type PlainKey, type Translate, useT } from '../../i18n/index.ts';
import { storageTypeName } from '../../util/storage-type.ts';
import { useFormat } from '../../util/use-format.ts';
import { contentTypes } from './tabs.ts';

const Plots = lazy(() => import('../../components/charts/plots.tsx'));

const features = {
  snapshots: 'storage.snapshots',
  clones: 'storage.clones',
  thin: 'storage.thin',
  shared: 'storage.shared',
} as const satisfies Readonly<Record<string, PlainKey>>;

export function StorageSummary({ node, storage, row }: { node: string; storage: string; row: Resource }) {
  const t = useT();
  const format = useFormat();
  const { data, error, refetch } = useCall(nodeStorageStatus, { node, storage });
  const total = data?.total ?? row.maxdisk ?? 0;
  const used = data?.used ?? row.disk ?? 0;
  const forecast = useForecast(node, storage, data?.avail);
  const type = data?.type ?? row.plugintype ?? '';
  const allowed = (data?.content ?? row.content ?? '').split(',');
  return (
    <div className="ry-summary">
      {error ? (
        <div className="ry-span">
          <ErrorNotice error={error} onRetry={refetch} />
        </div>
      ) : null}
      {data?.['nearly-full'] ? (
        <Alert isInline variant="danger" className="ry-span" title={t('storage.nearlyFull')}>
          {t('storage.nearlyFullBody')}
        </Alert>
      ) : null}
      <Strip>
        <UsageFigure
          label={t('storage.space')}
          share={total > 0 ? used / total : undefined}
          detail={t('summary.of', { used: format.bytes(used), total: format.bytes(total) })}
          warnAt={0.8}
        />
        <Figure
          name={t('storage.free')}
          value={data?.avail === undefined ? '–' : <Measure text={format.bytes(data.avail)} />}
          detail={forecast}
        />
        {data?.provisioned === undefined || total === 0 ? null : (
          <Figure
            name={t('storage.provisioned')}
            value={<Measure text={format.bytes(data.provisioned)} />}
            detail={t('storage.ofCapacity', { percent: format.percent(data.provisioned / total) })}
          />
        )}
        {data?.metadata === undefined ? null : (
          <UsageFigure label={t('storage.metadata')} share={data.metadata} warnAt={0.8} />
        )}
      </Strip>
      <Columns
        side={
          <Panel title={t('summary.state')}>
            <Facts
              rows={[
                [t('storage.type'), storageTypeName(type, t)],
                row.shared
                  ? [t('summary.nodes'), <StorageNodes key="n" storage={storage} />]
                  : [t('column.node'), node],
                [t('storage.shared'), row.shared ? t('word.yes') : t('word.no')],
                [
                  t('storage.features'),
                  data?.features?.map((feature) => t(features[feature])).join(', ') || undefined,
                ],
                [
                  t('storage.content'),
                  <ul key="c" className="ry-id-list">
                    {contentTypes
                      .filter((entry) => allowed.includes(entry.type))
                      .map((entry) => (
                        <li key={entry.type}>
                          <Link to={`/storage/${node}/${storage}/${entry.type}`}>{t(entry.title)}</Link>
                        </li>
                      ))}
                  </ul>,
                ],
              ]}
            />
          </Panel>
        }
      >
        <Suspense fallback={<PlotsSkeleton titles={[t('storage.space')]} />}>
          <Plots
            read={(timeframe) => ({ method: storageRrddata, params: { node, storage, timeframe } })}
            plots={[{ title: t('storage.space'), unit: 'bytes', series: spaceSeries(t) }]}
          />
        </Suspense>
      </Columns>
    </div>
  );
}

/** The tree lists a shared storage once, so this is the way to its state on each node. */
function StorageNodes({ storage }: { storage: string }) {
  const rows = useResources().rows.filter((row) => row.type === 'storage' && row.storage === storage);
  return (
    <ul className="ry-id-list">
      {rows
        .sort((a, b) => (a.id < b.id ? -1 : 1))
        .map((row) => (
          <li key={row.id}>
            <Link to={`${pathOf(row)}/summary`}>{row.node}</Link> <StateBadge row={row} />
          </li>
        ))}
    </ul>
  );
}

const spaceSeries = (t: Translate) => [
  { key: 'used', label: t('plot.used') },
  { key: 'total', label: t('plot.total') },
];

/**
 * Returns a forecast such as `Full in about 23 days`, based on the growth over the last month. Returns
 * undefined if usage is not growing.
 */
function useForecast(node: string, storage: string, free: number | undefined): string | undefined {
  const t = useT();
  const { data } = useCall(storageRrddata, { node, storage, timeframe: 'month' });
  const points = (data ?? []).map(({ time = 0, used = 0 }) => ({ time, used }));
  const days = free === undefined ? undefined : daysUntilFull(points, free);
  return days === undefined || days > 3650
    ? undefined
    : t('storage.fullIn', { count: Math.max(0, Math.round(days)) });
}
