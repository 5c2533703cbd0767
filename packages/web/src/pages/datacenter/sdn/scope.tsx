import { Fragment, type ReactNode, useId, useState } from 'react';
import { SelectField } from '../../../forms/fields.tsx';

/** Selects the node or VNet to which the content refers. */
export function Scope(props: {
  label: string;
  names: readonly string[];
  children: (name: string) => ReactNode;
}) {
  const id = useId();
  const [chosen, setChosen] = useState('');
  const name = props.names.includes(chosen) ? chosen : (props.names[0] ?? '');
  return (
    <div className="ry-form-rows">
      <div className="ry-sdn-scope">
        <SelectField id={id} label={props.label} value={name} onChange={setChosen} choices={props.names} />
      </div>
      <Fragment key={name}>{name ? props.children(name) : null}</Fragment>
    </div>
  );
}
