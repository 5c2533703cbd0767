import { FormSelect, FormSelectOption, FormSelectOptionGroup } from '@patternfly/react-core';
import type { ReactNode } from 'react';
import { useT } from '../../i18n/index.ts';
import { FieldFrame, type FieldProps, inputProps } from './field-frame.tsx';
import { useFieldState } from './form-state.ts';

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

/** A select that always shows its value, even if it is not among the choices. See also `useChoice`. */
export function SelectField(
  props: FieldProps & {
    value: string;
    onChange: (value: string) => void;
    choices: readonly Choice[];
    children?: ReactNode;
  },
) {
  const t = useT();
  const { value } = props;
  const { problem } = useFieldState(props, value);
  // A select whose value has no option shows the first option, and the form would submit another value.
  const unlistedLabel = () => {
    if (value === '') return t(props.choices.length > 0 ? 'form.choose' : 'form.noChoices');
    return props.choices.length > 0 ? t('form.notOffered', { value }) : value;
  };
  const choices = props.choices.some((choice) => choice.value === value)
    ? props.choices
    : [{ value, label: unlistedLabel(), disabled: true }, ...props.choices];
  return (
    <FieldFrame {...props} shownProblem={problem}>
      <span className="ry-select-field">
        <FormSelect
          id={props.id}
          value={value}
          onChange={(_, next) => props.onChange(next)}
          {...inputProps(props, problem)}
        >
          {groupsOf(choices).map((group) =>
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
    </FieldFrame>
  );
}
