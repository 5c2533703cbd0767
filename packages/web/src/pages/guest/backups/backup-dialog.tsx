import { type GuestState, powerState } from '@ryokan/api/guest-actions.ts';
import { backupRun } from '@ryokan/api/methods/backup/backup.ts';
import type { ReactNode } from 'react';
import { useNavigate } from 'react-router';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { type Requests, requestOf } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { useUnseen } from '../../../api/visibility.ts';
import { useTargetStorages } from '../../../api/volumes.ts';
import { useChoice, useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { type Check, FormDialog } from '../../../forms/form-dialog.tsx';
import { StorageSelect } from '../../../forms/storage-select.tsx';
import { useT } from '../../../i18n/index.ts';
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
  checks?: readonly Check[];
  request?: (options: BackupOptions) => Requests;
  onSubmit?: (options: BackupOptions) => Promise<unknown>;
  onClose: () => void;
  children?: ReactNode;
}) {
  const t = useT();
  const unseenStorages = useUnseen('storages');
  const { guests, isRunning, onClose } = props;
  const node = (guests.find(({ status }) => status !== 'unknown') ?? guests[0])?.node ?? '';
  const navigate = useNavigate();
  const { storages, loaded } = useTargetStorages(node, 'backup');
  const [{ notes, keep, prunes }, bind] = useFields({
    notes: '{{guestname}}',
    keep: false,
    prunes: false,
  });
  const [preferred] = [...storages].sort((a, b) => suitabilityOf(b) - suitabilityOf(a));
  const [storage, setStorage] = useChoice(
    storages.map((entry) => entry.storage),
    preferred?.storage,
  );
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
      checks={props.checks}
      onClose={onClose}
      request={props.request?.(options)}
      onSubmit={(send) => props.onSubmit?.(options) ?? send()}
    >
      <StorageSelect
        id="storage"
        remedy={hasNoStorage && hasAreaPrivilege('storage', 'Datastore.Allocate') ? openStorages : undefined}
        label={t('column.storage')}
        problem={hasNoStorage ? (unseenStorages?.text ?? t('backup.noStorage')) : undefined}
        value={storage}
        onChange={setStorage}
        storages={storages}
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
          onChange={setMode}
          choices={backupModes.map((option) => ({ value: option, label: t(modeNames[option]) }))}
        />
      ) : null}
      <TextField
        {...bind('notes')}
        name="notes-template"
        label={t('word.notes')}
        help={t('backup.notesHelp', { variables: '{{guestname}}, {{node}}, {{vmid}}, {{cluster}}' })}
      />
      <CheckField {...bind('keep', 'protected')} label={t('backup.protect')} help={t('backup.protectHelp')} />
      <CheckField {...bind('prunes', 'remove')} label={t('backup.prune')} help={t('backup.pruneHelp')} />
      {props.children}
    </FormDialog>
  );
}
