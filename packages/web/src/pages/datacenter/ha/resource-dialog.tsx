import { haAdvice, haResource, haResourceCreate, haResourceUpdate } from '@ryokan/api/methods/ha/ha.ts';
import { haStatus } from '@ryokan/api/methods/ha/ha-status.ts';
import { textIn } from '@ryokan/api/text.ts';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { isGuest } from '../../../api/rows.ts';
import { api } from '../../../api/session.ts';
import { useHaStateText } from '../../../components/ha-state.tsx';
import { failedCheck } from '../../../forms/core/failed-check.ts';
import { useChoice } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { SelectField } from '../../../forms/fields.tsx';
import { type Check, FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { digestIfUnchanged } from '../changed-values.ts';
import type { HaRow } from './failover.ts';
import { sidOf } from './sid.ts';

const states = ['started', 'stopped', 'disabled', 'ignored'] as const;
const stateHelp = {
  started: 'ha.help.started',
  stopped: 'ha.help.stopped',
  disabled: 'ha.help.disabled',
  ignored: 'ha.help.ignored',
} as const;

/** Advice that means that the guest may not fail over. */
const blockingAdvice = new Set<string | undefined>([
  'ha.adviceNoCluster',
  'ha.adviceOnlyNode',
  'ha.adviceNoTarget',
  'ha.adviceNoWitness',
]);

/** Adds a guest to HA or changes its requested state. With `vmid`, that guest is added. */
export default function ResourceDialog(props: { row?: HaRow; vmid?: number; onClose: () => void }) {
  const { row, vmid, onClose } = props;
  const t = useT();
  const textOf = useHaStateText();
  const { rows } = useResources();
  const { data: taken = [] } = useCall(haStatus, {});
  const known = new Set(taken.map(({ sid }) => sid));
  const guests = rows
    .filter(isGuest)
    .filter((guest) =>
      vmid === undefined ? !guest.template && !known.has(sidOf(guest)) : guest.vmid === vmid,
    );
  const [chosen, setChosen] = useChoice(guests.map(sidOf));
  const [{ state }, bind] = useFields({
    state: (states.find((candidate) => candidate === row?.request_state) ??
      'started') as (typeof states)[number],
  });
  const sid = row?.sid ?? chosen;
  const subject = rows.filter(isGuest).find((guest) => sidOf(guest) === sid);
  const name = subject ? guestDisplayName(subject) : sid;
  const { data: advice = [], isLoading, error } = useCall(haAdvice, { sid }, { enabled: sid !== '' && !row });
  // The dialog warns that the cluster has only one network link, so submitting the dialog counts as accepting
  // that risk.
  const acceptsSingleLink = advice.some((entry) => entry.texts?.advice?.id === 'ha.adviceOneLink');
  return (
    <FormDialog
      title={row ? t('ha.edit', { name }) : vmid === undefined ? t('ha.add') : t('ha.addTitle', { name })}
      submit={row ? t('action.save') : t('access.add')}
      ready={sid !== ''}
      checking={isLoading}
      checks={[
        ...failedCheck(row ? null : error, t),
        ...(row ? [] : advice).map(
          (entry): Check => ({
            state: blockingAdvice.has(entry.texts?.advice?.id) ? 'warning' : 'info',
            text:
              entry.texts?.advice?.id === 'ha.adviceAcceptOneLink'
                ? t('ha.addAcceptsRisk')
                : localized(textIn(entry, 'advice') ?? ''),
          }),
        ),
      ]}
      onClose={onClose}
      request={
        row
          ? requestOf(haResourceUpdate, { sid, state })
          : requestOf(haResourceCreate, { sid, state, 'accept-single-link': acceptsSingleLink || undefined })
      }
      refresh={[haStatus]}
      onSubmit={async (send) => {
        // The guest may have been started or stopped since the dialog opened.
        if (state === row?.request_state) return;
        await send(
          row && digestIfUnchanged(await api.call(haResource, { sid }), { state: row.request_state }),
        );
      }}
    >
      {row || vmid !== undefined ? null : (
        <SelectField
          id="ha-guest"
          name="sid"
          required
          label={t('word.guest')}
          help={t('ha.guestHelp')}
          value={sid}
          onChange={setChosen}
          choices={guests.map((guest) => ({ value: sidOf(guest), label: guestDisplayName(guest) }))}
        />
      )}
      <SelectField
        {...bind('state', 'ha-state')}
        label={t('ha.requested')}
        help={t(stateHelp[state])}
        choices={states.map((value) => ({ value, label: textOf(value) }))}
      />
    </FormDialog>
  );
}
