import { Radio } from '@patternfly/react-core';
import type { ReactNode } from 'react';

/** Radio group that shows the fields of the selected option directly below that option. */
export function RadioOptions<K extends string>(props: {
  name: string;
  ways: readonly {
    readonly key: K;
    readonly label: string;
    readonly help?: string;
    /** True if the user may not select this option. `help` gives the reason. */
    readonly disabled?: boolean;
    readonly body?: ReactNode;
  }[];
  value: K;
  onChange: (radio: K) => void;
}) {
  return props.ways.map((radio) => (
    <Radio
      key={radio.key}
      id={`${props.name}-${radio.key}`}
      name={props.name}
      label={radio.label}
      description={radio.help}
      isDisabled={radio.disabled ?? false}
      isChecked={props.value === radio.key}
      onChange={() => props.onChange(radio.key)}
      body={props.value === radio.key ? radio.body : undefined}
    />
  ));
}
