/** The measures that add replicas and enable HA. */
import { haAdvice, haResourceCreate } from '@ryokan/api/methods/ha/ha.ts';
import { replicationCreate } from '@ryokan/api/methods/migration/replication.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useQueries } from '@tanstack/react-query';
import { useOnlineNodeNames, useResources } from '../../api/hooks.ts';
import { canOnGuest, useCan } from '../../api/privileges.ts';
import { queryOf } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { failedCheck } from '../../forms/core/failed-check.ts';
import { useChoice } from '../../forms/core/shown-state.ts';
import { SelectField } from '../../forms/fields.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { mentions } from '../datacenter/ha/failover.ts';
import { sidOf } from '../datacenter/ha/sid.ts';
import { type Measure, useMeasure } from './measure.tsx';
import type { GuestRow } from './protection-rows.ts';

const lacksReplica = ({ facts, replicas }: GuestRow) =>
  facts?.['local-storages'].length !== 0 && !replicas?.some((job) => !job.disable && !job.remove_job);

export function useReplicaMeasure(rows: readonly GuestRow[]): Measure {
  const t = useT();
  const can = useCan();
  const nodes = useOnlineNodeNames().sort();
  const available = new Set(
    useResources().rows.flatMap(({ id, status }) => (status === 'available' ? id : [])),
  );
  const gaps = rows.filter(lacksReplica);
  /** Begins with the node after the guest's own, which spreads the replicas over the cluster. */
  const targetsOf = ({ node, facts }: GuestRow) =>
    [...nodes.filter((name) => name > node), ...nodes.filter((name) => name < node)].filter((name) =>
      facts?.['local-storages'].every((storage) => available.has(`storage/${name}/${storage}`)),
    );
  const offered = ['', ...new Set(gaps.flatMap(targetsOf))].sort();
  const [choice, setChoice] = useChoice(offered);
  const targets = new Map(
    gaps.map((guest) => [guest.vmid, targetsOf(guest).find((name) => name === (choice || name))]),
  );
  const { guests, viewWith } = useMeasure(
    'replica',
    ['protection.replica', 'protect.replicaAbout'],
    gaps,
    (guest) => {
      if (!guest.facts || !guest.replicas) return 'protect.unknown';
      if (guest.replicas.length > 0) return 'coverage.jobDisabled';
      if (!canOnGuest(can, guest, 'VM.Replicate')) return 'reason.noPermission';
      return targets.get(guest.vmid) ? undefined : 'protect.noTarget';
    },
  );
  const choices = offered.map((value) => ({ value, label: value || t('protect.nextNode') }));
  return {
    guests,
    view: viewWith(
      <SelectField
        id="target"
        label={t('clone.target')}
        value={choice}
        onChange={setChoice}
        choices={choices}
      />,
    ),
    requestFor: ({ vmid }) =>
      requestOf(replicationCreate, { id: `${vmid}-0`, target: targets.get(vmid) ?? '', schedule: '*/15' }),
  };
}

export function useHaMeasure(rows: readonly GuestRow[], replicas: Measure): Measure {
  const t = useT();
  const can = useCan();
  const gaps = rows.filter(({ ha }) => !ha?.length);
  const { guests, viewWith } = useMeasure('ha', ['summary.ha', 'protect.haAbout'], gaps, (guest) => {
    if (!guest.ha || !guest.facts || guest.status === 'unknown') return 'protect.unknown';
    if (!can('/', 'Sys.Console')) return 'reason.noPermission';
    // A backup or migration can stop a guest for a moment, and HA would then keep it stopped.
    if (guest.lock) return 'protect.locked';
    return lacksReplica(guest) && !replicas.guests.includes(guest) ? 'protect.needsReplica' : undefined;
  });
  // The risks depend on the cluster, the guest type and the storages, so one guest represents each combination.
  const samples = new Map(guests.map((guest) => [`${guest.type} ${guest.facts?.storages}`, sidOf(guest)]));
  const queries = useQueries({ queries: [...samples.values()].map((sid) => queryOf(haAdvice, { sid })) });
  const advice = queries
    .flatMap(({ data = [] }) => data)
    .filter(({ texts }) => replicas.guests.length === 0 || !mentions(texts?.advice, 'ha.localDisk'));
  const warnings = advice.map((entry) =>
    entry.texts?.advice?.id === 'ha.adviceAcceptOneLink'
      ? t('ha.addAcceptsRisk')
      : localized(textIn(entry, 'advice') ?? ''),
  );
  const acceptsSingleLink = advice.some(({ texts }) => texts?.advice?.id === 'ha.adviceOneLink');
  return {
    guests,
    view: viewWith(),
    checking: queries.some(({ isLoading }) => isLoading),
    checks: [
      ...failedCheck(queries.find(({ error }) => error)?.error ?? null, t),
      ...[...new Set(warnings)].map((text) => ({ state: 'warning' as const, text })),
    ],
    requestFor: (guest) =>
      requestOf(haResourceCreate, {
        sid: sidOf(guest),
        state: guest.status === 'stopped' ? 'stopped' : 'started',
        ...(acceptsSingleLink ? { 'accept-single-link': true } : {}),
      }),
  };
}
