import { clusterOptionsGet, clusterOptionsSet } from '@ryokan/api/methods/cluster/cluster.ts';
import { optionText } from '@ryokan/api/methods/cluster/cluster-option-results.ts';
import { useState } from 'react';
import { invalidate } from '../../../api/query.ts';
import { requestOf, sendRequests } from '../../../api/request.ts';
import { api } from '../../../api/session.ts';
import { toast } from '../../../components/feedback/toasts.tsx';
import { schemaProblem } from '../../../forms/core/rules.ts';
import { AreaField, CheckField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { type Check, FormDialog } from '../../../forms/form-dialog.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { useNotesGuard } from '../../guest/notes-guard.tsx';
import { type OptionKey, options, storedOnly, type Values } from './option-list.ts';
import {
  type OptionField,
  presetOf,
  readOption,
  shownFields,
  withoutPassword,
  writeOption,
} from './option-values.ts';

export type StoredOptions = Readonly<Partial<Record<OptionKey, unknown>>> & { readonly digest?: string };

export function OptionDialog(props: { name: OptionKey; stored: StoredOptions; onClose: () => void }) {
  const { name, stored } = props;
  const t = useT();
  const [opened] = useState(stored);
  const before = optionText(opened[name]);
  const form = readOption(name, before);
  const [values, setValues] = useState(form.values);
  const set = (member: string, value: string) => setValues({ ...values, [member]: value });
  const text = writeOption(form, values);
  const { label, help } = options[name];
  const isMissing = (field: OptionField) => field.isRequired && presetOf(field) === '' && text !== '';
  const fields = shownFields(form, values);
  const guard = useNotesGuard(
    name === 'description'
      ? undefined
      : {
          title: t('dc.changed'),
          show: (value) => (name === 'http_proxy' ? withoutPassword(value) : value) || t('word.notSet'),
        },
  );
  const requestFor = (next: string, digest = stored.digest) =>
    requestOf(clusterOptionsSet, { ...(next === '' ? { delete: name } : { [name]: next }), digest });
  const save = async (next: string) => {
    // The digest covers all options. Only a change to this one since the dialog opened is a conflict.
    const present: StoredOptions = await api.call(clusterOptionsGet, {});
    guard.assertSeen(before, optionText(present[name]));
    await sendRequests(requestFor(next, present.digest));
    await invalidate(clusterOptionsGet);
    toast({ variant: 'success', title: t('dc.saved', { option: t(label) }) });
  };
  return (
    <FormDialog
      title={t(label)}
      ready={!fields.some((field) => isMissing(field) && !values[field.name]?.trim())}
      checks={checksOf({ name, values, before: form.values, text, stored, set }, t)}
      others={before === '' ? [] : [{ text: t('dc.reset'), run: () => save('') }]}
      request={requestFor(text)}
      onSubmit={async () => (text === writeOption(form, form.values) ? undefined : save(text))}
      onClose={props.onClose}
    >
      {guard.notice}
      {form.members && help ? <p className="ry-subtle">{t(help)}</p> : null}
      {fields.map((field) => (
        <MemberField
          key={field.name}
          field={field}
          isMember={form.members !== undefined}
          required={isMissing(field)}
          value={values[field.name] ?? ''}
          onChange={(value) => set(field.name, value)}
        />
      ))}
    </FormDialog>
  );
}

interface Draft {
  readonly name: OptionKey;
  readonly values: Values;
  readonly before: Values;
  /** The text that would be saved. */
  readonly text: string;
  readonly stored: StoredOptions;
  readonly set: (member: string, value: string) => void;
}

/** Points out values that are valid, but cannot work or have a surprising effect. */
function checksOf({ name, values, before, text, stored, set }: Draft, t: Translate): Check[] {
  if (storedOnly.includes(name)) return [{ state: 'info', text: t('dc.noEffect') }];
  if (name === 'next-id' && values.upper && Number(values.upper) <= Number(values.lower || 100))
    return [{ state: 'error', text: t('dc.nextIdEmpty') }];
  if (name === 'migration' && values.type === 'insecure')
    return [{ state: 'warning', text: t('dc.insecureWarning') }];
  if (name === 'hsts' && Number(text) > 0) return [{ state: 'warning', text: t('dc.hstsWarning') }];
  if (name === 'webauthn' && (values.id ?? '') !== (before.id ?? ''))
    return [{ state: 'warning', text: t('dc.webauthnWarning') }];
  if (name === 'template-catalogue' && values.url?.startsWith('http:') && !values.keyring)
    return [{ state: 'warning', text: t('dc.catalogUnsigned') }];
  const { network } = readOption('migration', optionText(stored.migration)).values;
  if (name === 'replication' && network && text !== '' && !values.network) {
    const remedy = { text: t('dc.useNetwork', { network }), run: () => set('network', network) };
    return [{ state: 'warning', text: t('dc.replicationNetworkWarning'), remedy }];
  }
  return [];
}

export function choiceText(field: OptionField, value: string, t: Translate): string {
  const key = field.choices?.[value];
  return key ? t(key) : value;
}

function MemberField(props: {
  field: OptionField;
  /** Whether the field is one of several in a property string. */
  isMember: boolean;
  required: boolean;
  value: string;
  onChange: (value: string) => void;
}) {
  const { field, value, onChange } = props;
  const { schema } = field;
  const t = useT();
  const preset = presetOf(field);
  const common = {
    id: `option-${field.name}`,
    name: field.name,
    label: t(field.label),
    ...(field.help ? { help: t(field.help) } : {}),
  };
  if (schema.type === 'boolean')
    return (
      <CheckField {...common} value={(value || preset) === '1'} onChange={(on) => onChange(optionText(on))} />
    );
  if (Array.isArray(schema.enum)) {
    const choices = (schema.enum as string[]).map((choice) => {
      const label = choiceText(field, choice, t);
      return { value: choice, label: choice === preset ? t('form.default', { value: label }) : label };
    });
    const none = preset === '' ? [{ value: '', label: t('word.notSet') }] : [];
    return (
      <SelectField {...common} value={value || preset} onChange={onChange} choices={[...none, ...choices]} />
    );
  }
  const input = {
    ...common,
    value,
    onChange,
    required: props.required,
    placeholder: field.placeholder ?? preset,
    check: (text: string) =>
      props.isMember && text.includes(',') ? t('dc.noComma') : schemaProblem(schema, text),
  };
  if (schema.type === 'integer' || schema.type === 'number')
    return <NumberField {...input} {...(field.unit ? { unit: field.unit } : {})} />;
  return field.multiline ? <AreaField {...input} rows={6} /> : <TextField {...input} />;
}
