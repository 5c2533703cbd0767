import { CheckField, type Choice } from './fields.tsx';

/** A group of checkboxes for selecting multiple values. */
export function ChecksField(props: {
  /** Prefix of the checkbox IDs, which have the form `<id>-<value>`. */
  id: string;
  title: string;
  choices: readonly Choice[];
  chosen: readonly string[];
  onChange: (chosen: readonly string[]) => void;
}) {
  const { id, choices, chosen, onChange } = props;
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
