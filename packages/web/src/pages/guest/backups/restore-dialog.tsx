import { type GuestState, powerState } from '@ryokan/api/guest-actions.ts';
import { backupConfig } from '@ryokan/api/methods/backup/backup.ts';
import { isDeduplicated, isVmBackup } from '@ryokan/api/schema/volume-id.ts';
import { useState } from 'react';
import { useFormerGuests } from '../../../api/former-guests.ts';
import { type GuestRef, guestDisplayName, kindOf } from '../../../api/guest-kinds.ts';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { trackTask } from '../../../api/run.ts';
import { isDamaged, type Volume } from '../../../api/volumes.ts';
import { RadioOptions } from '../../../forms/core/radio-options.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { useMayCreateGuest } from '../../create/may-create.ts';
import {
  configForm,
  useDifferentialForm,
  useDiskForm,
  useNewGuestForm,
  useOverwriteForm,
} from './restore-forms.tsx';

type Mode = 'new' | 'over' | 'changes' | 'disk' | 'config';

/** Returns why the server would refuse to replace the guest or its config. */
function useReplaceObstacle(guest: GuestRef, state: GuestState | undefined): string | undefined {
  const t = useT();
  const { node, vmid } = guest;
  const { data: config } = useCall(kindOf(guest).config, { node, vmid }, { enabled: state !== undefined });
  if (state === undefined) return undefined;
  if (state.template) return t('reason.template');
  if (config && 'protection' in config && config.protection) return t('reason.protected');
  return powerState(state) === 'stopped' ? undefined : t('backup.restoreOverRuns');
}

/**
 * Dialog for restoring a backup as a new guest or over the existing one. To overwrite, the user must type the
 * guest's VMID or name.
 */
export default function RestoreDialog(props: {
  /** The guest that the backup belongs to. Its `node` can read the backup, and is the default target. */
  guest: GuestRef & { readonly name?: string | undefined; readonly 'display-name'?: string | undefined };
  /**
   * Undefined if the guest no longer exists, in which case the backup can only be restored as a new guest.
   */
  state?: GuestState;
  volume: Volume;
  onClose: () => void;
}) {
  const t = useT();
  const format = useFormat();
  const { volume, onClose } = props;
  // After a VMID is reused, the backup can be of another guest type. It can then only become a new guest.
  const guest = { ...props.guest, type: isVmBackup(volume.volid) ? 'qemu' : 'lxc' } as const;
  const state = guest.type === props.guest.type ? props.state : undefined;
  const { node, vmid } = guest;
  const name = guestDisplayName(guest);
  const former = useFormerGuests([volume], node, vmid)(volume);
  const when = volume.ctime ? format.dateTime(volume.ctime) : volume.volid;
  const { data: config = '' } = useCall(backupConfig, { node, volume: volume.volid });
  const backup = { guest, volume: volume.volid, config };
  const [chosenMode, setMode] = useState<Mode>();
  const forms = {
    new: useNewGuestForm(backup),
    over: useOverwriteForm(backup),
    changes: useDifferentialForm(backup, chosenMode === 'changes'),
    disk: useDiskForm(backup),
    config: configForm(backup),
  };
  const mayCreate = useMayCreateGuest();
  const mayAddDisk = useCan()(`/vms/${vmid}`, 'VM.Config.Disk');
  const obstacle = useReplaceObstacle(guest, state);
  const mode = chosenMode ?? (mayCreate || state === undefined ? 'new' : 'over');
  const way = (key: Mode, label: string, help: string, refusal: string | false | undefined) => ({
    key,
    label,
    help: refusal || help,
    disabled: Boolean(refusal),
  });
  const ways = [
    way('new', t('backup.restoreNew'), t('backup.restoreNewHelp'), !mayCreate && t('reason.noPermission')),
    way('over', t('backup.restoreOver', { name }), t('backup.restoreOverHelp'), obstacle),
    way(
      'changes',
      t('backup.restoreChanges'),
      t('backup.restoreChangesHelp'),
      isDeduplicated(volume.volid) ? obstacle : t('backup.restoreChangesArchive'),
    ),
    way(
      'disk',
      t('backup.restoreDisk'),
      t('backup.restoreDiskHelp'),
      !mayAddDisk && t('reason.noPermission'),
    ),
    way('config', t('backup.restoreConfig'), t('backup.restoreConfigHelp'), obstacle),
  ].filter(({ key }) => key !== 'disk' || guest.type === 'qemu');
  const { page, request, ready = true, children } = forms[mode];
  const replaces = mode === 'over' || mode === 'changes' || mode === 'config';
  const accepted = [String(vmid), guest.name, guest['display-name']];
  return (
    <FormDialog
      title={t('backup.restoreTitle', { name: former?.isKnown ? former.name : name, when })}
      submit={t('backup.restore')}
      ready={ready && !(replaces && obstacle)}
      confirmation={replaces ? { label: t('remove.type', { vmid }), accepted } : undefined}
      checks={
        isDamaged(volume) || volume.unreadable ? [{ state: 'warning', text: t('backup.restoreDamaged') }] : []
      }
      onClose={onClose}
      request={request}
      preview={replaces && !obstacle}
      onSubmit={async (send) => trackTask(await send(), `/${guest.type}/${page}`)}
    >
      {state === undefined ? null : (
        <fieldset className="ry-form-rows" aria-label={t('backup.restoreAs')}>
          <RadioOptions name="restore" ways={ways} value={mode} onChange={setMode} />
        </fieldset>
      )}
      {children}
    </FormDialog>
  );
}
