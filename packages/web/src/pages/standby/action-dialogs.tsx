/** Dialogs that start a rehearsal or a planned switch, and that remove a job or one of its guests. */
import {
  type StandbyGuest,
  type StandbyJob,
  standbyForget,
  standbyJobDelete,
  standbyJobs,
  standbySwitch,
} from '@ryokan/api/methods/backup/standby.ts';
import { standbyRehearse } from '@ryokan/api/methods/backup/standby-rehearsal.ts';
import { useState } from 'react';
import { requestOf } from '../../api/request.ts';
import { guestDisplayName } from '../../api/rows.ts';
import { useTargetStorages } from '../../api/volumes.ts';
import { ConfirmDialog } from '../../components/confirm-dialog.tsx';
import { ChecksField } from '../../forms/checks-field.tsx';
import { useFields } from '../../forms/core/use-fields.ts';
import { CheckField, SelectField } from '../../forms/fields.tsx';
import { type Check, FormDialog } from '../../forms/form-dialog.tsx';
import { StorageSelect } from '../../forms/storage-select.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';
import { isRecoverable } from './standby-state.tsx';

export interface JobDialogProps {
  readonly job: StandbyJob;
  /** The guest that the dialog is about. Without it, the dialog proposes all guests. */
  readonly vmid: number | undefined;
  readonly onClose: () => void;
}

/** Lets the user choose among `offered`. The request always names the guests, so that it does what the form shows. */
export function useGuestChoice(offered: readonly StandbyGuest[], only: number | undefined) {
  const t = useT();
  const [chosen, setChosen] = useState<readonly string[]>(
    only === undefined ? offered.map(({ vmid }) => String(vmid)) : [String(only)],
  );
  const choices = offered.map((guest) => ({ value: String(guest.vmid), label: guestDisplayName(guest) }));
  const checks: Check[] = chosen.length === 0 ? [{ state: 'error', text: t('standby.chooseGuests') }] : [];
  return {
    guests: chosen.join(','),
    selected: offered.filter(({ vmid }) => chosen.includes(String(vmid))),
    checks,
    field: (
      <ChecksField
        id="guests"
        title={t('tab.guests')}
        choices={choices}
        chosen={chosen}
        onChange={setChosen}
      />
    ),
  };
}

const holdMinutes = [15, 60, 240];

export function RehearseDialog({ job, vmid, onClose }: JobDialogProps) {
  const t = useT();
  const format = useFormat();
  const { id, node } = job;
  const { guests, selected, checks, field } = useGuestChoice(job.guests.filter(isRecoverable), vmid);
  const [{ hold, storage, time }, bind] = useFields({ hold: '', storage: '', time: '' });
  const times = [...new Set(job.guests.flatMap(({ points }) => points.map((point) => point.time)))];
  const lacking = selected.filter(
    ({ points }) => time !== '' && points.every((point) => point.time > Number(time)),
  );
  if (lacking.length > 0)
    checks.push({
      state: 'error',
      text: t('standby.noPointThen', { guests: lacking.map((guest) => guestDisplayName(guest)).join(', ') }),
    });
  const { storages } = useTargetStorages(node, 'images');
  return (
    <FormDialog
      title={t('standby.rehearseTitle', { id })}
      submit={t('standby.rehearse')}
      checks={checks}
      onClose={onClose}
      request={requestOf(standbyRehearse, {
        node,
        id,
        guests,
        time: Number(time) || undefined,
        hold: Number(hold) || undefined,
        storage: storage || undefined,
      })}
    >
      <p>{t('standby.rehearseBody')}</p>
      {field}
      <SelectField
        {...bind('time')}
        label={t('standby.rehearsePoint')}
        help={t('standby.rehearsePointHelp')}
        empty={t('standby.newestPoints')}
        choices={times
          .sort((a, b) => b - a)
          .map((value) => ({ value: String(value), label: format.dateTime(value) }))}
      />
      <SelectField
        {...bind('hold')}
        label={t('standby.hold')}
        help={t('standby.holdHelp')}
        empty={t('standby.holdNone')}
        choices={holdMinutes.map((minutes) => ({
          value: String(minutes),
          label: format.duration(minutes * 60),
        }))}
      />
      <StorageSelect
        {...bind('storage')}
        label={t('standby.temporaryStorage')}
        empty={t('standby.automatic')}
        storages={storages}
      />
    </FormDialog>
  );
}

export function SwitchDialog({ job, vmid, onClose }: JobDialogProps) {
  const t = useT();
  const { id, node, site = '' } = job;
  const offered = job.guests.filter(({ state }) => state !== 'active' && state !== 'conflict');
  const { guests, checks, field } = useGuestChoice(offered, vmid);
  const [{ start }, bind] = useFields({ start: true });
  return (
    <FormDialog
      danger
      title={t('standby.switchTitle', { site })}
      submit={t('standby.switchSubmit')}
      checks={checks}
      onClose={onClose}
      request={requestOf(standbySwitch, { node, id, guests, start })}
    >
      <p>{t('standby.switchBody', { site })}</p>
      {field}
      <CheckField {...bind('start')} label={t('standby.start')} />
    </FormDialog>
  );
}

export function ForgetDialog({ job, vmid, onClose }: JobDialogProps) {
  const t = useT();
  const guest = job.guests.find((candidate) => candidate.vmid === vmid);
  if (!guest) return null;
  return (
    <ConfirmDialog
      title={t('standby.forgetTitle', { guest: guestDisplayName(guest) })}
      confirm={t('standby.forget')}
      onClose={onClose}
      request={requestOf(standbyForget, { id: job.id, vmid: guest.vmid })}
      refresh={[standbyJobs]}
    >
      <p>{t('standby.forgetBody')}</p>
    </ConfirmDialog>
  );
}

export function RemoveDialog({ job: { id }, onClose }: JobDialogProps) {
  const t = useT();
  return (
    <ConfirmDialog
      title={t('standby.removeTitle', { id })}
      confirm={t('action.remove')}
      onClose={onClose}
      request={requestOf(standbyJobDelete, { id })}
      refresh={[standbyJobs]}
    >
      <p>{t('standby.removeBody')}</p>
    </ConfirmDialog>
  );
}
