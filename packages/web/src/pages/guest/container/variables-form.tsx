import { useState } from 'react';
import { AreaField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { changeOf } from '../config/device-change.ts';
import { Dialog, type FormProps } from '../config/option-form.tsx';
import { findInvalidVariableLine, variableLines, variablesOf } from '../config/option-list.ts';

/** Form for the environment of a container's init process, with one variable per line. */
export default function VariablesForm(props: FormProps) {
  const t = useT();
  const { row, value } = props;
  const [lines, setLines] = useState(variableLines(value));
  const invalidLine = findInvalidVariableLine(lines);
  const change = changeOf({ [row.key]: value }, { [row.key]: variablesOf(lines) });
  return (
    <Dialog {...props} change={invalidLine === undefined ? change : undefined}>
      <AreaField
        id="variables"
        label={t(row.label)}
        help={row.help ? t(row.help) : undefined}
        mono
        rows={8}
        value={lines}
        onChange={setLines}
        problem={invalidLine === undefined ? undefined : t('container.envProblem', { line: invalidLine })}
      />
    </Dialog>
  );
}
