/** Shows the UPS of a node and edits its settings. */
import type { ResultOf } from '@ryokan/api/method.ts';
import { nodeConfigGet, nodeConfigSet } from '@ryokan/api/methods/node/node-options.ts';
import { nodeUps, upsDefaults, upsFields } from '@ryokan/api/methods/node/sensors.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { invalidate } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { Badge } from '../../../components/badge.tsx';
import { Facts } from '../../../components/facts.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';

const states = {
  online: { tone: 'good', label: 'system.ups.online' },
  battery: { tone: 'warn', label: 'system.ups.battery' },
  critical: { tone: 'bad', label: 'system.ups.critical' },
  unknown: { tone: 'warn', label: 'system.ups.unknown' },
} as const;

export function UpsFacts({ unit }: { unit: ResultOf<typeof nodeUps>[number] }) {
  const t = useT();
  const format = useFormat();
  const { source, model, state, charge, runtime, load } = unit;
  const error = textIn(unit, 'error');
  return (
    <Facts
      rows={[
        [t('system.ups'), model ? `${source} (${model})` : source],
        [
          t('system.ups.state'),
          <Badge key="state" tone={states[state].tone}>
            {t(states[state].label)}
          </Badge>,
        ],
        charge === undefined ? undefined : [t('system.ups.charge'), format.percent(charge / 100)],
        runtime === undefined ? undefined : [t('system.ups.runtime'), format.duration(runtime)],
        load === undefined ? undefined : [t('system.ups.load'), format.percent(load / 100)],
        error === undefined ? undefined : [t('word.error'), localized(error)],
      ]}
    />
  );
}

const scopes = { cluster: 'system.ups.cluster', node: 'system.ups.node', none: 'system.ups.none' } as const;

const times = [
  { key: 'timeout', label: 'system.ups.timeout', help: 'system.ups.timeoutHelp' },
  { key: 'reserve', label: 'system.ups.reserve', help: 'system.ups.reserveHelp' },
  { key: 'after', label: 'system.ups.after', help: 'system.ups.afterHelp' },
] as const;

export function UpsDialog(props: {
  node: string;
  present: ResultOf<typeof nodeConfigGet>;
  onClose: () => void;
}) {
  const t = useT();
  const form = useEditForm(nodeConfigSet, props.present);
  const [values, setValues] = useState<Record<string, string>>(() => {
    const result = readPropertyString(upsFields, form.text('ups').value);
    const saved = { source: '', ...upsDefaults, ...(result.errors ? {} : result.value) };
    return Object.fromEntries(Object.entries(saved).map(([key, value]) => [key, String(value)]));
  });
  const field = (key: string) => ({
    id: `ups-${key}`,
    value: values[key] ?? '',
    onChange: (value: string) => setValues({ ...values, [key]: value.trim() }),
  });
  const pairs = Object.entries(values).flatMap(([key, value]) => (value === '' ? [] : `${key}=${value}`));
  const changes = form.changesWith({ ups: values.source ? pairs.join(',') : '' });
  return (
    <FormDialog
      title={t('system.edit', { title: t('system.ups') })}
      onClose={props.onClose}
      request={requestOf(nodeConfigSet, { ...changes, node: props.node })}
      onSubmit={(send) => send().finally(() => invalidate(nodeConfigGet, nodeUps))}
    >
      <TextField
        {...field('source')}
        name="ups"
        label={t('system.ups')}
        help={t('system.ups.sourceHelp')}
        check={(text) =>
          text && readPropertyString(upsFields, text).errors ? t('system.ups.sourceHelp') : undefined
        }
        mono
      />
      <SelectField
        {...field('shutdown')}
        label={t('system.ups.shutdown')}
        choices={Object.entries(scopes).map(([value, label]) => ({ value, label: t(label) }))}
      />
      {times.map(({ key, label, help }) => (
        <NumberField
          key={key}
          {...field(key)}
          label={t(label)}
          help={t(help)}
          min={Number(upsFields.properties[key].minimum)}
          max={Number(upsFields.properties[key].maximum)}
        />
      ))}
    </FormDialog>
  );
}
