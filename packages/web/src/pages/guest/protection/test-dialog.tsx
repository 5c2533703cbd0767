import type { Guest } from '../../../api/rows.ts';
import { Dialog } from '../../../components/dialog.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { useT } from '../../../i18n/index.ts';
import BootTestDialog from '../backups/boot-test-dialog.tsx';
import type { BackupState } from '../backups/findings.tsx';
import { newestOf, useGuestBackups } from '../backups/guest-backups.ts';
import TestResultDialog from '../backups/test-result-dialog.tsx';

/** Starts a boot test of the guest's newest backup, or shows the `result` of its last test. */
export default function TestDialog(props: {
  guest: Guest;
  result?: BackupState['last-test'];
  onClose: () => void;
}) {
  const t = useT();
  const { guest, result, onClose } = props;
  const { backups, complete } = useGuestBackups(guest.node, guest.vmid);
  if (complete && result) {
    // The tested backup may have been pruned since.
    const volume = backups.find((backup) => backup['boot-test']?.time === result.time) ?? {
      volid: result.volume ?? '',
      vmid: guest.vmid,
      'boot-test': result,
    };
    return <TestResultDialog volume={volume} onClose={onClose} />;
  }
  const newest = complete ? newestOf(backups) : undefined;
  if (newest) return <BootTestDialog node={newest.node} volume={newest} onClose={onClose} />;
  return (
    <Dialog title={t('bootTest.start')} onClose={onClose}>
      {complete ? t('protection.noVisibleBackup') : <Loading />}
    </Dialog>
  );
}
