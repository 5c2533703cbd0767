import { useFields } from '../../../forms/core/use-fields.ts';
import { AreaField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { changeOf } from '../config/device-change.ts';
import { Dialog, type FormProps } from '../config/option-form.tsx';
import { findInvalidVariableLine, variableLines, variablesOf } from '../config/option-list.ts';

/** Form for the environment of a container's init process, with one variable per line. */
export default function VariablesForm(props: FormProps) {
  const t = useT();
  const { row, value } = props;
  const [{ lines }, bind] = useFields({ lines: variableLines(value) });
  const invalidLine = findInvalidVariableLine(lines);
  const change = changeOf({ [row.key]: value }, { [row.key]: variablesOf(lines) });
  return (
    <Dialog {...props} change={invalidLine === undefined ? change : undefined}>
      <AreaField
        {...bind('lines', 'variables')}
        label={t(row.label)}
        help={row.help ? t(row.help) : undefined}
        mono
        rows={8}
        problem={invalidLine === undefined ? undefined : t('container.envProblem', { line: invalidLine })}
      />
    </Dialog>
  );
}
