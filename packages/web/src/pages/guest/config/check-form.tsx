/** Edits the service check of a guest, and its timing. */
import { formatPropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { checkTimingFields, parseCheck } from '@ryokan/api/schema/traits/service-check.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { valueAfterRestart } from './config-model.ts';
import { changeOf } from './device-change.ts';
import { Dialog, type FormProps } from './option-form.tsx';

const timings = [
  { key: 'start', label: 'serviceCheck.start', unit: 's' },
  { key: 'interval', label: 'serviceCheck.interval', unit: 's' },
  { key: 'timeout', label: 'serviceCheck.timeout', unit: 's' },
  { key: 'retries', label: 'serviceCheck.retries', unit: '' },
] as const;

function initialFields(value: string | undefined, timingText: string | undefined) {
  const check = parseCheck(value ?? '');
  const timing = readPropertyString(checkTimingFields, timingText ?? '').value ?? {};
  return {
    kind: String(check?.kind ?? 'default'),
    port: check && 'port' in check ? String(check.port) : '80',
    path: check && 'path' in check ? check.path : '/',
    line: check?.kind === 'command' ? check.line : '',
    start: String(timing.start ?? ''),
    interval: String(timing.interval ?? ''),
    timeout: String(timing.timeout ?? ''),
    retries: String(timing.retries ?? ''),
  };
}

function checkValue({ kind, port, path, line }: ReturnType<typeof initialFields>): string {
  if (kind === 'default') return '';
  if (kind === 'none') return kind;
  if (kind === 'command') return `command:${line.trim()}`;
  return kind === 'tcp' ? `tcp:${port}` : `${kind}:${port}/${path.trim().replace(/^\//, '')}`;
}

export default function CheckForm(props: FormProps) {
  const t = useT();
  const timingBefore = valueAfterRestart(props.entries.get('check-timing'));
  const [fields, bind] = useFields(initialFields(props.value, timingBefore));
  const { kind } = fields;
  const check = checkValue(fields);
  const filled = timings.flatMap(({ key }) => (fields[key] === '' ? [] : [[key, Number(fields[key])]]));
  const timing = formatPropertyString(checkTimingFields, Object.fromEntries(filled));
  const change = changeOf(
    { check: props.value, 'check-timing': timingBefore },
    { check, 'check-timing': timing },
  );
  const isHttp = kind === 'http' || kind === 'https';
  return (
    <Dialog {...props} change={check === '' || parseCheck(check) ? change : undefined}>
      <SelectField
        {...bind('kind')}
        label={t('serviceCheck.kind')}
        help={t('serviceCheck.help')}
        choices={[
          { value: 'default', label: t('serviceCheck.default') },
          ...['http', 'https', 'tcp'].map((value) => ({ value, label: value.toUpperCase() })),
          { value: 'command', label: t('serviceCheck.command') },
          { value: 'none', label: t('serviceCheck.none') },
        ]}
      />
      {isHttp || kind === 'tcp' ? (
        <NumberField {...bind('port')} label={t('serviceCheck.port')} min={1} max={65_535} />
      ) : null}
      {isHttp ? (
        <TextField
          {...bind('path')}
          label={t('serviceCheck.path')}
          help={t('serviceCheck.pathHelp')}
          check={(text) => (/^[!-~]*$/.test(text.trim()) ? undefined : t('serviceCheck.badPath'))}
          mono
        />
      ) : null}
      {kind === 'command' ? (
        <TextField
          {...bind('line')}
          label={t('serviceCheck.command')}
          help={t('serviceCheck.commandHelp')}
          required
          mono
        />
      ) : null}
      {(kind === 'none' ? [] : timings).map(({ key, label, unit }) => (
        <NumberField
          key={key}
          {...bind(key)}
          label={t(label)}
          unit={unit}
          min={checkTimingFields.properties[key].minimum}
          max={checkTimingFields.properties[key].maximum}
          placeholder={t('serviceCheck.automatic')}
        />
      ))}
    </Dialog>
  );
}
