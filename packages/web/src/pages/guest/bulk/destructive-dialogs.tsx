/** The bulk actions that destroy data. They list every guest that they change, and say why they skip the others. */
import { guestAction } from '@ryokan/api/guest-actions.ts';
import { guestProtection } from '@ryokan/api/methods/guests/guest-protection.ts';
import { useState } from 'react';
import { kindOf } from '../../../api/guest-kinds.ts';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { type ApiRequest, requestOf, sendRequests } from '../../../api/request.ts';
import { type Guest, guestDisplayName, guestState } from '../../../api/rows.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { failedCheck } from '../../../forms/core/failed-check.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { stayOpen } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { copyCalls } from '../actions/copy-calls.ts';
import { setGuestDialog } from '../actions/guest-dialog-state.ts';
import { actionBlockingReason } from '../actions/guest-menu.ts';
import { actionLabels } from '../actions/guest-run.ts';
import { BulkRun } from './bulk-run.ts';
import { partition, useCurrentGuests } from './eligible.ts';
import { defaults } from './operations.ts';

interface Props {
  readonly guests: readonly Guest[];
  readonly onClose: () => void;
}

function useAction(action: 'remove' | 'rollback', selected: readonly Guest[]) {
  const t = useT();
  const can = useCan();
  const query = useCall(guestProtection, { 'all-snapshots': action === 'rollback' }, { staleTime: 0 });
  const facts = new Map((query.error ? [] : query.data)?.map((entry) => [entry.vmid, entry]));
  const { guests, isSelected } = useCurrentGuests(selected);
  const name = t(actionLabels[action]);
  return {
    facts,
    // A template can be removed only after its linked clones.
    guests: guests.sort((a, b) => (a.template ?? 0) - (b.template ?? 0)),
    obstacleOf(guest: Guest) {
      const state = { ...guestState(guest), protection: facts.get(guest.vmid)?.protection ?? 0 };
      return actionBlockingReason(guestAction(action, state), guest, state, can, t);
    },
    dialogProps: (
      { eligible, skipped }: ReturnType<typeof partition>,
      requestFor: (guest: Guest) => ApiRequest,
    ) => ({
      title: t('bulk.title', { action: name, count: eligible.length }),
      confirm: name,
      request: eligible.map(requestFor),
      preview: true,
      checking: !query.isFetchedAfterMount,
      checks: query.isFetchedAfterMount ? [...failedCheck(query.error, t), ...skipped] : [],
      async run() {
        const run = new BulkRun(eligible, {
          ...defaults,
          ...(eligible.at(-1)?.template ? { concurrency: 1 } : {}),
          name,
          limitsTasks: true,
          start: (guest) =>
            isSelected(guest)
              ? sendRequests(requestFor(guest))
              : Promise.reject(new Error(t('bulk.replaced'))),
        });
        setGuestDialog({ run });
        return stayOpen;
      },
    }),
  };
}

export function RemoveDialog(props: Props) {
  const t = useT();
  const { guests, obstacleOf, dialogProps } = useAction('remove', props.guests);
  const [typed, setTyped] = useState('');
  const [purge, setPurge] = useState(true);
  const plan = partition(
    guests,
    (guest) => obstacleOf(guest) ?? (guest.hastate && !purge ? t('bulk.inHa') : undefined),
  );
  const number = plan.eligible.length;
  const isConfirmed = number > 0 && typed.normalize('NFKC').trim() === String(number);
  const remove = (guest: Guest) =>
    requestOf(kindOf(guest).destroy, { node: guest.node, vmid: guest.vmid, purge });
  return (
    <ConfirmDialog {...dialogProps(plan, remove)} disabled={!isConfirmed} onClose={props.onClose}>
      <CheckField
        id="purge"
        label={t('remove.purge')}
        help={t('remove.purgeHelp')}
        value={purge}
        onChange={setPurge}
      />
      <TextField
        id="confirm-count"
        required
        disabled={number === 0}
        label={t('bulk.typeCount', { number })}
        check={() => (isConfirmed ? undefined : t('form.mismatch'))}
        value={typed}
        onChange={setTyped}
      />
    </ConfirmDialog>
  );
}

export function RollbackDialog(props: Props) {
  const t = useT();
  const format = useFormat();
  const { guests, facts, obstacleOf, dialogProps } = useAction('rollback', props.guests);
  const snapshotsOf = ({ vmid }: Guest) => facts.get(vmid)?.snapshots ?? [];
  const usableOf = (guest: Guest) =>
    snapshotsOf(guest).slice(0, facts.get(guest.vmid)?.limits.includes('rollback') ? 1 : undefined);
  const usable = guests
    .flatMap((guest) => (obstacleOf(guest) ? [] : usableOf(guest)))
    .sort((a, b) => b.snaptime - a.snaptime);
  const names = ['', ...new Set(usable.map(({ name }) => name))];
  const [choice, setChoice] = useState('');
  const [restarts, setRestarts] = useState(true);
  const targetOf = (guest: Guest) => usableOf(guest).find(({ name }) => name === (choice || name));
  const plan = partition(guests, (guest) => {
    if (!facts.has(guest.vmid)) return t('protect.unknown');
    if (targetOf(guest)) return obstacleOf(guest);
    return t(snapshotsOf(guest).some(({ name }) => name === choice) ? 'bulk.onlyNewest' : 'bulk.noSnapshot');
  });
  const rollBack = (guest: Guest) => {
    const { name: snapname = '', vmstate } = targetOf(guest) ?? {};
    const start = vmstate ? {} : { start: restarts && guest.status !== 'stopped' };
    return requestOf(copyCalls(guest).rollback, { node: guest.node, vmid: guest.vmid, snapname, ...start });
  };
  const lines = plan.eligible.map((guest) => {
    const { name, snaptime } = targetOf(guest) ?? {};
    return `${guestDisplayName(guest)} → ${name}${snaptime ? ` · ${format.dateTime(snaptime)}` : ''}`;
  });
  return (
    <ConfirmDialog {...dialogProps(plan, rollBack)} disabled={lines.length === 0} onClose={props.onClose}>
      <SelectField
        id="snapname"
        label={t('bulk.snapshot')}
        value={choice}
        onChange={setChoice}
        choices={names.map((value) => ({ value, label: value || t('bulk.newest') }))}
      />
      <CheckField
        id="start"
        label={t('bulk.restart')}
        help={t('bulk.restartHelp')}
        value={restarts}
        onChange={setRestarts}
      />
      <ul className="ry-id-list">
        {lines.map((line) => (
          <li key={line}>{line}</li>
        ))}
      </ul>
    </ConfirmDialog>
  );
}
