/** The rows of the Protection card for the last backup and the last boot test. */
import { guestBackupStates } from '@ryokan/api/methods/backup/backup-verification.ts';
import { textIn } from '@ryokan/api/text.ts';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import type { Guest } from '../../../api/rows.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { type BackupState, FailedDestinations, FindingBadge } from '../backups/findings.tsx';
import { newestOf, useGuestBackups } from '../backups/guest-backups.ts';
import type { RowProps } from './protection-row.tsx';
import { Note, PendingRow, ProtectionRow } from './protection-row.tsx';

type BootTest = NonNullable<BackupState['last-test']>;

function useMayBackUp(guest: Guest): boolean {
  const hasStorage = hasAreaPrivilege('storage', 'Datastore.AllocateSpace');
  return canOnGuest(useCan(), guest, 'VM.Backup') && hasStorage && guest.status !== 'unknown';
}

/** For auditors of the datacenter, who may read the jobs and the recorded results. */
export function BackupRows({ guest, open }: RowProps) {
  const t = useT();
  const can = useCan();
  const mayBackUp = useMayBackUp(guest);
  const { data, error } = useCall(guestBackupStates, { vmid: guest.vmid }, { everyMs: 60_000 });
  const state = data?.find(({ vmid }) => vmid === guest.vmid);
  if (!state || error) return <PendingRows guest={guest} error={error} />;
  const { 'last-backup': last, 'last-good': lastGood, overdue, jobs, 'excluded-disks': excluded } = state;
  const problem = last && textIn(last, 'problem');
  const findings = [...new Set([...state.findings, ...(excluded ? ['disks-excluded' as const] : [])])].filter(
    (finding) => finding !== 'never-tested' && finding !== 'test-failed',
  );
  return (
    <>
      <ProtectionRow
        name={t('protection.backup')}
        actions={[
          jobs?.length === 0 && can('/', 'Sys.Modify') && [t('backupJob.addTo'), () => open('job')],
          mayBackUp && !guest.lock && [t('backup.now'), () => open('backup')],
        ]}
      >
        {state['up-to-date'] && !excluded ? (
          <Badge tone="good">{t('protection.backedUp')}</Badge>
        ) : last?.volume && !overdue ? (
          <Badge tone="quiet">{t('coverage.lastBackup')}</Badge>
        ) : null}
        <FailedDestinations state={state} />
        {overdue ? <Badge tone="warn">{t('coverage.overdue')}</Badge> : null}
        {findings.map((finding) => (
          <FindingBadge key={finding} finding={finding} state={state} />
        ))}
        {last ? <When time={last.time} volume={last.volume} /> : null}
        {problem ? <p className="ry-subtle">{localized(problem)}</p> : null}
        {excluded ? (
          <p className="ry-subtle">{t('protection.notBackedUp', { keys: excluded.join(', ') })}</p>
        ) : null}
        {lastGood ? (
          <Note>
            {t('protection.lastGood')} <Time at={lastGood} />
          </Note>
        ) : null}
      </ProtectionRow>
      <TestRow
        guest={guest}
        open={open}
        test={state['last-test']}
        isOutdated={Boolean(state['test-outdated'])}
        hasBackup={Boolean(last?.volume ?? lastGood)}
      />
    </>
  );
}

/** For users who may see only the backups of their own guest. */
export function OwnBackupRows({ guest, open }: RowProps) {
  const t = useT();
  const mayBackUp = useMayBackUp(guest);
  const { backups, loaded } = useGuestBackups(guest.node, guest.vmid);
  if (!loaded) return <PendingRows guest={guest} error={undefined} />;
  const last = newestOf(backups);
  const [test] = backups.flatMap((backup) => backup['boot-test'] ?? []).sort((a, b) => b.time - a.time);
  return (
    <>
      <ProtectionRow
        name={t('protection.backup')}
        actions={[mayBackUp && !guest.lock && [t('backup.now'), () => open('backup')]]}
      >
        {last ? (
          <>
            <Badge tone="quiet">{t('coverage.lastBackup')}</Badge>
            <When time={last.ctime ?? 0} volume={last.volid} />
          </>
        ) : (
          <Note>{t('protection.noVisibleBackup')}</Note>
        )}
      </ProtectionRow>
      <TestRow guest={guest} open={open} test={test} hasBackup={last !== undefined} />
    </>
  );
}

function PendingRows({ guest, error }: { guest: Guest; error: unknown }) {
  const t = useT();
  return (
    <>
      <PendingRow name={t('protection.backup')} error={error} />
      {guest.template ? null : <PendingRow name={t('bootTest.start')} error={error} />}
    </>
  );
}

function When({ time, volume }: { time: number; volume: string | undefined }) {
  return (
    <Note>
      <Time at={time} />
      {volume ? ` · ${volume.split(':')[0]}` : ''}
    </Note>
  );
}

function TestRow({
  guest,
  open,
  test,
  hasBackup,
  isOutdated = false,
}: RowProps & { test: BootTest | undefined; hasBackup: boolean; isOutdated?: boolean }) {
  const t = useT();
  const mayTest = canOnGuest(useCan(), guest, 'VM.Backup');
  if (guest.template) return null;
  const problem = test && textIn(test, 'problem');
  return (
    <ProtectionRow
      name={t('bootTest.start')}
      actions={[
        mayTest && test && [t('protection.showResult'), () => open({ test })],
        mayTest && hasBackup && [t('protection.testNow'), () => open('test')],
      ]}
    >
      {test ? (
        <>
          {isOutdated && !problem ? (
            <Badge tone="info">{t('coverage.testOutdated')}</Badge>
          ) : (
            <Badge tone={problem ? 'bad' : 'good'}>
              {t(problem ? 'bootTest.failed' : 'bootTest.passed')}
            </Badge>
          )}
          <When time={test.time} volume={undefined} />
          {problem ? <p className="ry-subtle">{localized(problem)}</p> : null}
        </>
      ) : hasBackup ? (
        <Badge tone="info">{t('coverage.neverTested')}</Badge>
      ) : (
        <Note>{t('protection.testNeedsBackup')}</Note>
      )}
    </ProtectionRow>
  );
}
