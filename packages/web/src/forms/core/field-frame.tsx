/** Layout of a field: its label, its input and the help text, warning or error below it. */
import { Button, FormGroup, FormHelperText, HelperText, HelperTextItem } from '@patternfly/react-core';
import type { ReactNode } from 'react';
import { useT } from '../../i18n/index.ts';
import { type FieldIdentity, useFieldState } from './form-state.ts';

export interface FieldProps extends FieldIdentity {
  readonly label: string;
  readonly help?: ReactNode;
  /** Why the value will probably not work. It can be submitted nevertheless. */
  readonly warning?: string | undefined;
  /** Link that corrects the cause of `problem` or `warning`. */
  readonly remedy?: { readonly text: string; readonly run: () => void } | undefined;
}

type FrameProps = FieldProps & { readonly shownProblem: string | undefined };

export function FieldNotes({ id, help, problem, shownProblem, warning, remedy }: FrameProps) {
  const t = useT();
  const note = shownProblem || warning;
  return (
    <HelperText id={`${id}-help`} aria-live="polite">
      {note ? (
        <HelperTextItem
          variant={shownProblem ? 'error' : 'warning'}
          screenReaderText={t(shownProblem ? 'alert.danger' : 'alert.warning')}
        >
          {note}{' '}
          {remedy ? (
            <Button variant="link" isInline onClick={remedy.run}>
              {remedy.text}
            </Button>
          ) : null}
        </HelperTextItem>
      ) : null}
      {/* A generic error does not say what is allowed, so the help text stays. */}
      {help && !problem ? <HelperTextItem>{help}</HelperTextItem> : null}
    </HelperText>
  );
}

export function FieldFrame({ children, ...props }: FrameProps & { children: ReactNode }) {
  return (
    <FormGroup label={props.label} fieldId={props.id} isRequired={props.required ?? false}>
      {children}
      {props.help || props.shownProblem || props.warning ? (
        <FormHelperText>
          <FieldNotes {...props} />
        </FormHelperText>
      ) : null}
    </FormGroup>
  );
}

/** A field around a custom input. With `value`, an error from the server disappears when the value changes. */
export function Field(props: FieldProps & { value?: unknown; children: ReactNode }) {
  return <FieldFrame {...props} shownProblem={useFieldState(props, props.value).problem} />;
}

/** Returns the properties that all input elements share. */
export const inputProps = (props: FieldProps, problem: string | undefined) => ({
  isDisabled: props.disabled ?? false,
  validated: problem ? ('error' as const) : ('default' as const),
  ...(props.help || props.warning || problem ? { 'aria-describedby': `${props.id}-help` } : {}),
});
