/** The form field of an SDN option, chosen by its schema. */
import { Button } from '@patternfly/react-core';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { dhcpRangeFields } from '@ryokan/api/schema/sdn/networks.ts';
import {
  fabricInterfaceFields,
  prefixEntryFields,
  redistributeFields,
  routeMatchFields,
  routeSetFields,
  wireguardPeerFields,
} from '@ryokan/api/schema/sdn/routing.ts';
import type { TObject, TSchema } from '@ryokan/api/schema/types.ts';
import { useNodeNames } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { useBridges } from '../../../forms/bridge-field.tsx';
import { ChecksField } from '../../../forms/checks-field.tsx';
import { schemaProblem } from '../../../forms/core/rules.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import type { Kind } from './kinds.ts';
import { examples, optionLabel } from './labels.ts';
import { formatEntry, parseEntry, rowsIn } from './rows.ts';

interface Props {
  readonly id: string;
  readonly option: string;
  readonly label: string;
  readonly schema: TSchema;
  readonly value: unknown;
  readonly onChange: (value: unknown) => void;
  readonly required: boolean;
  readonly help?: string | undefined;
  readonly choices?: readonly string[];
}

const entryFields: Readonly<Record<string, TObject>> = {
  'dhcp-range': dhcpRangeFields,
  interfaces: fabricInterfaceFields,
  peers: wireguardPeerFields,
  redistribute: redistributeFields,
  entries: prefixEntryFields,
  match: routeMatchFields,
  set: routeSetFields,
};

const plain = (values: readonly string[]) => values.map((value) => ({ value, label: value }));

export function OptionField(props: Props) {
  const t = useT();
  const { id, option, label, schema, required, help, onChange } = props;
  const nodes = useNodeNames();
  const { bridges } = useBridges(option === 'bridge' ? (nodes[0] ?? '') : '', true);
  const value = String(props.value ?? '');
  const choices = props.choices ?? (schema.enum as readonly string[] | undefined);
  if (schema.type === 'array') return <Entries {...props} />;
  if (schema.type === 'boolean')
    return (
      <CheckField
        id={id}
        label={label}
        value={/^(1|true|on|yes)$/.test(value)}
        onChange={(on) => onChange(Number(on))}
      />
    );
  if (option === 'nodes' || option === 'exitnodes')
    return (
      <ChecksField
        id={id}
        title={option === 'nodes' ? t('sdn.onlyNodes') : label}
        choices={plain(nodes)}
        chosen={splitList(value)}
        onChange={(chosen) => onChange(chosen.join(','))}
      />
    );
  const field = { id, label, required, help, value, onChange };
  if (choices)
    return (
      <SelectField
        {...field}
        choices={[...(required ? [] : [{ value: '', label: t('word.notSet') }]), ...plain(choices)]}
      />
    );
  return (
    <TextField
      {...field}
      mono
      type={schema.secret ? 'password' : 'text'}
      placeholder={examples[option] ?? ''}
      suggestions={['node', 'node_id', 'exitnodes-primary'].includes(option) ? nodes : bridges}
      check={(text) => schemaProblem(schema, text)}
    />
  );
}

/** Selects an object of another kind. */
export function Reference({ kind, ...props }: Props & { readonly kind: Kind }) {
  const { data } = useCall(kind.methods.list, {});
  const names = rowsIn(data).map((row) => String(row[kind.keys[0] ?? '']));
  return <OptionField {...props} choices={[...new Set(names)]} />;
}

function Entries(props: Props) {
  const t = useT();
  const { id, label, value, onChange } = props;
  const entries = Array.isArray(value) ? value.map(String) : [];
  return (
    <fieldset className="ry-form-rows">
      <legend className="ry-small-heading">{label}</legend>
      {[...entries.keys()].map((position) => (
        <div key={position} className="ry-sdn-entry">
          <div className="ry-form-grid">
            <Entry
              {...props}
              id={`${id}_${position}`}
              value={entries[position]}
              onChange={(next) =>
                onChange(entries.map((entry, index) => (index === position ? next : entry)))
              }
            />
          </div>
          <Button
            variant="link"
            aria-label={t('action.removeOf', { device: `${label} ${position + 1}` })}
            onClick={() => onChange(entries.filter((_, index) => index !== position))}
          >
            {t('action.remove')}
          </Button>
        </div>
      ))}
      <div>
        <Button variant="secondary" size="sm" onClick={() => onChange([...entries, ''])}>
          {t('sdn.addEntry')}
        </Button>
      </div>
    </fieldset>
  );
}

function Entry(props: Props) {
  const t = useT();
  const fields = entryFields[props.option];
  if (!fields) return <OptionField {...props} schema={props.schema.items as TSchema} required />;
  const values = parseEntry(String(props.value));
  return Object.entries<TSchema>(fields.properties).map(([key, schema]) => (
    <OptionField
      key={key}
      id={`${props.id}_${key}`}
      option={key}
      label={optionLabel(t, key)}
      schema={schema}
      required={fields.required?.includes(key) ?? false}
      value={values[key]}
      onChange={(next) => props.onChange(formatEntry({ ...values, [key]: next }))}
    />
  ));
}
