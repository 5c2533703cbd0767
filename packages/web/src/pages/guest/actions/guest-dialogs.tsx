import { guestDisplayName, type PowerAction } from '../../../api/guest-kinds.ts';
import { useTasks } from '../../../api/hooks.ts';
import { type Guest, guestState } from '../../../api/rows.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useT } from '../../../i18n/index.ts';
import BackupDialog from '../backups/backup-dialog.tsx';
import { BulkDialog } from '../bulk/bulk-dialogs.tsx';
import { ResultsDialog } from '../bulk/results-dialog.tsx';
import { SnapshotDialog } from '../snapshots/snapshot-dialogs.tsx';
import CloneDialog from './clone-dialog.tsx';
import { type GuestDialogRequest, setGuestDialog } from './guest-dialog-state.ts';
import { actionLabels, actionRequest, confirmText, shutdownTasks } from './guest-run.ts';
import HibernateDialog from './hibernate-dialog.tsx';
import MigrateDialog from './migrate-dialog.tsx';
import RemoveGuestDialog from './remove-dialog.tsx';
import RenameDialog from './rename-dialog.tsx';
import SaveImageDialog from './save-image-dialog.tsx';
import TemplateDialog from './template-dialog.tsx';

/** Renders the dialog for the requested action on one or more guests. */
export default function GuestDialogs({ question: request }: { question: GuestDialogRequest }) {
  const onClose = () => setGuestDialog(undefined);
  if ('run' in request) return <ResultsDialog run={request.run} onClose={onClose} />;
  if ('guests' in request) return <BulkDialog {...request} onClose={onClose} />;
  const { guest, action } = request;
  const props = { guest, onClose };
  switch (action) {
    case 'clone':
      return <CloneDialog {...props} template={Boolean(guestState(guest).template)} />;
    case 'migrate':
      return <MigrateDialog {...props} />;
    case 'template':
      return <TemplateDialog {...props} />;
    case 'saveImage':
      return <SaveImageDialog {...props} />;
    case 'hibernate':
      return <HibernateDialog {...props} />;
    case 'rename':
      return <RenameDialog {...props} />;
    case 'snapshot':
      return <SnapshotDialog {...props} />;
    case 'backup':
      return <BackupDialog {...props} state={guestState(guest)} />;
    case 'remove':
      return <RemoveGuestDialog {...props} />;
    default:
      return <PowerDialog {...props} action={action} />;
  }
}

const isRisky = (action: PowerAction) => action === 'stop' || action === 'reset';

function PowerDialog(props: { guest: Guest; action: PowerAction; onClose: () => void }) {
  const t = useT();
  const { guest, action, onClose } = props;
  const tasks = useTasks();
  // The Stop action aborts a shutdown that is in progress instead of waiting for the shutdown to finish.
  const overrules = action === 'stop' && shutdownTasks(tasks, guest.vmid).length > 0;
  return (
    <ConfirmDialog
      title={t('guest.confirmTitle', { action: t(actionLabels[action]), name: guestDisplayName(guest) })}
      confirm={t(actionLabels[action])}
      danger={isRisky(action)}
      onClose={onClose}
      request={actionRequest(guest, action)}
    >
      {overrules ? <Alert isInline variant="info" title={t('guest.overrulesShutdown')} /> : null}
      <p>{t(confirmText(guest, action) ?? actionLabels[action])}</p>
    </ConfirmDialog>
  );
}
