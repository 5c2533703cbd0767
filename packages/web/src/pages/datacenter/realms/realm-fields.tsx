import { ExpandableSection } from '@patternfly/react-core';
import type { RealmField } from '@ryokan/api/schema/realm-options.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { type PlainKey, useT } from '../../../i18n/index.ts';
import {
  defaultOf,
  fieldGroups,
  isFixed,
  isFlag,
  isNumber,
  isRequired,
  isSecret,
  type RealmDraft,
} from './realm-draft.ts';
import {
  realmChoiceLabels,
  realmFieldHelpKeys,
  realmFieldLabels,
  realmSectionLabels,
} from './realm-labels.ts';

/** Options for the fields that are rendered as a dropdown. */
const choices: Readonly<Partial<Record<RealmField, readonly string[]>>> = {
  mode: ['', 'ldaps', 'ldap+starttls', 'ldap'],
  sslversion: ['', 'tlsv1_3', 'tlsv1_2'],
  tfa: ['', 'type=oath'],
};

const placeholders: Readonly<Partial<Record<RealmField, string>>> = {
  server1: 'ldap.example.com',
  domain: 'corp.example.com',
  base_dn: 'dc=example,dc=com',
  bind_dn: 'cn=reader,dc=example,dc=com',
  filter: '(memberOf=cn=admins,ou=groups,dc=example,dc=com)',
  capath: '/etc/ssl/certs',
  'issuer-url': 'https://id.example.com/realms/main',
  'username-claim': 'subject',
  scopes: 'email profile',
  'groups-claim': 'groups',
};

interface FieldsProps {
  readonly draft: RealmDraft;
  readonly onChange: (draft: RealmDraft) => void;
  /** True when editing an existing realm, whose identifying fields cannot be changed. */
  readonly existing: boolean;
}

/** Form fields of a realm. All sections but the first are collapsed. */
export function RealmFields(props: FieldsProps) {
  const t = useT();
  return fieldGroups(props.draft.type).map(({ name, fields }) => {
    const content = fields.map((field) => <RealmFieldInput key={field} field={field} {...props} />);
    if (name === 'main') return content;
    return (
      <ExpandableSection key={name} toggleText={t(realmSectionLabels[name])}>
        <div className="ry-form-group">{content}</div>
      </ExpandableSection>
    );
  });
}

function RealmFieldInput({ field, draft, onChange, existing }: FieldsProps & { field: RealmField }) {
  const t = useT();
  const value = draft.values[field];
  const set = (next: string | boolean) => onChange({ ...draft, values: { ...draft.values, [field]: next } });
  const labelKey = realmFieldLabels[field];
  const label = labelKey ? t(labelKey) : field;
  const helpKey = helpOf(field, draft, existing);
  const help = helpKey && t(helpKey);
  const id = `realm-${field}`;
  const options = choices[field];
  if (isFlag(field)) {
    return (
      <CheckField
        id={id}
        label={label}
        value={(value ?? defaultOf(field)) === true}
        onChange={set}
        {...(help ? { help } : {})}
      />
    );
  }
  const text = typeof value === 'string' ? value : '';
  const common = {
    id,
    name: field,
    label,
    help,
    value: text,
    onChange: set,
    required: isRequired(draft.type, field),
    disabled: existing && isFixed(field),
    ...(placeholders[field] ? { placeholder: placeholders[field] } : {}),
  };
  if (options) {
    const named = options.map((option) => {
      const labelKey = realmChoiceLabels[field]?.[option];
      return { value: option, label: labelKey ? t(labelKey) : option };
    });
    return <SelectField {...common} choices={named} />;
  }
  if (isNumber(field)) return <NumberField {...common} min={0} />;
  return <TextField {...common} type={isSecret(field) ? 'password' : 'text'} mono={isTechnical(field)} />;
}

const isTechnical = (field: RealmField): boolean => !isSecret(field) && field !== 'comment';

function helpOf(field: RealmField, { values }: RealmDraft, existing: boolean): PlainKey | undefined {
  if (existing && isSecret(field)) return 'realms.secretHelp';
  if (field === 'mode' && values.mode !== 'ldap') return undefined;
  if (field === 'verify' && values.verify !== false) return undefined;
  return realmFieldHelpKeys[field];
}
