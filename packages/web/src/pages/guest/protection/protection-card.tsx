import { guestBackupStates } from '@ryokan/api/methods/backup/backup-verification.ts';
import { replicationList } from '@ryokan/api/methods/migration/replication.ts';
import { volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { lazy, Suspense, useEffect, useState } from 'react';
import { useNodeNames } from '../../../api/hooks.ts';
import { onTaskEnd } from '../../../api/live.ts';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { invalidate } from '../../../api/query.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { Panel } from '../../../components/facts.tsx';
import { useT } from '../../../i18n/index.ts';
import type { GuestTabProps } from '../tab-props.ts';
import { BackupRows, OwnBackupRows } from './backup-rows.tsx';
import { HaStatusRow, ReplicaRow } from './cluster-rows.tsx';
import type { Open } from './protection-row.tsx';
import './protection.css';

const BackupDialog = lazy(() => import('../backups/backup-dialog.tsx'));
const AddToJobDialog = lazy(() => import('../../datacenter/backup/add-to-job-dialog.tsx'));
const TestDialog = lazy(() => import('./test-dialog.tsx'));
const ReplicationDialog = lazy(() => import('../../datacenter/replication/replication-dialog.tsx'));
const ResourceDialog = lazy(() => import('../../datacenter/ha/resource-dialog.tsx'));

const backupTasks = new Set(['vzdump', 'vzboottest', 'vzverify', 'imgdel']);

/** Shows how a guest is protected by backups, boot tests, replicas and HA, and sets up each of them. */
export function ProtectionCard({ guest, state }: GuestTabProps) {
  const t = useT();
  const can = useCan();
  const [open, setOpen] = useState<Open>();
  const isCluster = useNodeNames().length > 1;
  useEffect(
    () =>
      onTaskEnd(({ type }) => {
        if (backupTasks.has(type)) void invalidate(guestBackupStates, volumeList);
        if (type === 'replicate') void invalidate(replicationList);
      }),
    [],
  );
  const isAuditor = hasAreaPrivilege('dc', 'Sys.Audit');
  const seesBackups = isAuditor || canOnGuest(can, guest, 'VM.Backup');
  if (guest.standby || (guest.template && !seesBackups)) return null;
  const rowProps = { guest, open: setOpen };
  return (
    <Panel title={t('protection.title')}>
      <dl className="ry-protection">
        {isAuditor ? <BackupRows {...rowProps} /> : seesBackups ? <OwnBackupRows {...rowProps} /> : null}
        {guest.template ? null : (
          <>
            <ReplicaRow {...rowProps} isCluster={isCluster} />
            <HaStatusRow {...rowProps} isCluster={isCluster} />
          </>
        )}
      </dl>
      <Suspense fallback={null}>
        {open ? (
          <OpenDialog guest={guest} state={state} open={open} onClose={() => setOpen(undefined)} />
        ) : null}
      </Suspense>
    </Panel>
  );
}

function OpenDialog({ guest, state, open, onClose }: GuestTabProps & { open: Open; onClose: () => void }) {
  if (open === 'backup') return <BackupDialog guest={guest} state={state} onClose={onClose} />;
  if (open === 'job') return <AddToJobDialog guest={guest} onClose={onClose} />;
  if (open === 'test') return <TestDialog guest={guest} onClose={onClose} />;
  if (open === 'replica') return <ReplicationDialog vmid={guest.vmid} onClose={onClose} />;
  if (open === 'ha') return <ResourceDialog vmid={guest.vmid} onClose={onClose} />;
  if ('test' in open) return <TestDialog guest={guest} result={open.test} onClose={onClose} />;
  if ('ha' in open) return <ResourceDialog row={open.ha} onClose={onClose} />;
  return <ReplicationDialog job={open.replication} onClose={onClose} />;
}
