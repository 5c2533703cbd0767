import { useState } from 'react';
import { requestOf } from '../../../api/request.ts';
import { type Inputs, parametersOf, updateOf } from '../../../forms/core/edit-request.ts';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { type PlainKey, useT } from '../../../i18n/index.ts';
import { type Kind, nameOf, references, zones } from './kinds.ts';
import { keyLabel, optionLabel } from './labels.ts';
import { OptionField, Reference } from './option-field.tsx';
import { refreshSdn } from './refresh.ts';
import { acceptedBy, pick } from './rows.ts';

const zoneHelp: Readonly<Record<string, PlainKey>> = {
  simple: 'sdn.aboutSimple',
  vlan: 'sdn.aboutVlan',
  qinq: 'sdn.aboutQinq',
  vxlan: 'sdn.aboutVxlan',
  evpn: 'sdn.aboutEvpn',
};

/** Adds an SDN object, or edits `saved`. `parent` has the parameters of the object that contains it. */
export function ObjectDialog(props: { kind: Kind; parent: Inputs; saved?: Inputs; onClose: () => void }) {
  const t = useT();
  const { kind, parent, saved } = props;
  const { create, update } = kind.methods;
  const [edits, setEdits] = useState<Inputs>({});
  const values: Inputs = { ...(saved ?? kind.defaults), ...edits, ...parent };
  const type = kind.typeKey ? String(values[kind.typeKey]) : '';
  const { required, optional } = kind.options[type] ?? { required: [], optional: [] };
  const identity = saved ? [] : [...kind.keys, ...(kind.typeKey ? [kind.typeKey] : [])];
  const needed = [...identity, ...required].filter((name) => !(name in parent));
  const shown = [...needed, ...optional];
  const isKeptSecret = (name: string) => Boolean(saved && create.params.properties[name]?.secret);
  const helpFor = (name: string): PlainKey | undefined => {
    if (isKeptSecret(name)) return 'sdn.keepSecret';
    if (identity.includes(name) && (name === 'zone' || name === 'vnet')) return 'sdn.nameHelp';
    return kind === zones && name === 'type' ? zoneHelp[type] : undefined;
  };
  const method = saved ? update : create;
  const params = saved
    ? { ...pick(saved, kind.keys), ...updateOf(update, saved, {}, edits) }
    : parametersOf(create, pick(values, shown));
  const field = (name: string) => {
    const schema = create.params.properties[name];
    if (!schema) return null;
    const isKey = kind.keys.includes(name);
    const [target, help] = [isKey ? undefined : references[name], helpFor(name)];
    const common = {
      id: name,
      option: name,
      schema,
      label: isKey ? keyLabel(t, name) : optionLabel(t, name),
      help: help ? t(help) : undefined,
      required: needed.includes(name) && !isKeptSecret(name),
      value: values[name],
      onChange: (value: unknown) => setEdits((before) => ({ ...before, [name]: value })),
    };
    return target ? (
      <Reference key={name} kind={target} {...common} />
    ) : (
      <OptionField key={name} {...common} />
    );
  };
  return (
    <FormDialog
      title={saved ? t('sdn.edit', { name: nameOf(kind, saved) }) : t(kind.add)}
      ready={needed.every((name) => isKeptSecret(name) || (values[name] ?? '') !== '')}
      request={requestOf(method, { ...acceptedBy(method, parent), ...params })}
      onSubmit={async (send) => {
        await send().finally(refreshSdn);
      }}
      onClose={props.onClose}
    >
      {shown.map(field)}
    </FormDialog>
  );
}
