/**
 * Form fields generated from the API schema, which supplies the input type, choices, limits and defaults.
 * Labels come from the translations. A value that equals the schema default is omitted from the config.
 */
import type { TObject, TSchema } from '@ryokan/api/schema/types.ts';
import { type PlainKey, useT } from '../i18n/index.ts';
import { schemaProblem } from './core/rules.ts';
import { CheckField, NumberField, SelectField, TextField } from './fields.tsx';

/** Labels and display options for a field. */
export interface FieldTexts {
  readonly label: PlainKey;
  readonly help?: PlainKey;
  /** Unit, such as GiB or MB/s. Not translated. */
  readonly unit?: string;
  /** Text shown while the field is empty. */
  readonly empty?: PlainKey;
  /** Example value. Not translated. */
  readonly placeholder?: string;
  /** Translation keys for choices whose values are not self-explanatory. */
  readonly choices?: Readonly<Record<string, PlainKey>>;
  /** Product names for choices. Not translated. */
  readonly names?: Readonly<Record<string, string>>;
  /** Renders an enum as a checkbox. Checking it sets this value, and unchecking it omits the field. */
  readonly on?: string;
  /** Shows the checkbox as checked while the value is unset. For fields whose schema has no default. */
  readonly preset?: true;
  readonly mono?: true;
}

export type FieldValue = string | number | boolean | undefined;
export type FieldValues = Readonly<Record<string, FieldValue>>;

interface Props {
  readonly name: string;
  readonly schema: TSchema;
  readonly words: FieldTexts;
  readonly value: FieldValue;
  readonly onChange: (value: FieldValue) => void;
  readonly disabled?: boolean;
  /** Whether the field must have a value. */
  readonly required?: boolean;
}

const isSwitch = (schema: TSchema, words: FieldTexts) => schema.type === 'boolean' || words.on !== undefined;

export function SchemaField(props: Props) {
  if (isSwitch(props.schema, props.words)) return <Flag {...props} />;
  if (Array.isArray(props.schema.enum)) return <Choice {...props} />;
  if (props.schema.type === 'integer' || props.schema.type === 'number') return <NumberInput {...props} />;
  return <TextInput {...props} />;
}

function useFieldProps({ name, words, disabled }: Props) {
  const t = useT();
  return {
    id: name,
    label: t(words.label),
    disabled: disabled ?? false,
    ...(words.help ? { help: t(words.help) } : {}),
    ...(words.empty || words.placeholder
      ? { placeholder: words.empty ? t(words.empty) : (words.placeholder ?? '') }
      : {}),
  };
}

function Flag(props: Props) {
  const { placeholder: _, ...words } = useFieldProps(props);
  const { value } = props;
  const on = props.words.on ?? true;
  const preset = props.words.preset ?? props.schema.default === on;
  return (
    <CheckField
      {...words}
      value={value === undefined ? preset : value === on}
      onChange={(checked) => props.onChange(checked === preset ? undefined : checked ? on : false)}
    />
  );
}

function Choice(props: Props) {
  const t = useT();
  const { placeholder: _, ...words } = useFieldProps(props);
  const { schema, value } = props;
  const label = (choice: string) => {
    const key = props.words.choices?.[choice];
    return key ? t(key) : (props.words.names?.[choice] ?? choice);
  };
  const preset = typeof schema.default === 'string' ? schema.default : undefined;
  const none = props.words.empty
    ? t(props.words.empty)
    : preset === undefined
      ? t('form.automatic')
      : t('form.default', { value: label(preset) });
  const choices = (schema.enum as readonly string[])
    .filter((choice) => props.required || choice !== preset)
    .map((choice) => ({ value: choice, label: label(choice) }));
  return (
    <SelectField
      {...words}
      value={value === undefined || (value === preset && !props.required) ? '' : String(value)}
      onChange={(next) => props.onChange(next === '' ? undefined : next)}
      choices={props.required ? choices : [{ value: '', label: none }, ...choices]}
    />
  );
}

function NumberInput(props: Props) {
  const words = useFieldProps(props);
  const { schema, value } = props;
  const preset = schema.default === undefined ? undefined : String(schema.default);
  return (
    <NumberField
      {...words}
      {...(words.placeholder === undefined && preset !== undefined ? { placeholder: preset } : {})}
      {...(props.words.unit ? { unit: props.words.unit } : {})}
      {...(typeof schema.minimum === 'number' ? { min: schema.minimum } : {})}
      {...(typeof schema.maximum === 'number' ? { max: schema.maximum } : {})}
      whole={schema.type === 'integer'}
      value={value === undefined ? '' : String(value)}
      onChange={(text) => props.onChange(text === '' ? undefined : Number(text))}
    />
  );
}

function TextInput(props: Props) {
  const words = useFieldProps(props);
  return (
    <TextField
      {...words}
      mono={props.words.mono ?? false}
      check={(text) => schemaProblem(props.schema, text)}
      value={props.value === undefined ? '' : String(props.value)}
      onChange={(text) => props.onChange(text.trim() === '' ? undefined : text)}
    />
  );
}

/**
 * Renders several fields of a property string, skipping those that are not in its schema. Checkboxes are
 * grouped below a grid of the other fields.
 */
export function SchemaFields(props: {
  readonly fields: TObject;
  readonly words: Readonly<Record<string, FieldTexts>>;
  /** Names of the fields to render, in order. */
  readonly names: readonly string[];
  readonly values: FieldValues;
  readonly onChange: (values: FieldValues) => void;
  readonly disabled?: boolean;
}) {
  const known = props.names.flatMap((name) => {
    const schema = props.fields.properties[name];
    const words = props.words[name];
    return schema && words ? [{ name, schema, words }] : [];
  });
  const isFlag = (entry: (typeof known)[number]) => isSwitch(entry.schema, entry.words);
  const field = (entry: (typeof known)[number]) => (
    <SchemaField
      key={entry.name}
      {...entry}
      value={props.values[entry.name]}
      disabled={props.disabled ?? false}
      required={props.fields.required?.includes(entry.name) ?? false}
      onChange={(value) => props.onChange({ ...props.values, [entry.name]: value })}
    />
  );
  const [flags, others] = [known.filter(isFlag), known.filter((entry) => !isFlag(entry))];
  return (
    <>
      {others.length > 0 ? <div className="ry-form-grid">{others.map(field)}</div> : null}
      {flags.length > 0 ? <div className="ry-form-checks">{flags.map(field)}</div> : null}
    </>
  );
}
