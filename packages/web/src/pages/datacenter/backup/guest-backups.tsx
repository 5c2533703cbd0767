import { guestBackupStates, recoveryKeyInfo } from '@ryokan/api/methods/backup/backup-verification.ts';
import { Suspense, useState } from 'react';
import { Link } from 'react-router';
import { guestNameOf } from '../../../api/guest-names.ts';
import { useCall } from '../../../api/query.ts';
import { guestDisplayName } from '../../../api/rows.ts';
import { Badge } from '../../../components/badge.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { RootButton, useIsRoot } from '../../../components/root-button.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { lazyPage } from '../../../i18n/lazy-page.ts';
import { useFormat } from '../../../util/use-format.ts';
import { type BackupState, Findings, findingsSeverity } from '../../guest/backups/findings.tsx';

const RecoveryKeyDialog = lazyPage('storages', () => import('./recovery-key-dialog.tsx'));

/** Lists each guest with its last backup, its last successful boot test and any problems. */
export function GuestBackups() {
  const t = useT();
  const { data, error, refetch } = useCall(guestBackupStates, {}, { everyMs: 60_000 });
  if (error && !data)
    return (
      <div className="ry-summary">
        <ErrorNotice error={error} onRetry={refetch} />
      </div>
    );
  if (!data) return <Loading />;
  const columns: Column<BackupState>[] = [
    {
      key: 'guest',
      title: t('coverage.guest'),
      sort: (row) => row.vmid,
      render: (row) => <Link to={`/${row.type}/${row.vmid}/backups`}>{guestDisplayName(row)}</Link>,
    },
    {
      key: 'backup',
      title: t('coverage.lastBackup'),
      width: '12rem',
      wide: true,
      sort: (row) => row['last-backup']?.time,
      render: ({ 'last-backup': last }) => (last ? <Time at={last.time} /> : '–'),
    },
    {
      key: 'test',
      title: t('coverage.lastTest'),
      width: '12rem',
      wide: true,
      sort: (row) => row['last-test']?.time,
      render: ({ 'last-test': last }) => (last ? <Time at={last.time} /> : '–'),
    },
    {
      key: 'findings',
      title: t('coverage.findings'),
      sort: findingsSeverity,
      render: (row) => (error ? <Badge tone="warn">{t('state.unknown')}</Badge> : <Findings state={row} />),
    },
  ];
  return (
    <DataTable<BackupState>
      label={t('backupJob.guests')}
      rows={data}
      rowKey={(row) => String(row.vmid)}
      filterBy={(row) => [guestNameOf(row.vmid), row.name]}
      initialSort={{ key: 'findings', descending: true }}
      columns={columns}
      actions={<RecoveryKey />}
      empty={
        <Empty of="guests" title={t('coverage.none')}>
          {t('coverage.noneBody')}
        </Empty>
      }
    />
  );
}

/** Shows whether a recovery key exists. Without a recovery key, the node's own config is not backed up. */
function RecoveryKey() {
  const t = useT();
  const format = useFormat();
  const isRoot = useIsRoot();
  const { data } = useCall(recoveryKeyInfo, {});
  const [open, setOpen] = useState(false);
  if (!data) return null;
  const { created } = data;
  return (
    <>
      <span className="ry-subtle">
        {created === undefined
          ? t('coverage.noRecoveryKey')
          : t('recoveryKey.created', { date: format.dateTime(created) })}
      </span>
      {isRoot || created === undefined ? (
        <RootButton variant="secondary" onClick={() => setOpen(true)}>
          {t(created === undefined ? 'recoveryKey.create' : 'recoveryKey.renew')}
        </RootButton>
      ) : null}
      <Suspense fallback={null}>
        {open ? <RecoveryKeyDialog renews={created !== undefined} onClose={() => setOpen(false)} /> : null}
      </Suspense>
    </>
  );
}
