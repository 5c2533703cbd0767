import { Link } from 'react-router';
import { useResources } from '../../api/hooks.ts';
import { isGuest, pathOf, type Resource } from '../../api/rows.ts';
import { Measure } from '../../components/charts/measure.tsx';
import { Figure, Meter, Strip, UsageFigure } from '../../components/charts/meter.tsx';
import { Panel } from '../../components/facts.tsx';
import { Loading } from '../../components/feedback/loading.tsx';
import { RecentFailures } from '../../components/feedback/recent-failures.tsx';
import { GuestOverview } from '../../components/guest-overview.tsx';
import { ObjectIcon, StateBadge } from '../../components/object-icon.tsx';
import { Columns } from '../../components/tables/columns.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';
import { Checklist, useChecklist } from './checklist/checklist.tsx';
import { HealthOverview, useHealth } from './health/overview.tsx';
import { AlertQuestion } from './notifications/alert-question.tsx';
import { type Totals, totalsOf } from './totals.ts';

/** Shows on the first screen how much capacity is left, what needs attention, and what is running. */
export default function DatacenterSummary() {
  const { rows, loaded } = useResources();
  const health = useHealth();
  const checklist = useChecklist(health.report);
  // Waiting for the findings keeps them from pushing the rest of the page down.
  if (!loaded || health.isLoading || checklist.isLoading) return <Loading />;
  const nodes = rows.filter((row) => row.type === 'node');
  return (
    <div className="ry-summary ry-overview">
      <TotalsStrip totals={totalsOf(rows)} />
      <Columns
        side={
          <>
            <GuestOverview rows={rows.filter(isGuest)} all="/datacenter/search?kind=guest" most={9} />
            <Nodes nodes={nodes} />
          </>
        }
      >
        <AlertQuestion canPostpone />
        <HealthOverview health={health} steps={checklist.steps} />
        <Checklist steps={checklist.steps} />
        <RecentFailures />
      </Columns>
    </div>
  );
}

type Usage = Totals['memory'];

/**
 * Shows totals across all nodes. The meters are hidden, rather than shown empty, if the user has no
 * permission to see node capacity.
 */
function TotalsStrip({ totals }: { totals: Totals }) {
  const t = useT();
  const format = useFormat();
  const { guests, cpu, memory, storage } = totals;
  const share = (usage: Usage) => usage.used / usage.total;
  const free = (bytes: number) => t('summary.free', { free: format.bytes(Math.max(0, bytes)) });
  const states = [
    [guests.running, 'good'],
    [guests.paused + guests.troubled, 'warn'],
    [guests.failed, 'bad'],
    [guests.stopped, 'quiet'],
  ] as const;
  return (
    <Strip>
      <Figure
        name={t('summary.runningGuests')}
        value={<Measure text={format.number(guests.running)} />}
        detail={t('summary.ofGuests', { count: guests.total })}
      >
        <span className="ry-shares" aria-hidden>
          {states.map(([count, tone]) => (
            <span key={tone} className={`ry-dot-${tone}`} style={{ flexGrow: count }} />
          ))}
        </span>
      </Figure>
      {cpu.total > 0 ? (
        <UsageFigure
          label={t('column.cpu')}
          share={share(cpu)}
          detail={t('summary.cpusUsed', { used: format.number(cpu.used, 1), total: cpu.total })}
        />
      ) : null}
      {memory.total > 0 ? (
        <UsageFigure
          label={t('column.memory')}
          share={share(memory)}
          detail={free(memory.total - memory.used)}
          warnAt={0.95}
        />
      ) : null}
      {storage.total > 0 ? (
        <UsageFigure
          label={t('column.storage')}
          share={share(storage)}
          detail={free(storage.free)}
          warnAt={0.9}
        />
      ) : null}
    </Strip>
  );
}

function Nodes({ nodes }: { nodes: readonly Resource[] }) {
  const t = useT();
  const sorted = [...nodes].sort((a, b) => ((a.node ?? '') < (b.node ?? '') ? -1 : 1));
  return (
    <Panel title={t('summary.nodes')}>
      {sorted.map((row) => (
        <div key={row.id} className="ry-node">
          <Link to={pathOf(row)} className="ry-object-link">
            <ObjectIcon row={row} bare /> {row.node}
          </Link>
          <StateBadge row={row} />
          {row.maxmem && row.status === 'online' ? (
            <>
              <Meter label={t('column.cpu')} share={row.cpu} />
              <Meter label={t('column.memory')} share={(row.mem ?? 0) / row.maxmem} warnAt={0.95} />
            </>
          ) : null}
        </div>
      ))}
    </Panel>
  );
}
