import { poolList } from '@ryokan/api/methods/access/pools.ts';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { isGuest, tagsOf } from '../../../api/rows.ts';
import { SelectField, TextField } from '../../../forms/fields.tsx';
import { type Key, useT } from '../../../i18n/index.ts';
import { type GuestSelection, type GuestSelectionMode, idsIn, tagsIn } from './guest-selection.ts';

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
  const ids = idsIn(value);
  const named = ids.map((id) => rows.find((row) => isGuest(row) && String(row.vmid) === id));
  const unknown = ids.filter((_, index) => named[index] === undefined);
  const names = named.flatMap((row) => (row && isGuest(row) ? [guestDisplayName(row)] : []));
  const tags = tagsIn(value).map((tag) => tag.toLowerCase());
  const tagged = rows.flatMap((row) =>
    isGuest(row) && tagsOf(row).some((tag) => tags.includes(tag.toLowerCase()))
      ? [guestDisplayName(row)]
      : [],
  );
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
            pool: value.pool || (pools[0]?.poolid ?? ''),
          })
        }
        choices={(Object.keys(modeLabels) as GuestSelectionMode[])
          .filter((mode) => mode !== 'pool' || value.pool !== '' || pools.length > 0)
          .map((mode) => ({ value: mode, label: t(modeLabels[mode]) }))}
      />
      {value.mode === 'some' || value.mode === 'others' ? (
        <TextField
          id="vmid"
          label={t('backupJob.ids')}
          required
          placeholder="100, 101"
          help={names.join(', ') || t('backupJob.idsHelp')}
          problem={unknown.length > 0 ? t('backupJob.unknown', { ids: unknown.join(', ') }) : undefined}
          value={value.ids}
          onChange={(text) => onChange({ ...value, ids: text })}
        />
      ) : null}
      {value.mode === 'tags' ? (
        <TextField
          id="tags"
          label={t('guest.tags')}
          required
          help={tagged.join(', ') || t('backupJob.tagsHelp')}
          value={value.tags}
          onChange={(tags) => onChange({ ...value, tags })}
        />
      ) : null}
      {value.mode === 'pool' ? (
        <SelectField
          id="pool"
          label={t('backupJob.pool')}
          value={value.pool}
          onChange={(pool) => onChange({ ...value, pool })}
          choices={[...new Set([...pools.map(({ poolid }) => poolid), value.pool])]
            .filter(Boolean)
            .map((pool) => ({ value: pool, label: pool }))}
        />
      ) : null}
    </>
  );
}
