/** The rows of the Protection card for replication and high availability. */
import { haStatus } from '@ryokan/api/methods/ha/ha-status.ts';
import { replicationList } from '@ryokan/api/methods/migration/replication.ts';
import { useEffect } from 'react';
import { useGuestConfig, useResources } from '../../../api/hooks.ts';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { HaState } from '../../../components/ha-state.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { verdictOf } from '../../datacenter/ha/failover.ts';
import { FailoverStatus } from '../../datacenter/ha/failover-status.tsx';
import { sidOf } from '../../datacenter/ha/sid.ts';
import { JobState } from '../../datacenter/replication/job-state.tsx';
import { localStoragesOf, unreplicatedKeysOf } from '../../datacenter/replication/local-storages.ts';
import type { RowProps } from './protection-row.tsx';
import { Note, PendingRow, ProtectionRow } from './protection-row.tsx';

const everyMs = 5000;

export function ReplicaRow({ guest, open, isCluster }: RowProps & { isCluster: boolean }) {
  const t = useT();
  const mayChange = canOnGuest(useCan(), guest, 'VM.Replicate');
  const { rows } = useResources();
  const { data: config } = useGuestConfig(guest);
  const { data, error } = useCall(replicationList, {}, { everyMs, enabled: isCluster });
  const name = t('protection.replica');
  if (!isCluster)
    return (
      <ProtectionRow name={name}>
        <Note>{t('protection.needsCluster')}</Note>
      </ProtectionRow>
    );
  if (!data || error) return <PendingRow name={name} error={error} />;
  const jobs = data.filter((job) => job.guest === guest.vmid);
  const [first] = jobs;
  const keys = unreplicatedKeysOf(config ?? {}, rows).join(', ');
  if (first)
    return (
      <ProtectionRow
        name={name}
        actions={(mayChange ? jobs : []).map((job) => [
          jobs.length > 1 ? t('replication.edit', { id: job.id }) : t('action.edit'),
          () => open({ replication: job }),
        ])}
      >
        {jobs.map((job) => (
          <JobState key={job.id} job={job}>
            <Note>
              {job.last_sync ? <Time at={job.last_sync} /> : t('replication.never')} · {job.target}
            </Note>
          </JobState>
        ))}
        {keys ? <p className="ry-subtle">{t('protection.notReplicated', { keys })}</p> : null}
      </ProtectionRow>
    );
  const isNeeded = config === undefined || localStoragesOf(config, rows).length > 0;
  return (
    <ProtectionRow
      name={name}
      actions={[mayChange && isNeeded && [t('replication.add'), () => open('replica')]]}
    >
      {isNeeded || keys ? (
        <>
          <Badge tone="quiet">{t('protection.noReplica')}</Badge>
          {isNeeded ? null : <Note>{t('protection.notReplicable', { keys })}</Note>}
        </>
      ) : (
        <Note>{t('protection.sharedDisks')}</Note>
      )}
    </ProtectionRow>
  );
}

export function HaStatusRow({ guest, open, isCluster }: RowProps & { isCluster: boolean }) {
  const t = useT();
  const mayChange = useCan()('/', 'Sys.Console');
  const { hastate, node } = guest;
  const enabled = hasAreaPrivilege('dc', 'Sys.Audit') && (isCluster || hastate !== undefined);
  const { data, error } = useCall(haStatus, {}, { enabled, everyMs: hastate === undefined ? 0 : everyMs });
  // biome-ignore lint/correctness/useExhaustiveDependencies: The live list reports a change before the next poll.
  useEffect(() => void invalidate(haStatus), [hastate, node]);
  const name = t('summary.ha');
  if (enabled && (!data || error)) return <PendingRow name={name} error={error} />;
  const row = enabled ? data?.find(({ sid }) => sid === sidOf(guest)) : undefined;
  if (row)
    return (
      <ProtectionRow name={name} actions={[mayChange && [t('action.edit'), () => open({ ha: row })]]}>
        <FailoverStatus row={row} guest={guest} onReplicate={() => open('replica')} />
        {verdictOf(row) === 'protected' ? <Note>{t('protection.haOnHelp', { node })}</Note> : null}
      </ProtectionRow>
    );
  return (
    <ProtectionRow
      name={name}
      actions={[enabled && mayChange && [t('protection.enableHa'), () => open('ha')]]}
    >
      {hastate !== undefined ? (
        <HaState state={guest.status === 'unknown' && hastate === 'started' ? 'unknown' : hastate} />
      ) : isCluster ? (
        <>
          <Badge tone="quiet">{t('protection.haOff')}</Badge>
          <Note>{t('protection.haOffHelp', { node })}</Note>
        </>
      ) : (
        <Note>{t('protection.needsCluster')}</Note>
      )}
    </ProtectionRow>
  );
}
