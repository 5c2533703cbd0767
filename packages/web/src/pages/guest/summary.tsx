/** Summary tab components shared by VMs and containers: usage, metrics, details and notes. */

import { formatPortSpan } from '@ryokan/api/display/port-span.ts';
import type { Method } from '@ryokan/api/method.ts';
import { lxcRrddata, qemuRrddata } from '@ryokan/api/methods/node/metrics.ts';
import type { TObject, TSchema } from '@ryokan/api/schema/types.ts';
import { textIn } from '@ryokan/api/text.ts';
import { lazy, type ReactNode, Suspense } from 'react';
import { Link } from 'react-router';
import type { GuestRef } from '../../api/guest-kinds.ts';
import { type Config, useGuestConfig } from '../../api/hooks.ts';
import { type Guest, pathOf } from '../../api/rows.ts';
import { Measure } from '../../components/charts/measure.tsx';
import { Figure, Strip, UsageFigure } from '../../components/charts/meter.tsx';
import type { PlotsProps } from '../../components/charts/plots.tsx';
import { PlotsSkeleton } from '../../components/charts/plots-skeleton.tsx';
import { Facts, Panel } from '../../components/facts.tsx';
import { Columns } from '../../components/tables/columns.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';
import { ConnectCard } from './connect-card.tsx';
import { useGuestAddresses } from './guest-addresses.ts';
import { Notes } from './notes.tsx';
import { GuestProblemAlerts } from './problem-alerts.tsx';
import { ProtectionCard } from './protection/protection-card.tsx';
import type { GuestTabProps } from './tab-props.ts';

const GuestForwards = lazy(() => import('../node/network/port-forwards.tsx'));
const StackCard = lazy(() => import('./stack/stack-card.tsx'));
const Plots = lazy(() => import('../../components/charts/plots.tsx'));

/**
 * Guest metrics from the resource list or `status/current`. Sizes are in bytes, and `cpu` is a fraction of
 * all of the guest's CPUs.
 */
export interface GuestMetrics {
  readonly cpu?: number | undefined;
  readonly mem?: number | undefined;
  readonly maxmem?: number | undefined;
  readonly swap?: number | undefined;
  readonly maxswap?: number | undefined;
  readonly disk?: number | undefined;
  readonly maxdisk?: number | undefined;
  readonly diskread?: number | undefined;
  readonly diskwrite?: number | undefined;
  readonly netin?: number | undefined;
  readonly netout?: number | undefined;
  readonly error?: string | undefined;
  readonly warning?: string | undefined;
}

type Fact = readonly [name: string, value: ReactNode] | undefined;

export function GuestSummary(
  props: GuestTabProps & {
    /** Latest status response, or undefined while loading. */
    current: (GuestMetrics & { readonly cpus?: number | undefined }) | undefined;
    facts: readonly Fact[];
    /** Additional figures to show next to CPU and memory. */
    figures?: ReactNode;
    /** Card to show above the figures. */
    card?: ReactNode;
  },
) {
  const t = useT();
  const { guest, state, current } = props;
  const { data: config } = useGuestConfig(guest);
  const running = state.status !== 'stopped' && state.status !== 'unknown';
  const metrics: GuestMetrics & { maxcpu?: number | undefined } = { ...guest, ...current };
  const count = current?.cpus ?? guest.maxcpu ?? 0;
  const known = useGuestAddresses(guest).data;
  const forwards = (known?.forwards ?? [])
    .filter((forward) => forward.state === 'active')
    .map((forward) => ({
      address: `${forward['node-address'] ?? guest.node}:${formatPortSpan(forward)}`,
      name: `→ ${formatPortSpan({ ...forward, port: forward['guest-port'] })}/${forward.proto}`,
    }));
  const forwarding: Fact =
    forwards.length > 0 ? [t('portForward.title'), <AddressList key="f" rows={forwards} />] : undefined;
  // The firewall is a view of Options, where new users do not look for it.
  const firewall: Fact = [
    t('tab.firewall'),
    <Link key="r" to={`${pathOf(guest)}/firewall`}>
      {t('word.rules')}
    </Link>,
  ];
  return (
    <div className="ry-summary">
      <GuestProblemAlerts
        guest={guest}
        state={state}
        error={textIn(guest, 'error') ?? textIn(current ?? {}, 'error')}
        // Prefer the resource list, which is updated immediately. Fall back to the status poll for warnings
        // that the list does not have yet.
        warning={textIn(guest, 'warning') ?? textIn(current ?? {}, 'warning')}
      />
      <Columns
        side={
          <>
            <Panel title={t('summary.details')}>
              <Facts rows={[...props.facts, forwarding, firewall]} />
            </Panel>
            <Notes guest={guest} text={descriptionOf(config)} isLoaded={config !== undefined} />
          </>
        }
      >
        {guest.stack && !guest.template ? (
          <Suspense>
            <StackCard guest={guest} />
          </Suspense>
        ) : null}
        {guest.template ? null : <ConnectCard guest={guest} running={running} />}
        {props.card}
        <Strip>
          <UsageFigure
            label={t('column.cpu')}
            share={running ? (metrics.cpu ?? 0) : 0}
            detail={t('summary.cpus', { count })}
          />
          <ByteUsageFigure
            label={t('column.memory')}
            used={running ? metrics.mem : 0}
            total={metrics.maxmem}
          />
          {props.figures}
          <TrafficFigures running={running} measured={metrics} />
        </Strip>
        <ProtectionCard guest={guest} state={state} />
        {known?.['may-forward'] && !guest.template ? (
          <Suspense>
            <GuestForwards guest={guest} known={known} />
          </Suspense>
        ) : null}
        <GuestPlots guest={guest} />
      </Columns>
    </div>
  );
}

