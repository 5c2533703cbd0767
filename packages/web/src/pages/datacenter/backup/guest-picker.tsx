import { Button, TextInput } from '@patternfly/react-core';
import { useState } from 'react';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useResources } from '../../../api/hooks.ts';
import { isGuest, searchTextsOf } from '../../../api/rows.ts';
import { Field } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { matchesWords, searchWords } from '../../../util/search-text.ts';
import './backup.css';

/** A filterable list of guests with checkboxes. It also lists the selected VMIDs that no longer exist. */
export function GuestPicker(props: {
  id: string;
  label: string;
  isOptional?: boolean;
  value: readonly string[];
  onChange: (vmids: readonly string[]) => void;
}) {
  const t = useT();
  const { id, label, value, onChange, isOptional = false } = props;
  const [filter, setFilter] = useState('');
  // The guests that were selected at first stay at the top, so that rows do not move under the pointer.
  const [initial] = useState(() => new Set(value));
  const guests = useResources().rows.filter(isGuest);
  const known = new Set(guests.map(({ vmid }) => String(vmid)));
  const words = searchWords(filter);
  const shown = [
    ...[...initial]
      .filter((vmid) => !known.has(vmid))
      .map((vmid) => ({ vmid, name: vmid, place: t('backupJob.noGuest'), texts: [vmid] })),
    ...guests.map((guest) => ({
      vmid: String(guest.vmid),
      name: guestDisplayName(guest),
      place: guest.node,
      texts: searchTextsOf(guest),
    })),
  ]
    .filter(({ place, texts }) => matchesWords([...texts, place], words))
    .sort(
      (a, b) => Number(initial.has(b.vmid)) - Number(initial.has(a.vmid)) || Number(a.vmid) - Number(b.vmid),
    );
  const selected = new Set(value);
  const select = (vmids: readonly string[], on: boolean) =>
    onChange(on ? [...new Set([...value, ...vmids])] : value.filter((vmid) => !vmids.includes(vmid)));
  const isAllSelected = shown.length > 0 && shown.every(({ vmid }) => selected.has(vmid));
  return (
    <Field
      id={id}
      name={['vmid', 'exclude']}
      label={label}
      required={!isOptional}
      value={value.join()}
      help={
        value.length === 0 && !isOptional
          ? t('backupJob.pickGuest')
          : t('table.chosen', { count: value.length })
      }
    >
      <div className="ry-picker-bar">
        <TextInput
          id={id}
          type="search"
          placeholder={t('table.filter')}
          aria-describedby={`${id}-help`}
          autoComplete="off"
          value={filter}
          onChange={(_, text) => setFilter(text)}
          // The Enter key would submit the form.
          onKeyDown={(event) => event.key === 'Enter' && event.preventDefault()}
        />
        <Button
          variant="link"
          isInline
          onClick={() =>
            select(
              shown.map(({ vmid }) => vmid),
              !isAllSelected,
            )
          }
        >
          {t(isAllSelected ? 'table.clearChoice' : 'table.chooseAll')}
        </Button>
      </div>
      <ul className="ry-picker">
        {shown.map(({ vmid, name, place }) => (
          <li key={vmid}>
            <label>
              <input
                type="checkbox"
                className="ry-check"
                checked={selected.has(vmid)}
                onChange={(event) => select([vmid], event.target.checked)}
              />
              <span className="ry-ellipsis">{name}</span>
              <span className="ry-subtle">{place}</span>
            </label>
          </li>
        ))}
        {shown.length === 0 ? <li className="ry-subtle">{t('table.nothing')}</li> : null}
      </ul>
    </Field>
  );
}
