import { Button } from '@patternfly/react-core';
import SaveIcon from '@patternfly/react-icons/dist/esm/icons/save-icon';
import { backupVerify } from '@ryokan/api/methods/backup/backup-verification.ts';
import { isDeduplicated } from '@ryokan/api/schema/volume-id.ts';
import { lazy, Suspense, useEffect, useState } from 'react';
import { useFormerGuests } from '../../../api/former-guests.ts';
import { useOfflineNodeNames } from '../../../api/hooks.ts';
import { onTaskEnd } from '../../../api/live.ts';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { useUnseen } from '../../../api/visibility.ts';
import { useStorages, volumeName } from '../../../api/volumes.ts';
import { Badge } from '../../../components/badge.tsx';
import { BootTestBadge } from '../../../components/boot-test-badge.tsx';
import { DamageBadges } from '../../../components/damage-badges.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { RunningTasks, useTasksOf } from '../../../components/feedback/running-tasks.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { isImmutable, useBackupProtection } from '../../storage/backup-protection.ts';
import { MissingNodesAlert } from '../missing-nodes-alert.tsx';
import type { GuestTabProps } from '../tab-props.ts';
import { GuestFindings } from './findings.tsx';
import { type GuestBackup, refetchBackups, useGuestBackups } from './guest-backups.ts';
import { storageOf } from './restore-target.ts';

const BackupDialog = lazy(() => import('./backup-dialog.tsx'));
const RestoreDialog = lazy(() => import('./restore-dialog.tsx'));
const FilesDialog = lazy(() => import('./files-dialog.tsx'));
const BootTestDialog = lazy(() => import('./boot-test-dialog.tsx'));
const TestResultDialog = lazy(() => import('./test-result-dialog.tsx'));
const VolumeNotesDialog = lazy(() => import('../../storage/volume-notes-dialog.tsx'));
const RemoveVolumeDialog = lazy(() => import('../../storage/remove-volume-dialog.tsx'));

type Open =
  | { readonly dialog: 'backup' }
  | {
      readonly dialog: 'restore' | 'files' | 'test' | 'result' | 'notes' | 'remove';
      readonly volume: GuestBackup;
    };

const taskTypes = new Set([
  'vzdump',
  'qmrestore',
  'vzrestore',
  'qmcreate',
  'vzcreate',
  'vzboottest',
  'vzunpack',
  'vzverify',
  'vzcopy',
]);

