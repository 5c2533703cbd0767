/** Connects a form with the fields that it shows, so that it can check them and put errors at them. */
import { createContext, type FocusEvent, useContext, useLayoutEffect, useState } from 'react';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { placeErrors, type ShownField } from './field-errors.ts';

/** Returns the error for the value of an API parameter, or undefined if it is valid. See rules.ts. */
export type Rules = (names: readonly string[], value: string) => string | undefined;

interface RegisteredField extends ShownField {
  /** Whether the user has entered a value that must not be submitted. */
  readonly isInvalid: boolean;
  /** Whether the field may be the reason why the form is not ready. */
  readonly needsAttention: boolean;
}

/** Errors by field ID. Each applies only as long as the field holds the value that was rejected. */
type Rejections = Readonly<Record<string, { readonly text: string; readonly value: unknown }>>;

interface FormState {
  readonly fields: Map<string, RegisteredField>;
  readonly rejections: Rejections;
  /** Whether the user has tried to submit an incomplete or invalid form. */
  readonly isRevealed: boolean;
  readonly isReady: boolean;
  readonly rules: Rules | undefined;
}

export const FormContext = createContext<FormState | undefined>(undefined);

/** Expands the collapsed sections that contain the fields, and focuses the topmost field. */
function focusFirst(ids: readonly string[]): void {
  if (ids.length === 0) return;
  const elements = document.querySelectorAll<HTMLElement>(ids.map((id) => `#${CSS.escape(id)}`).join());
  // The page behind a dialog may use the same IDs.
  const own = [...elements].filter((element) => !element.closest('[aria-hidden="true"], [inert]'));
  for (const section of new Set(own.map((element) => element.closest('[hidden][id]')))) {
    if (section) document.querySelector<HTMLElement>(`[aria-controls="${section.id}"]`)?.click();
  }
  requestAnimationFrame(() => {
    own[0]?.scrollIntoView({ block: 'center' });
    own[0]?.focus();
  });
}

/** State of a form. Pass `context` to `FormContext`. */
export function useFormState(isReady: boolean, rules?: Rules) {
  const [fields] = useState(() => new Map<string, RegisteredField>());
  const [rejections, setRejections] = useState<Rejections>({});
  const [isRevealed, setRevealed] = useState(false);
  return {
    context: { fields, rejections, isRevealed, isReady, rules },
    /** Returns whether the form can be submitted. If not, shows the reasons at the fields. */
    check(): boolean {
      const all = [...fields.values()];
      const isValid = isReady && !all.some((field) => field.isInvalid);
      setRevealed(!isValid);
      if (isValid) setRejections({});
      else focusFirst(all.flatMap((field) => (field.needsAttention ? [field.id] : [])));
      return isValid;
    },
    /** Shows an error at the fields. Returns the part that belongs to no field, if any. */
    reject(error: unknown): unknown {
      const { byField, rest } = placeErrors(error, [...fields.values()]);
      const entries = Object.entries(byField).map(
        ([id, text]) => [id, { text: localized(text), value: fields.get(id)?.value }] as const,
      );
      setRejections(Object.fromEntries(entries));
      if (rest === undefined) focusFirst(Object.keys(byField));
      return rest;
    },
  };
}

export interface FieldIdentity {
  readonly id: string;
  /**
   * API parameter whose errors the field shows, if it is neither the ID nor the end of the ID. A list may also
   * name members of a property string and message IDs.
   */
  readonly name?: string | readonly string[];
  /** Validation error. */
  readonly problem?: string | undefined;
  readonly disabled?: boolean;
  readonly required?: boolean;
}

/**
 * Registers a field with its form and returns the error to show. `invalid` is the field's own verdict on
 * `value`. Like the form's rules, it is shown once the user leaves the field, unless `showsAtOnce` is set, and never for a value that the
 * user has not changed: a stored value must not keep the other fields from being saved.
 */
export function useFieldState(props: FieldIdentity, value: unknown, invalid?: string, showsAtOnce = false) {
  const t = useT();
  const form = useContext(FormContext);
  const [isEdited, setEdited] = useState(false);
  const [wasLeft, setLeft] = useState(false);
  const { id } = props;
  const names = [props.name ?? []].flat();
  const text = typeof value === 'string' ? value.trim() : undefined;
  const isChecked = isEdited && !props.disabled;
  const byRules = () =>
    text ? form?.rules?.(names.length > 0 ? names : [id, id.slice(id.indexOf('-') + 1)], text) : undefined;
  const ownError = isChecked ? (invalid ?? byRules()) : undefined;
  const isMissing = Boolean(props.required) && !props.disabled && text === '' && form?.isReady === false;
  const fields = form?.fields;
  useLayoutEffect(() => {
    const isInvalid = ownError !== undefined;
    const needsAttention = isInvalid || isMissing || Boolean(props.problem);
    fields?.set(id, { id, names, value, isInvalid, needsAttention });
    return () => void fields?.delete(id);
  });
  const rejection = form?.rejections[id];
  const isShown = showsAtOnce || wasLeft || form?.isRevealed;
  return {
    problem:
      props.problem ||
      (isShown ? ownError : undefined) ||
      (isShown && isMissing ? t('problem.missing') : undefined) ||
      (rejection && rejection.value === value ? rejection.text : undefined),
    /** Event handlers for the input element. */
    events: {
      onInput: () => setEdited(true),
      onBlur: (event: FocusEvent) => {
        // An error that appears between press and release would move the button away from under the pointer.
        if (isEdited && !(event.relatedTarget instanceof HTMLButtonElement)) setLeft(true);
      },
    },
  };
}
