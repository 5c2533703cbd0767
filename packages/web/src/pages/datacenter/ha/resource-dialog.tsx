import type { ResultOf } from '@ryokan/api/method.ts';
import { haAdvice, haResourceCreate, haResourceUpdate } from '@ryokan/api/methods/ha/ha.ts';
import { haStatus } from '@ryokan/api/methods/ha/ha-status.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useResources } from '../../../api/hooks.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { isGuest } from '../../../api/rows.ts';
import { api } from '../../../api/session.ts';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useHaStateText } from '../../../components/ha-state.tsx';
import { SelectField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { sidOf } from './sid.ts';

type Row = ResultOf<typeof haStatus>[number];
const states = ['started', 'stopped', 'disabled', 'ignored'] as const;
const stateHelp = {
  started: 'ha.help.started',
  stopped: 'ha.help.stopped',
  disabled: 'ha.help.disabled',
  ignored: 'ha.help.ignored',
} as const;

/** Adds a guest to HA or changes its requested state. */
export function ResourceDialog(props: { taken: readonly Row[]; row?: Row; onClose: () => void }) {
  const { taken, row, onClose } = props;
  const t = useT();
  const textOf = useHaStateText();
  const { rows } = useResources();
  const known = new Set(taken.map(({ sid }) => sid));
  const guests = rows.filter(isGuest).filter((guest) => !guest.template && !known.has(sidOf(guest)));
  const [chosen, setChosen] = useState<string>();
  const [state, setState] = useState<(typeof states)[number]>(
    states.find((candidate) => candidate === row?.request_state) ?? 'started',
  );
  const sid = row?.sid ?? chosen ?? (guests[0] ? sidOf(guests[0]) : '');
  const { data: advice = [] } = useCall(haAdvice, { sid }, { enabled: sid !== '' && !row });
  // The dialog warns that the cluster has only one network link, so submitting the dialog counts as accepting
  // that risk.
  const acceptsSingleLink = advice.some((entry) => entry.texts?.advice?.id === 'ha.adviceOneLink');
  return (
    <FormDialog
      title={row ? t('ha.edit', { name: sid }) : t('ha.add')}
      submit={row ? t('action.save') : t('access.add')}
      ready={sid !== ''}
      onClose={onClose}
      onSubmit={async () => {
        await (row
          ? api.call(haResourceUpdate, { sid, state })
          : api.call(haResourceCreate, {
              sid,
              state,
              ...(acceptsSingleLink ? { 'accept-single-link': true } : {}),
            }));
        await invalidate(haStatus);
      }}
    >
      {row ? null : (
        <SelectField
          id="ha-guest"
          label={t('ha.guest')}
          help={t('ha.guestHelp')}
          value={sid}
          onChange={setChosen}
          choices={guests.map((guest) => ({ value: sidOf(guest), label: guestDisplayName(guest) }))}
        />
      )}
      {advice.map((entry) => (
        <Alert key={entry.advice} isInline variant="info" title={localized(textIn(entry, 'advice') ?? '')} />
      ))}
      <SelectField
        id="ha-state"
        label={t('ha.requested')}
        help={t(stateHelp[state])}
        value={state}
        onChange={(next) => setState(next as typeof state)}
        choices={states.map((value) => ({ value, label: textOf(value) }))}
      />
    </FormDialog>
  );
}
