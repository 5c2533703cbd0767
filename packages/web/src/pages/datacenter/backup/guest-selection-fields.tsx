import { poolList } from '@ryokan/api/methods/access/pools.ts';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { isGuest } from '../../../api/rows.ts';
import { bindingsOf } from '../../../forms/core/use-fields.ts';
import { SelectField, TextField } from '../../../forms/fields.tsx';
import { type Key, useT } from '../../../i18n/index.ts';
import { GuestPicker } from './guest-picker.tsx';
import {
  excludedIn,
  type GuestSelection,
  type GuestSelectionMode,
  idsIn,
  isSelectionComplete,
  matchingGuests,
} from './guest-selection.ts';

const modeLabels = {
  all: 'backupJob.all',
  some: 'backupJob.some',
  others: 'backupJob.others',
  pool: 'backupJob.poolGuests',
  tags: 'backupJob.tagGuests',
} as const satisfies Record<GuestSelectionMode, Key>;

/** Fields for selecting a job's guests. The names of the matching guests are shown below the input. */
export function GuestSelectionFields(props: {
  value: GuestSelection;
  onChange: (value: GuestSelection) => void;
}) {
  const t = useT();
  const { value, onChange } = props;
  const { rows } = useResources();
  const { data: pools = [] } = useCall(poolList, {});
  const matching = matchingGuests(value, rows.filter(isGuest));
  const warning = matching.length === 0 && isSelectionComplete(value) ? t('backupJob.noMatch') : undefined;
  const names = [...matching.slice(0, 5).map(guestDisplayName), ...(matching.length > 5 ? ['…'] : [])];
  const matches =
    matching.length > 0 ? `${t('backupJob.count', { count: matching.length })}: ${names.join(', ')}` : '';
  const bind = bindingsOf(value, (part) => onChange({ ...value, ...part }));
  return (
    <>
      <SelectField
        id="guests"
        label={t('backupJob.guests')}
        value={value.mode}
        onChange={(mode) =>
          onChange({
            ...value,
            mode: mode as GuestSelectionMode,
            excluded: undefined,
            pool: value.pool || (pools[0]?.poolid ?? ''),
          })
        }
        choices={(Object.keys(modeLabels) as GuestSelectionMode[])
          .filter((mode) => mode !== 'pool' || value.pool !== '' || pools.length > 0)
          .map((mode) => ({ value: mode, label: t(modeLabels[mode]) }))}
      />
      {value.mode === 'some' || value.mode === 'others' ? (
        <GuestPicker
          id="vmid"
          label={t(value.mode === 'some' ? 'backupJob.includedGuests' : 'backupJob.excludedGuests')}
          value={idsIn(value)}
          onChange={(ids) => onChange({ ...value, ids: ids.join(',') })}
        />
      ) : null}
      {value.mode === 'tags' ? (
        <TextField
          {...bind('tags')}
          label={t('guest.tags')}
          required
          warning={warning}
          help={matches || t('backupJob.tagsHelp')}
        />
      ) : null}
      {value.mode === 'pool' ? (
        <SelectField
          {...bind('pool')}
          label={t('word.pool')}
          help={matches}
          warning={warning}
          choices={[...new Set([...pools.map(({ poolid }) => poolid), value.pool])].filter(Boolean)}
        />
      ) : null}
      {value.excluded === undefined ? null : (
        <GuestPicker
          id="exclude"
          isOptional
          label={t('backupJob.excludedGuests')}
          value={excludedIn(value)}
          onChange={(ids) => onChange({ ...value, excluded: ids.join(',') })}
        />
      )}
    </>
  );
}
