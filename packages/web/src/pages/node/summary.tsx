import type { ResultOf } from '@ryokan/api/method.ts';
import { nodeRrddata } from '@ryokan/api/methods/node/metrics.ts';
import { nodeStatus, nodeVersion } from '@ryokan/api/methods/node/nodes.ts';
import type { TObject, TSchema } from '@ryokan/api/schema/types.ts';
import { textIn } from '@ryokan/api/text.ts';
import { lazy, Suspense } from 'react';
import { useResources } from '../../api/hooks.ts';
import { useCan } from '../../api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { isGuest } from '../../api/rows.ts';
import { Measure } from '../../components/charts/measure.tsx';
import { Strip, UsageFigure } from '../../components/charts/meter.tsx';
import type { PlotsProps } from '../../components/charts/plots.tsx';
import { PlotsSkeleton } from '../../components/charts/plots-skeleton.tsx';
import { Facts, Panel } from '../../components/facts.tsx';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { Loading } from '../../components/feedback/loading.tsx';
import { RecentFailures } from '../../components/feedback/recent-failures.tsx';
import { GuestOverview } from '../../components/guest-overview.tsx';
import { Columns } from '../../components/tables/columns.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { useFormat } from '../../util/use-format.ts';
import { useVisible } from '../../util/use-visible.ts';
import { NodeFindings, useNodeFindings } from './findings.tsx';
import type { NodeTabProps } from './node-page.tsx';

const Plots = lazy(() => import('../../components/charts/plots.tsx'));

type Status = ResultOf<typeof nodeStatus>;

/** Summary tab of a node. Users without permission to read the node's status see only its guests. */
export default function NodeSummary({ node }: NodeTabProps) {
  const can = useCan();
  return can(`/nodes/${node}`, 'Sys.Audit') ? <FullSummary node={node} /> : <GuestsOnly node={node} />;
}

function GuestsOnly({ node }: NodeTabProps) {
  const { rows } = useResources();
  return (
    <div className="ry-summary">
      <div className="ry-span">
        <GuestOverview
          node={node}
          rows={rows.filter((row) => isGuest(row) && row.node === node)}
          all={`/node/${node}/guests`}
          most={10}
        />
      </div>
    </div>
  );
}

function FullSummary({ node }: NodeTabProps) {
  const visible = useVisible();
  const { rows } = useResources();
  const { data: status, error, refetch } = useCall(nodeStatus, { node }, { everyMs: visible ? 5_000 : 0 });
  const findings = useNodeFindings(node);
  // Waiting for the findings keeps them from pushing the rest of the page down.
  if (findings.isLoading) return <Loading />;
  if (error && !status)
    return (
      <div className="ry-summary">
        <NodeFindings {...findings} />
        <ErrorNotice error={error} onRetry={refetch} />
      </div>
    );
  if (!status) return <Loading />;
  return (
    <div className="ry-summary">
      <NodeFindings {...findings} />
      <Usage status={status} />
      <Columns
        side={
          <>
            <System node={node} status={status} />
            <RecentFailures node={node} />
          </>
        }
      >
        <NodePlots node={node} />
        <GuestOverview
          node={node}
          rows={rows.filter((row) => isGuest(row) && row.node === node)}
          all={`/node/${node}/guests`}
          most={10}
        />
      </Columns>
    </div>
  );
}

function Usage({ status }: { status: Status }) {
  const t = useT();
  const format = useFormat();
  const formatUsage = (usage: { used: number; total: number }) =>
    t('summary.of', { used: format.bytes(usage.used), total: format.bytes(usage.total) });
  const share = (usage: { used: number; total: number }) =>
    usage.total > 0 ? usage.used / usage.total : undefined;
  return (
    <Strip>
      <UsageFigure
        label={t('column.cpu')}
        share={status.cpu}
        detail={t('summary.cpus', { count: status.cpuinfo.cpus })}
      />
      <UsageFigure
        label={t('column.memory')}
        share={share(status.memory)}
        detail={formatUsage(status.memory)}
        warnAt={0.95}
      />
      {status.swap.total > 0 ? (
        <UsageFigure label={t('node.swap')} share={share(status.swap)} detail={formatUsage(status.swap)} />
      ) : null}
      <UsageFigure
        label={t('node.rootfs')}
        share={share(status.rootfs)}
        detail={formatUsage(status.rootfs)}
        warnAt={0.9}
      />
    </Strip>
  );
}

function System({ node, status }: { node: string; status: Status }) {
  const t = useT();
  const format = useFormat();
  const { data: version } = useCall(nodeVersion, { node }, { staleTime: 600_000 });
  return (
    <Panel title={t('node.system')}>
      <Facts
        rows={[
          [t('column.uptime'), <Measure key="u" text={format.duration(status.uptime)} />],
          [t('plot.load'), <Measure key="l" text={status.loadavg.join(' ')} />],
          [t('node.cpuModel'), status.cpuinfo.model],
          [
            t('node.topology'),
            t('node.topologyText', {
              sockets: t('cpu.socketCount', { count: status.cpuinfo.sockets }),
              cores: t('cpu.coreCount', { count: status.cpuinfo.cores }),
              threads: t('node.threadCount', { count: status.cpuinfo.cpus }),
            }),
          ],
          [t('word.kernel'), `${status['current-kernel'].sysname} ${status['current-kernel'].release}`],
          [t('node.boot'), status['boot-info'].mode === 'efi' ? 'UEFI' : 'BIOS'],
          [
            t('node.accelerator'),
            <span key="a" title={localized(textIn(status.accelerator, 'reason') ?? '')}>
              {status.accelerator.name === 'kvm' ? t('node.kvm') : t('node.tcg')}
            </span>,
          ],
          [t('summary.qemu'), status.qemuversion],
          [t('word.version'), version?.product],
          [t('node.apiVersion'), version ? `Proxmox VE ${version.version}` : status.pveversion],
        ]}
      />
    </Panel>
  );
}

function NodePlots({ node }: NodeTabProps) {
  const t = useT();
  const plots: PlotsProps<TObject, TSchema>['plots'] = [
    {
      title: t('column.cpu'),
      unit: 'percent',
      series: [
        { key: 'cpu', label: t('plot.used') },
        { key: 'iowait', label: t('plot.iowait') },
      ],
    },
    {
      title: t('column.memory'),
      unit: 'bytes',
      series: [
        { key: 'memused', label: t('plot.used') },
        { key: 'memtotal', label: t('plot.total') },
      ],
    },
    { title: t('plot.load'), unit: 'number', series: [{ key: 'loadavg', label: t('plot.load') }] },
    {
      title: t('plot.network'),
      unit: 'rate',
      series: [
        { key: 'netin', label: t('plot.in') },
        { key: 'netout', label: t('plot.out') },
      ],
    },
  ];
  return (
    <Suspense fallback={<PlotsSkeleton titles={plots.map((plot) => plot.title)} />}>
      <Plots
        read={(timeframe) => ({ method: nodeRrddata, params: { node, timeframe, cf: 'AVERAGE' } })}
        plots={plots}
      />
    </Suspense>
  );
}
