/** The first section of the Ceph page: health, capacity, recovery and daemons. */
import type { CephSummary } from '@ryokan/api/methods/ceph/summary.ts';
import { textIn } from '@ryokan/api/text.ts';
import { Link } from 'react-router';
import { Badge, type Tone } from '../../components/badge.tsx';
import { Measure } from '../../components/charts/measure.tsx';
import { Figure, Meter, Strip, UsageFigure } from '../../components/charts/meter.tsx';
import { Facts, Panel } from '../../components/facts.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { useFormat } from '../../util/use-format.ts';
import { HealthPanel } from './health-panel.tsx';
import { InstallNotice } from './setup/install.tsx';
import { SetupRun } from './setup/setup-run.tsx';
import { useCeph } from './use-ceph.ts';

type Capacity = NonNullable<CephSummary['capacity']>;

/** Ceph's default `nearfull_ratio`. */
export const nearFullRatio = 0.85;

export function Overview() {
  const { summary, onlyNode } = useCeph();
  const { capacity, recovery } = summary;
  const failure = capacity?.['worst-failure'];
  return (
    <div className="ry-ceph-stack ry-ceph-page">
      <SetupRun />
      {onlyNode === undefined ? null : <InstallNotice node={onlyNode} />}
      {capacity ? <Figures capacity={capacity} /> : null}
      <div className="ry-columns">
        <div className="ry-column">
          <HealthPanel />
          {recovery ? <RecoveryPanel recovery={recovery} /> : null}
          {failure ? <FailurePanel failure={failure} /> : null}
        </div>
        <div className="ry-column">
          <DaemonsPanel />
          <ClusterPanel />
          <PlacementGroupsPanel />
        </div>
      </div>
    </div>
  );
}

function Figures({ capacity }: { capacity: Capacity }) {
  const t = useT();
  const format = useFormat();
  const { io } = useCeph().summary;
  const { used, usable, fullest } = capacity;
  const rate = (name: string, bytes: number, operations: number) => (
    <Figure
      name={name}
      value={<Measure text={format.rate(bytes)} />}
      detail={`${format.number(operations)} IOPS`}
    />
  );
  return (
    <Strip>
      <UsageFigure
        label={t('plot.used')}
        share={usable > 0 ? used / usable : undefined}
        detail={`${format.bytes(used)} / ${format.bytes(usable)}`}
        warnAt={nearFullRatio}
      />
      <UsageFigure label={t('ceph.fullestOsd')} share={fullest} warnAt={nearFullRatio} />
      {io ? rate(t('plot.read'), io['read-bytes'], io['read-ops']) : null}
      {io ? rate(t('plot.write'), io['write-bytes'], io['write-ops']) : null}
    </Strip>
  );
}

function RecoveryPanel({ recovery }: { recovery: NonNullable<CephSummary['recovery']> }) {
  const t = useT();
  const format = useFormat();
  const seconds = recovery['seconds-left'];
  return (
    <Panel title={t('ceph.recovery')}>
      <div className="ry-ceph-stack">
        <Meter label={t('ceph.recovery.inPlace')} share={recovery.progress} />
        <Facts
          rows={[
            [t('ceph.recovery.degraded'), format.number(recovery.degraded)],
            [t('ceph.recovery.misplaced'), format.number(recovery.misplaced)],
            [t('ceph.recovery.speed'), format.rate(recovery['bytes-per-second'])],
            [t('ceph.recovery.left'), seconds === undefined ? undefined : format.duration(seconds)],
          ]}
        />
      </div>
    </Panel>
  );
}

const outcomeVariants = {
  recovers: 'success',
  degraded: 'info',
  full: 'danger',
  blocked: 'warning',
  'data-loss': 'danger',
} as const;

function FailurePanel({ failure }: { failure: NonNullable<Capacity['worst-failure']> }) {
  const t = useT();
  const format = useFormat();
  const { outcome } = failure;
  const text = localized(textIn(failure, 'text') ?? '');
  const hasFigures = outcome !== 'blocked' && outcome !== 'data-loss';
  return (
    <Panel title={t('ceph.worstFailure')}>
      <div className="ry-ceph-stack">
        <Alert isInline isPlain variant={outcomeVariants[outcome]} title={text} />
        {hasFigures ? (
          <Facts
            rows={[
              [t('ceph.usable'), format.bytes(failure.usable)],
              [t('ceph.free'), format.bytes(failure.available)],
              [t('ceph.fullestOsd'), format.percent(failure.fullest)],
            ]}
          />
        ) : null}
      </div>
    </Panel>
  );
}

const daemonRows = [
  ['mon', 'ceph.monitors', 'daemons'],
  ['mgr', 'ceph.managers', 'daemons'],
  ['mds', 'ceph.metadataServers', 'daemons'],
  ['osd', 'ceph.osds', 'osds'],
] as const;

function DaemonsPanel() {
  const t = useT();
  const { daemons } = useCeph().summary;
  const rows = daemonRows.map(([type, title, part]) => {
    const states = daemons.filter((daemon) => daemon.type === type).map(({ state }) => state);
    if (states.length === 0) return undefined;
    const up = states.filter((state) => state === 'up' || state === 'standby').length;
    const isUnknown = states.every((state) => state === 'unknown');
    const tone: Tone = isUnknown ? 'quiet' : up === states.length ? 'good' : up === 0 ? 'bad' : 'warn';
    const badge = (
      <Link key={type} to={`?part=${part}`}>
        <Badge tone={tone}>
          {isUnknown ? t('state.unknown') : t('ceph.runningOf', { up, total: states.length })}
        </Badge>
      </Link>
    );
    return [t(title), badge] as const;
  });
  return (
    <Panel title={t('ceph.daemons')}>
      <Facts rows={rows} />
    </Panel>
  );
}

function ClusterPanel() {
  const t = useT();
  const format = useFormat();
  const { version, fsid, pools, flags, capacity } = useCeph().summary;
  const raw = capacity && `${format.bytes(capacity['raw-used'])} / ${format.bytes(capacity['raw-total'])}`;
  const id = (text: string | undefined) => (text ? <span className="ry-id">{text}</span> : undefined);
  return (
    <Panel title={t('ceph.cluster')}>
      <Facts
        rows={[
          [t('word.version'), version],
          ['FSID', id(fsid)],
          [t('ceph.free'), capacity && format.bytes(capacity.available)],
          [t('ceph.raw'), raw],
          [t('word.pools'), pools],
          [t('ceph.flags'), id(flags?.join(', '))],
        ]}
      />
    </Panel>
  );
}

function PlacementGroupsPanel() {
  const t = useT();
  const format = useFormat();
  const { pgs = [] } = useCeph().summary;
  if (pgs.length === 0) return null;
  return (
    <Panel title={t('ceph.pgs')}>
      {pgs.map(({ state, count }) => (
        <p key={state}>
          <strong>{format.number(count)}</strong> <span className="ry-id">{state.replaceAll('+', ', ')}</span>
        </p>
      ))}
    </Panel>
  );
}
