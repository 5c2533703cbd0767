import { useState } from 'react';
import { useT } from '../i18n/index.ts';
import { type Choices, choiceList } from './core/select-field.tsx';
import { CheckField } from './fields.tsx';

/** A group of checkboxes for selecting multiple values. It shows each chosen value, even if it is not offered. */
export function ChecksField(props: {
  /** Prefix of the checkbox IDs, which have the form `<id>-<value>`. */
  id: string;
  title: string;
  choices: Choices;
  chosen: readonly string[];
  onChange: (chosen: readonly string[]) => void;
}) {
  const t = useT();
  const { id, chosen, onChange } = props;
  // A stored value keeps its checkbox after it is cleared.
  const [initial] = useState(chosen);
  const offered = choiceList(props.choices);
  const unlisted = [...new Set([...initial, ...chosen])]
    .filter((value) => !offered.some((choice) => choice.value === value))
    .map((value) => ({ value, label: t('form.notOffered', { value }) }));
  const choices = [...offered, ...unlisted];
  return (
    <fieldset className="ry-form-rows">
      <legend className="ry-small-heading">{props.title}</legend>
      <div className="ry-form-checks">
        {choices.map(({ value, label }) => (
          <CheckField
            key={value}
            id={`${id}-${value}`}
            label={label}
            value={chosen.includes(value)}
            onChange={(on) => onChange(on ? [...chosen, value] : chosen.filter((other) => other !== value))}
          />
        ))}
      </div>
    </fieldset>
  );
}