/** Lists the backups of a guest across all storages of the cluster. */
export default function Backups({ guest, state }: GuestTabProps) {
  const t = useT();
  const unseenStorages = useUnseen('storages');
  const can = useCan();
  const { node, vmid } = guest;
  const [open, setOpen] = useState<Open>();
  const isOffline = useOfflineNodeNames().includes(node);
  const { storages, loaded: storagesLoaded } = useStorages(isOffline ? '' : node, 'backup');
  const { backups, loaded, missing, inactiveStorages } = useGuestBackups(node, vmid);
  const running = useTasksOf(vmid, taskTypes);
  useEffect(
    () => onTaskEnd((task) => void ((task.node === node || task.id === String(vmid)) && refetchBackups())),
    [node, vmid],
  );
  const reason = canOnGuest(can, guest, 'VM.Backup') ? undefined : t('reason.noPermission');
  const hasInactive = inactiveStorages.length > 0;
  const noStorage =
    storagesLoaded && storages.length === 0
      ? hasInactive
        ? t('backup.noActiveStorage')
        : (unseenStorages?.text ?? t('backup.noStorage'))
      : undefined;
  const noBackupReason = reason ?? (isOffline ? t('backup.nodeOffline') : noStorage);
  const columns = useColumns(guest, backups, (volume) => setOpen({ dialog: 'result', volume }));
  const protection = useBackupProtection();
  const verify = (volume: GuestBackup) =>
    run(t('backup.verifyFailed'), () => api.call(backupVerify, { node: volume.node, volume: volume.volid }));
  const entries = (volume: GuestBackup): MenuEntry[] => [
    {
      key: 'restore',
      label: t('backup.restore'),
      reason,
      onClick: () => setOpen({ dialog: 'restore', volume }),
    },
    {
      key: 'files',
      label: t('bootTest.files'),
      reason,
      onClick: () => setOpen({ dialog: 'files', volume }),
    },
    {
      key: 'test',
      label: t('bootTest.start'),
      reason,
      onClick: () => setOpen({ dialog: 'test', volume }),
    },
    ...(isDeduplicated(volume.volid)
      ? [{ key: 'verify', label: t('backup.verify'), reason, onClick: () => void verify(volume) }]
      : []),
    {
      key: 'notes',
      label: t('content.editNotes'),
      reason,
      onClick: () => setOpen({ dialog: 'notes', volume }),
    },
    { ...protection.entry(volume.node, volume), reason },
    {
      key: 'remove',
      label: t('action.remove'),
      danger: true,
      reason: protection.removalObstacle(volume),
      onClick: () => setOpen({ dialog: 'remove', volume }),
    },
  ];
  if (!loaded) return <Loading />;
  const backUp = (
    <Button
      icon={<SaveIcon />}
      isDisabled={noBackupReason !== undefined || Boolean(state.lock)}
      onClick={() => setOpen({ dialog: 'backup' })}
    >
      {t('backup.now')}
    </Button>
  );
  return (
    <>
      <MissingNodesAlert nodes={missing} />
      {hasInactive ? (
        <Alert
          className="ry-missing-nodes"
          variant="warning"
          isInline
          isPlain
          title={t('backup.inactiveStorages', { storages: inactiveStorages.join(', ') })}
        />
      ) : null}
      <DataTable<GuestBackup>
        label={t('tab.backups')}
        rows={backups}
        rowKey={(volume) => `${volume.node}/${volume.volid}`}
        filterBy={(volume) => [volume.volid, volume.notes]}
        initialSort={{ key: 'ctime', descending: true }}
        columns={columns}
        menu={{ nameOf: ({ volid }) => volumeName(volid), entries }}
        actions={
          <>
            <GuestFindings vmid={vmid} />
            {backUp}
            {noBackupReason ? <span className="ry-subtle">{noBackupReason}</span> : null}
            <RunningTasks tasks={running} />
          </>
        }
        empty={
          hasInactive ? (
            <Empty title={t('protection.noVisibleBackup')} />
          ) : (
            <Empty
              of={reason ? 'guestBackups' : 'backups'}
              within={reason ? vmid : undefined}
              title={t('backup.none')}
            >
              {t('backup.noneBody')}
            </Empty>
          )
        }
      />
      <Suspense fallback={null}>
        {open?.dialog === 'backup' ? (
          <BackupDialog guest={guest} state={state} onClose={() => setOpen(undefined)} />
        ) : open?.dialog === 'restore' ? (
          <RestoreDialog
            guest={{ ...guest, node: open.volume.node }}
            // A backup that only another node can read is restored there, as a new guest.
            state={open.volume.node === node ? state : undefined}
            volume={open.volume}
            onClose={() => setOpen(undefined)}
          />
        ) : open?.dialog === 'files' ? (
          <FilesDialog node={open.volume.node} volume={open.volume} onClose={() => setOpen(undefined)} />
        ) : open?.dialog === 'test' ? (
          <BootTestDialog node={open.volume.node} volume={open.volume} onClose={() => setOpen(undefined)} />
        ) : open?.dialog === 'result' ? (
          <TestResultDialog volume={open.volume} onClose={() => setOpen(undefined)} />
        ) : open?.dialog === 'notes' ? (
          <VolumeNotesDialog
            node={open.volume.node}
            storage={storageOf(open.volume.volid)}
            volume={open.volume}
            onClose={() => setOpen(undefined)}
          />
        ) : open?.dialog === 'remove' ? (
          <RemoveVolumeDialog
            node={open.volume.node}
            storage={storageOf(open.volume.volid)}
            volume={open.volume}
            onClose={() => setOpen(undefined)}
          />
        ) : null}
      </Suspense>
    </>
  );
}

function useColumns(
  { node: guestNode, vmid }: GuestTabProps['guest'],
  backups: readonly GuestBackup[],
  showTest: (volume: GuestBackup) => void,
): Column<GuestBackup>[] {
  const t = useT();
  const format = useFormat();
  const formerOf = useFormerGuests(
    backups.filter(({ node }) => node === guestNode),
    guestNode,
    vmid,
  );
  return [
    {
      key: 'ctime',
      title: t('content.date'),
      width: 'min(13rem, 34vw)',
      sort: (volume) => volume.ctime,
      // Show an absolute date, because users choose a restore point by date.
      render: (volume) => (volume.ctime ? format.dateTime(volume.ctime) : '–'),
    },
    {
      key: 'notes',
      title: t('word.notes'),
      wide: true,
      sort: (volume) => volume.notes,
      render: (volume) => (
        <span title={volumeName(volume.volid)}>{volume.notes ?? volumeName(volume.volid)}</span>
      ),
    },
    {
      key: 'state',
      title: t('column.status'),
      width: 'min(21rem, 30vw)',
      render: (volume) => (
        <>
          {formerOf(volume)?.isKnown ? <Badge tone="warn">{formerOf(volume)?.name}</Badge> : null}
          {volume['boot-test'] ? (
            <>
              <BootTestBadge test={volume['boot-test']} onOpen={() => showTest(volume)} />{' '}
            </>
          ) : null}
          {volume.protected ? <Badge tone="info">{t('backup.protected')}</Badge> : null}
          {isImmutable(volume) ? <Badge tone="info">{t('backup.immutable')}</Badge> : null}
          {volume.encrypted ? (
            <Badge tone="quiet" title={volume.encrypted}>
              {t('backup.encrypted')}
            </Badge>
          ) : null}
          <DamageBadges volume={volume} />
        </>
      ),
    },
    {
      key: 'storage',
      title: t('column.storage'),
      width: '8rem',
      wide: true,
      sort: (volume) => storageOf(volume.volid),
      render: ({ volid, node }) => (node === guestNode ? storageOf(volid) : `${storageOf(volid)} (${node})`),
    },
    {
      key: 'size',
      title: t('column.size'),
      width: 'min(8rem, 20vw)',
      numeric: true,
      sort: (volume) => volume.size,
      render: (volume) => format.bytes(volume.size),
    },
  ];
}
