import { CheckField, SelectField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { removeVanishedLabels, syncScopeLabels } from './realm-labels.ts';

const scopes = ['both', 'users', 'groups'] as const;
const vanished = ['entry', 'acl', 'properties'] as const;

/** Options that control what a sync imports and removes. */
export interface SyncChoice {
  readonly scope: (typeof scopes)[number];
  readonly enableNew: boolean;
  readonly remove: ReadonlySet<string>;
}

export const defaultSyncChoice: SyncChoice = { scope: 'both', enableNew: true, remove: new Set() };

/** Converts the sync options to API parameters. */
export function syncParams({ scope, enableNew, remove }: SyncChoice) {
  const parts = vanished.filter((part) => remove.has(part));
  return {
    scope,
    'enable-new': enableNew,
    'remove-vanished': parts.length === 0 ? 'none' : parts.join(';'),
  };
}

export function SyncOptions({
  value,
  onChange,
}: {
  value: SyncChoice;
  onChange: (value: SyncChoice) => void;
}) {
  const t = useT();
  const toggle = (part: string, on: boolean) => {
    const remove = new Set(value.remove);
    if (on) remove.add(part);
    else remove.delete(part);
    onChange({ ...value, remove });
  };
  return (
    <>
      <SelectField
        id="sync-scope"
        label={t('realms.scope')}
        value={value.scope}
        onChange={(scope) =>
          onChange({ ...value, scope: scopes.find((candidate) => candidate === scope) ?? 'both' })
        }
        choices={scopes.map((scope) => ({ value: scope, label: t(syncScopeLabels[scope]) }))}
      />
      <CheckField
        id="sync-enable"
        label={t('realms.enableNew')}
        value={value.enableNew}
        onChange={(enableNew) => onChange({ ...value, enableNew })}
      />
      <fieldset className="ry-form-group">
        <legend>{t('realms.removeVanished')}</legend>
        {vanished.map((kind) => (
          <CheckField
            key={kind}
            id={`sync-${kind}`}
            label={t(removeVanishedLabels[kind])}
            value={value.remove.has(kind)}
            onChange={(on) => toggle(kind, on)}
          />
        ))}
      </fieldset>
    </>
  );
}
