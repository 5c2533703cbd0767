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

/** A list, in which a string is its own label, or labels by value. */
export type Choices = readonly (Choice | string)[] | Readonly<Record<string, string>>;

export const choiceList = (choices: Choices): Choice[] =>
  Array.isArray(choices)
    ? choices.map((choice) => (typeof choice === 'string' ? { value: choice, label: choice } : choice))
    : Object.entries(choices as Record<string, string>).map(([value, label]) => ({ value, label }));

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
export function SelectField<V extends string = string>(
  props: FieldProps & {
    value: V;
    onChange: (value: NoInfer<V>) => void;
    choices: Choices;
    /** Label of a first choice with an empty value. */
    empty?: string | undefined;
    children?: ReactNode;
  },
) {
  const t = useT();
  const { value, empty } = props;
  const offered = [
    ...(empty === undefined ? [] : [{ value: '', label: empty }]),
    ...choiceList(props.choices),
  ];
  const { problem } = useFieldState(props, value);
  // A select whose value has no option shows the first option, and the form would submit another value.
  const unlistedLabel = () => {
    if (value === '') return t(offered.length > 0 ? 'form.choose' : 'form.noChoices');
    return offered.length > 0 ? t('form.notOffered', { value }) : value;
  };
  const choices = offered.some((choice) => choice.value === value)
    ? offered
    : [{ value, label: unlistedLabel(), disabled: true }, ...offered];
  return (
    <FieldFrame {...props} shownProblem={problem}>
      <span className="ry-select-field">
        <FormSelect
          id={props.id}
          value={value}
          onChange={(_, next) => props.onChange(next as V)}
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
