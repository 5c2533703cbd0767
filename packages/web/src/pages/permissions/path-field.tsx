import { useState } from 'react';
import { useResources } from '../../api/hooks.ts';
import { useCan } from '../../api/privileges.ts';
import { guestDisplayName, isGuest, type Resource } from '../../api/rows.ts';
import { type Choice, SelectField, TextField } from '../../forms/fields.tsx';
import { type Translate, useT } from '../../i18n/index.ts';

const other = 'other';

/** The privilege to allocate guests, storages or pools also allows granting permissions on them. */
const grantingPrivileges: Readonly<Record<string, string>> = {
  vms: 'VM.Allocate',
  storage: 'Datastore.Allocate',
  pool: 'Pool.Allocate',
};

/** Returns the ACL paths of the objects that exist, grouped by their kind. */
function objectChoices(t: Translate, rows: readonly Resource[]): Choice[] {
  const group = (
    name: string,
    parent: string,
    objects: readonly (readonly [id: unknown, label: string])[],
  ) => [
    { value: parent, label: t('access.pathAll', { objects: name }), group: name },
    ...[...new Map(objects)].map(([id, label]) => ({ value: `${parent}/${id}`, label, group: name })),
  ];
  const named = (type: 'pool' | 'storage' | 'node') =>
    rows
      .flatMap((row) => (row.type === type && row[type]) || [])
      .sort()
      .map((name) => [name, name] as const);
  const guests = rows.filter(isGuest).sort((a, b) => a.vmid - b.vmid);
  return [
    { value: '/', label: t('access.pathEverything') },
    ...group(
      t('tab.guests'),
      '/vms',
      guests.map((guest) => [guest.vmid, guestDisplayName(guest)]),
    ),
    ...group(t('word.pools'), '/pool', named('pool')),
    ...group(t('tab.storage'), '/storage', named('storage')),
    ...group(t('word.nodes'), '/nodes', named('node')),
  ];
}

/** Picks the object of a permission. A typed path may name an object that is created later, so it only gets a warning. */
export function PathField({ value, onChange }: { value: string; onChange: (path: string) => void }) {
  const t = useT();
  const can = useCan();
  const [isTyped, setTyped] = useState(false);
  const objects = objectChoices(t, useResources().rows);
  const mayGrantOn = (path: string) =>
    ['Permissions.Modify', grantingPrivileges[path.split('/')[1] ?? '']].some(
      (name) => name && can(path, name),
    );
  const path = value.trim().replace(/(.)\/+$/, '$1');
  const known = objects.find((choice) => choice.value === path);
  const isUnknown = !known && /^\/(?:vms|pool|storage|nodes)\/./.test(path);
  return (
    <>
      <SelectField
        id="acl-object"
        label={t('access.pathObject')}
        help={isTyped ? undefined : value}
        required
        value={isTyped ? other : value}
        onChange={(choice) => {
          setTyped(choice === other);
          if (choice !== other) onChange(choice);
        }}
        choices={[
          ...objects.filter((choice) => mayGrantOn(choice.value)),
          { value: other, label: t('access.pathOther') },
        ]}
      />
      {isTyped ? (
        <TextField
          id="acl-path"
          label={t('word.path')}
          help={known?.label ?? t('access.pathHelp')}
          warning={isUnknown ? t('access.pathUnknown', { path }) : undefined}
          check={(text) => (text.startsWith('/') ? undefined : t('problem.pathNotAbsolute'))}
          required
          mono
          value={value}
          onChange={onChange}
        />
      ) : null}
    </>
  );
}
