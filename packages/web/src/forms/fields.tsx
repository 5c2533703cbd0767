/**
 * Form fields with a shared layout for the label, help text and validation error, so that all forms are
 * consistent.
 */
import { Checkbox, TextArea, TextInput } from '@patternfly/react-core';
import { useState } from 'react';
import { useT } from '../i18n/index.ts';
import { FieldFrame, FieldNotes, type FieldProps, inputProps } from './core/field-frame.tsx';
import { useFieldState } from './core/form-state.ts';

export { Field } from './core/field-frame.tsx';
export { type Choice, SelectField } from './core/select-field.tsx';

interface TextProps extends FieldProps {
  readonly value: string;
  readonly onChange: (value: string) => void;
  readonly placeholder?: string;
  /** Returns the error for a value that is not empty. The form cannot be submitted while there is one. */
  readonly check?: (value: string) => string | undefined;
}

const checked = ({ value, check }: TextProps) => (value.trim() === '' ? undefined : check?.(value.trim()));

export function TextField(
  props: TextProps & {
    mono?: boolean;
    type?: 'text' | 'password';
    /** Removes surrounding spaces as the user types. */
    trim?: boolean;
    /** Autocomplete suggestions. */
    suggestions?: readonly string[];
  },
) {
  const { problem, events } = useFieldState(props, props.value, checked(props));
  const list = props.suggestions?.length ? `${props.id}-list` : undefined;
  return (
    <FieldFrame {...props} shownProblem={problem}>
      <TextInput
        id={props.id}
        list={list}
        type={props.type ?? 'text'}
        value={props.value}
        placeholder={props.placeholder}
        className={props.mono ? 'ry-mono-input' : ''}
        autoComplete={props.type === 'password' ? 'new-password' : 'off'}
        spellCheck="false"
        onChange={(_, value) => props.onChange(props.trim ? value.trim() : value)}
        {...inputProps(props, problem)}
        {...events}
      />
      {list ? (
        <datalist id={list}>
          {props.suggestions?.map((suggestion) => (
            <option key={suggestion} value={suggestion} />
          ))}
        </datalist>
      ) : null}
    </FieldFrame>
  );
}

/** A multiline text field. */
export function AreaField(
  props: TextProps & {
    mono?: boolean;
    rows?: number;
  },
) {
  const { problem, events } = useFieldState(props, props.value, checked(props));
  return (
    <FieldFrame {...props} shownProblem={problem}>
      <TextArea
        id={props.id}
        value={props.value}
        placeholder={props.placeholder}
        rows={props.rows ?? 3}
        resizeOrientation="vertical"
        className={props.mono ? 'ry-mono-input' : ''}
        spellCheck={props.mono ? 'false' : 'true'}
        onChange={(_, value) => props.onChange(value)}
        {...inputProps(props, problem)}
        {...events}
      />
    </FieldFrame>
  );
}

/**
 * A number field. The value is stored as a string so that partial input is not lost, and the schema validates
 * it.
 */
export function NumberField(
  props: TextProps & {
    unit?: string;
    min?: number;
    max?: number;
    step?: number;
    /** Refuses fractions. */
    whole?: boolean;
  },
) {
  const t = useT();
  // The browser reports text that is not a number as an empty value, although it shows the text.
  const [isNotNumber, setNotNumber] = useState(false);
  const { value, min, max } = props;
  const numberError = () => {
    if (isNotNumber && value === '') return t('form.notANumber');
    // Otherwise the server would replace the cleared value with its default.
    if (value.trim() === '') return props.required ? t('problem.missing') : undefined;
    if (min !== undefined && Number(value) < min) return t('problem.minimum', { limit: min });
    if (max !== undefined && Number(value) > max) return t('problem.maximum', { limit: max });
    if (props.whole && !Number.isInteger(Number(value))) return t('form.notWhole');
    return checked(props);
  };
  // More digits can fix a value below the minimum, but not a negative one or one above the maximum.
  const isHopeless = Number(value) < 0 || Number(value) > (max ?? Number.POSITIVE_INFINITY);
  const { problem, events } = useFieldState(props, value, numberError(), isHopeless);
  return (
    <FieldFrame {...props} shownProblem={problem}>
      <span className="ry-number-field">
        <TextInput
          id={props.id}
          type="number"
          inputMode="numeric"
          value={props.value}
          placeholder={props.placeholder}
          min={props.min}
          max={props.max}
          step={props.step ?? 1}
          onChange={(_, next) => props.onChange(next)}
          {...inputProps(props, problem)}
          onBlur={events.onBlur}
          onInput={(event) => {
            events.onInput();
            setNotNumber(event.currentTarget.validity.badInput);
          }}
        />
        {props.unit ? <span className="ry-unit">{props.unit}</span> : null}
      </span>
    </FieldFrame>
  );
}

export function CheckField(
  props: Omit<FieldProps, 'required'> & { value: boolean; onChange: (value: boolean) => void },
) {
  const { problem } = useFieldState(props, props.value);
  const hasNotes = Boolean(problem || props.warning);
  return (
    <Checkbox
      id={props.id}
      label={props.label}
      description={props.help}
      body={hasNotes ? <FieldNotes {...props} help={undefined} shownProblem={problem} /> : undefined}
      isChecked={props.value}
      isDisabled={props.disabled ?? false}
      isValid={!problem}
      onChange={(_, isChecked) => props.onChange(isChecked)}
      {...(hasNotes ? { 'aria-describedby': `${props.id}-help` } : {})}
    />
  );
}
