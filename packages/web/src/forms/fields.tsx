/**
 * Form fields with a shared layout for the label, help text and validation error, so that all forms are
 * consistent.
 */
import {
  Checkbox,
  FormGroup,
  FormHelperText,
  FormSelect,
  FormSelectOption,
  FormSelectOptionGroup,
  HelperText,
  HelperTextItem,
  TextArea,
  TextInput,
} from '@patternfly/react-core';
import { type ReactNode, useState } from 'react';
import { useT } from '../i18n/index.ts';

interface Common {
  readonly id: string;
  readonly label: string;
  readonly help?: ReactNode;
  /** Validation error. */
  readonly problem?: string | undefined;
  readonly disabled?: boolean;
  readonly required?: boolean;
}

export function Field({ id, label, help, problem, required, children }: Common & { children: ReactNode }) {
  return (
    <FormGroup label={label} fieldId={id} isRequired={required ?? false}>
      {children}
      {help || problem ? (
        <FormHelperText>
          <HelperText id={`${id}-help`} aria-live="polite">
            {problem ? <HelperTextItem variant="error">{problem}</HelperTextItem> : null}
            {help && !problem ? <HelperTextItem>{help}</HelperTextItem> : null}
          </HelperText>
        </FormHelperText>
      ) : null}
    </FormGroup>
  );
}

const described = (props: Common) =>
  props.help || props.problem ? { 'aria-describedby': `${props.id}-help` } : {};
const validated = (props: Common) => (props.problem ? ('error' as const) : ('default' as const));

export function TextField(
  props: Common & {
    value: string;
    onChange: (value: string) => void;
    placeholder?: string;
    mono?: boolean;
    type?: 'text' | 'password';
    /** Autocomplete suggestions. */
    suggestions?: readonly string[];
  },
) {
  const list = props.suggestions?.length ? `${props.id}-list` : undefined;
  return (
    <Field {...props}>
      <TextInput
        id={props.id}
        list={list}
        type={props.type ?? 'text'}
        value={props.value}
        placeholder={props.placeholder}
        isDisabled={props.disabled ?? false}
        validated={validated(props)}
        className={props.mono ? 'ry-mono-input' : ''}
        autoComplete={props.type === 'password' ? 'new-password' : 'off'}
        spellCheck="false"
        onChange={(_, value) => props.onChange(value)}
        {...described(props)}
      />
      {list ? (
        <datalist id={list}>
          {props.suggestions?.map((suggestion) => (
            <option key={suggestion} value={suggestion} />
          ))}
        </datalist>
      ) : null}
    </Field>
  );
}

/** A multiline text field. */
export function AreaField(
  props: Common & {
    value: string;
    onChange: (value: string) => void;
    placeholder?: string;
    mono?: boolean;
    rows?: number;
  },
) {
  return (
    <Field {...props}>
      <TextArea
        id={props.id}
        value={props.value}
        placeholder={props.placeholder}
        rows={props.rows ?? 3}
        isDisabled={props.disabled ?? false}
        validated={validated(props)}
        resizeOrientation="vertical"
        className={props.mono ? 'ry-mono-input' : ''}
        spellCheck={props.mono ? 'false' : 'true'}
        onChange={(_, value) => props.onChange(value)}
        {...described(props)}
      />
    </Field>
  );
}

/**
 * A number field. The value is stored as a string so that partial input is not lost, and the schema validates
 * it.
 */
export function NumberField(
  fieldProps: Common & {
    value: string;
    onChange: (value: string) => void;
    unit?: string;
    min?: number;
    max?: number;
    step?: number;
    placeholder?: string;
  },
) {
  const t = useT();
  const [touched, setLeft] = useState(false);
  const { value, min, max } = fieldProps;
  // Fall back to a range error if the form supplies no error of its own, so that the user can see why the
  // submit button is disabled.
  const rangeError =
    !touched || value.trim() === ''
      ? undefined
      : min !== undefined && Number(value) < min
        ? t('problem.minimum', { limit: min })
        : max !== undefined && Number(value) > max
          ? t('problem.maximum', { limit: max })
          : undefined;
  const props = { ...fieldProps, problem: fieldProps.problem ?? rangeError };
  return (
    <Field {...props}>
      <span className="ry-number-field">
        <TextInput
          id={props.id}
          type="number"
          inputMode="numeric"
          value={props.value}
          placeholder={props.placeholder}
          isDisabled={props.disabled ?? false}
          validated={validated(props)}
          min={props.min}
          max={props.max}
          step={props.step ?? 1}
          onBlur={() => setLeft(true)}
          onChange={(_, next) => props.onChange(next)}
          {...described(props)}
        />
        {props.unit ? <span className="ry-unit">{props.unit}</span> : null}
      </span>
    </Field>
  );
}

export interface Choice {
  readonly value: string;
  readonly label: string;
  readonly disabled?: boolean;
  /** Name of the option group. Choices in the same group must be adjacent. */
  readonly group?: string;
}

/** Splits the choices into consecutive runs of the same group. */
function groupsOf(choices: readonly Choice[]): readonly (readonly [Choice, ...Choice[]])[] {
  const groups: [Choice, ...Choice[]][] = [];
  for (const choice of choices) {
    const last = groups.at(-1);
    if (last && last[0].group === choice.group) last.push(choice);
    else groups.push([choice]);
  }
  return groups;
}

const optionOf = (choice: Choice) => (
  <FormSelectOption
    key={choice.value}
    value={choice.value}
    label={choice.label}
    isDisabled={choice.disabled ?? false}
  />
);

export function SelectField(
  props: Common & {
    value: string;
    onChange: (value: string) => void;
    choices: readonly Choice[];
    children?: ReactNode;
  },
) {
  return (
    <Field {...props}>
      <span className="ry-select-field">
        <FormSelect
          id={props.id}
          value={props.value}
          isDisabled={props.disabled ?? false}
          validated={validated(props)}
          onChange={(_, value) => props.onChange(value)}
          {...described(props)}
        >
          {groupsOf(props.choices).map((group) =>
            group[0].group === undefined ? (
              group.map(optionOf)
            ) : (
              <FormSelectOptionGroup key={group[0].group} label={group[0].group}>
                {group.map(optionOf)}
              </FormSelectOptionGroup>
            ),
          )}
        </FormSelect>
        {props.children}
      </span>
    </Field>
  );
}

export function CheckField(props: {
  id: string;
  label: string;
  help?: string;
  value: boolean;
  onChange: (value: boolean) => void;
  disabled?: boolean;
}) {
  return (
    <Checkbox
      id={props.id}
      label={props.label}
      description={props.help}
      isChecked={props.value}
      isDisabled={props.disabled ?? false}
      onChange={(_, checked) => props.onChange(checked)}
    />
  );
}
