import { qemuEnrollEfiKeys } from '@ryokan/api/methods/qemu/qemu-firmware.ts';
import { bitLockerWarning } from '@ryokan/api/methods/qemu/windows-advice.ts';
import { requestOf } from '../../../../api/request.ts';
import { Alert } from '../../../../components/feedback/alert.tsx';
import { FormDialog } from '../../../../forms/form-dialog.tsx';
import { useT } from '../../../../i18n/index.ts';
import { localized } from '../../../../i18n/messages.ts';
import type { DiskDialogProps } from './dialog-props.ts';

/** Also opens for a running VM, because BitLocker has to be suspended before the shutdown. */
export function EnrollKeysDialog({ target: { node, vmid, running }, onClose }: DiskDialogProps) {
  const t = useT();
  return (
    <FormDialog
      title={t('disk.enrollKeys')}
      submit={t('disk.enrollSubmit')}
      ready={!running}
      onClose={onClose}
      request={requestOf(qemuEnrollEfiKeys, { node, vmid })}
    >
      <p>{t('disk.enrollHelp')}</p>
      <Alert variant="warning" isInline component="p" title="BitLocker">
        {localized(bitLockerWarning)}
      </Alert>
      {running ? <p className="ry-pending-note">{t('reason.stillRunning')}</p> : null}
    </FormDialog>
  );
}
