import { type GuestState, powerState } from '@ryokan/api/guest-actions.ts';
import { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import { type ReactNode, useState } from 'react';
import { useNavigate } from 'react-router';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { type Requests, requestOf } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { useUnseen } from '../../../api/visibility.ts';
import { useStorages } from '../../../api/volumes.ts';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { suitabilityOf } from '../../datacenter/backup/backup-storages.ts';
import type { BackupOptions } from '../bulk/operations.ts';
import { type BackupMode, backupModes, modeHelp, modeNames } from './modes.ts';

/** Dialog for starting an immediate backup of one guest. */
export default function BackupDialog(props: { guest: Guest; state: GuestState; onClose: () => void }) {
  const t = useT();
  const { guest, state, onClose } = props;
  return (
    <BackupForm
      title={t('backup.title', { name: guestDisplayName(guest) })}
      guests={[guest]}
      isRunning={powerState(state) === 'running' || powerState(state) === 'paused'}
      onClose={onClose}
      request={(options) => requestOf(backupRun, { ...options, node: guest.node, vmid: String(guest.vmid) })}
    />
  );
}

/** Asks for the options of a backup. It offers the storages of the first guest's node that is online. */
export function BackupForm(props: {
  title: string;
  guests: readonly Guest[];
  isRunning: boolean;
  request?: (options: BackupOptions) => Requests;
  onSubmit?: (options: BackupOptions) => Promise<unknown>;
  onClose: () => void;
  children?: ReactNode;
}) {
  const t = useT();
  const unseenStorages = useUnseen('storages');
  const format = useFormat();
  const { guests, isRunning, onClose } = props;
  const node = (guests.find(({ status }) => status !== 'unknown') ?? guests[0])?.node ?? '';
  const navigate = useNavigate();
  const { storages, loaded } = useStorages(node, 'backup');
  const [chosen, setStorage] = useState<string>();
  const [notes, setNotes] = useState('{{guestname}}');
  const [keep, setKeep] = useState(false);
  // The retention of the storage can be shorter than that of the guest's job, whose backups it would remove.
  const [prunes, setPrunes] = useState(false);
  const [preferred] = [...storages].sort((a, b) => suitabilityOf(b) - suitabilityOf(a));
  const storage = chosen ?? preferred?.storage ?? '';
  const [mode, setMode] = useShownState<BackupMode>(isRunning, 'snapshot');
  const text = notes.trim();
  const options = {
    storage,
    mode,
    protected: keep,
    remove: prunes,
    ...(text ? { 'notes-template': text } : {}),
  };
  const hasNoStorage = loaded && storages.length === 0;
  const openStorages = { text: t('check.openStorages'), run: () => navigate('/datacenter/storage') };
  return (
    <FormDialog
      title={props.title}
      submit={t('backup.submit')}
      ready={storage !== ''}
      onClose={onClose}
      request={props.request?.(options)}
      onSubmit={(send) => props.onSubmit?.(options) ?? send()}
    >
      <SelectField
        id="storage"
        remedy={hasNoStorage && hasAreaPrivilege('storage', 'Datastore.Allocate') ? openStorages : undefined}
        label={t('column.storage')}
        problem={hasNoStorage ? (unseenStorages?.text ?? t('backup.noStorage')) : undefined}
        value={storage}
        onChange={setStorage}
        choices={storages.map((candidate) => ({
          value: candidate.storage,
          label: t('backup.storageFree', {
            name: candidate.storage,
            size: format.bytes(candidate.avail ?? 0),
          }),
        }))}
      />
      {isRunning ? (
        <SelectField
          id="mode"
          label={t('backup.mode')}
          help={t(
            guests.some(({ type }) => type === 'lxc') && mode === 'suspend'
              ? 'backup.modeHelp.suspendCt'
              : modeHelp[mode],
          )}
          value={mode}
          onChange={(value) => setMode(value as BackupMode)}
          choices={backupModes.map((option) => ({ value: option, label: t(modeNames[option]) }))}
        />
      ) : null}
      <TextField
        id="notes"
        name="notes-template"
        label={t('backup.notes')}
        help={t('backup.notesHelp', { variables: '{{guestname}}, {{node}}, {{vmid}}, {{cluster}}' })}
        value={notes}
        onChange={setNotes}
      />
      <CheckField
        id="protected"
        label={t('backup.protect')}
        help={t('backup.protectHelp')}
        value={keep}
        onChange={setKeep}
      />
      <CheckField
        id="remove"
        label={t('backup.prune')}
        help={t('backup.pruneHelp')}
        value={prunes}
        onChange={setPrunes}
      />
      {props.children}
    </FormDialog>
  );
}