const descriptionOf = (config: Config | undefined): string =>
  typeof config?.description === 'string' ? config.description.trimEnd() : '';

/** Shows the used and total bytes of a resource. */
export function ByteUsageFigure(props: {
  label: string;
  used: number | undefined;
  total: number | undefined;
}) {
  const t = useT();
  const format = useFormat();
  const { label, total = 0 } = props;
  const used = Math.min(props.used ?? 0, total);
  return (
    <UsageFigure
      label={label}
      share={total > 0 ? used / total : 0}
      detail={t('summary.of', { used: format.bytes(used), total: format.bytes(total) })}
    />
  );
}

/** Shows the total network and disk I/O of a running guest since it started. */
function TrafficFigures({ running, measured: metrics }: { running: boolean; measured: GuestMetrics }) {
  const t = useT();
  const format = useFormat();
  const pair = (first: number | undefined, second: number | undefined, names: readonly [string, string]) => (
    <dl className="ry-pair">
      {[first, second].map((value, index) => (
        <div key={names[index]}>
          <dt>{names[index]}</dt>
          <dd>{running ? <Measure text={format.bytes(value ?? 0)} /> : '–'}</dd>
        </div>
      ))}
    </dl>
  );
  return (
    <>
      <Figure
        name={t('summary.network')}
        value={pair(metrics.netin, metrics.netout, [t('plot.in'), t('plot.out')])}
      />
      <Figure
        name={t('summary.diskio')}
        value={pair(metrics.diskread, metrics.diskwrite, [t('plot.read'), t('plot.write')])}
      />
    </>
  );
}

const rrddata = { qemu: qemuRrddata, lxc: lxcRrddata } as const satisfies Record<GuestRef['type'], Method>;

function GuestPlots({ guest }: { guest: Guest }) {
  const t = useT();
  const { node, vmid } = guest;
  const plots: PlotsProps<TObject, TSchema>['plots'] = [
    { title: t('column.cpu'), unit: 'percent', series: [{ key: 'cpu', label: t('plot.used') }] },
    {
      title: t('column.memory'),
      unit: 'bytes',
      series: [
        { key: 'mem', label: t('plot.used') },
        { key: 'maxmem', label: t('plot.total') },
      ],
    },
    {
      title: t('plot.network'),
      unit: 'rate',
      series: [
        { key: 'netin', label: t('plot.in') },
        { key: 'netout', label: t('plot.out') },
      ],
    },
    {
      title: t('column.disk'),
      unit: 'rate',
      series: [
        { key: 'diskread', label: t('plot.read') },
        { key: 'diskwrite', label: t('plot.write') },
      ],
    },
  ];
  return (
    <Suspense fallback={<PlotsSkeleton titles={plots.map((plot) => plot.title)} />}>
      <Plots
        read={(timeframe) => ({
          method: rrddata[guest.type],
          params: { node, vmid, timeframe, cf: 'AVERAGE' },
        })}
        plots={plots}
      />
    </Suspense>
  );
}

/** Lists IP addresses with their interface names, one per line. */
export function AddressList({ rows }: { rows: readonly { name: string; address: string }[] }) {
  if (rows.length === 0) return <span className="ry-subtle">–</span>;
  return (
    <ul className="ry-id-list">
      {rows.map((row) => (
        <li key={`${row.name}${row.address}`}>
          <span className="ry-id">{row.address}</span> <span className="ry-subtle">{row.name}</span>
        </li>
      ))}
    </ul>
  );
}
