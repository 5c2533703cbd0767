/** The dialog for the quota of a pool, and its fields. */
import { TextInput } from '@patternfly/react-core';
import { quotaList, quotaSet } from '@ryokan/api/methods/access/quotas.ts';
import { type QuotaResource, quotaResources } from '@ryokan/api/schema/pools/quota.ts';
import { type SyntheticEvent, useState } from 'react';
import { requestOf } from '../../api/request.ts';
import { useEditForm } from '../../forms/core/edit-form.ts';
import { rulesOf } from '../../forms/core/rules.ts';
import { Field, NumberField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { type Quota, resources } from './quota-usage.tsx';

type Bind = (name: QuotaResource | 'end') => {
  name: string;
  value: string;
  onChange: (value: string) => void;
};

/** Formats seconds since the epoch for a `datetime-local` input. */
function localTime(seconds: string): string {
  if (seconds === '') return '';
  const date = new Date(Number(seconds) * 1000);
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/** A date without a time has an empty value, which must not be saved as "no end date". */
const incomplete = 'incomplete';

export function LimitFields({ bind }: { bind: Bind }) {
  const t = useT();
  // The server copies a new disk limit into an empty limit for extra storage.
  const disk = bind('disk').value;
  const [hadDiskLimit] = useState(disk !== '');
  return (
    <>
      <div className="ry-form-grid ry-form-pairs">
        {quotaResources.map((resource) => (
          <NumberField
            key={resource}
            id={`quota-${resource}`}
            label={t(resources[resource].label)}
            unit={resources[resource].unit}
            min={0}
            placeholder={(resource === 'extra-storage' && !hadDiskLimit && disk) || t('quotas.unlimited')}
            {...bind(resource)}
          />
        ))}
      </div>
      <EndField end={bind('end')} />
    </>
  );
}

export function EndField({ end }: { end: ReturnType<Bind> }) {
  const t = useT();
  const [endText, setEndText] = useState(() => localTime(end.value));
  const readEnd = ({ currentTarget: { value, validity } }: SyntheticEvent<HTMLInputElement>) => {
    setEndText(value);
    if (validity.badInput) end.onChange(incomplete);
    else if (value === '' || value !== endText)
      end.onChange(value && String(new Date(value).getTime() / 1000));
  };
  const isPast = end.value !== '' && Number(end.value) * 1000 <= Date.now();
  return (
    <Field
      id="quota-end"
      label={t('quotas.end')}
      help={t('quotas.endHelp')}
      problem={end.value === incomplete ? t('quotas.endIncomplete') : undefined}
      warning={isPast ? t('quotas.endPast') : undefined}
    >
      <TextInput
        id="quota-end"
        type="datetime-local"
        value={endText}
        onChange={readEnd}
        // An incomplete date causes no change event.
        onKeyUp={readEnd}
        onBlur={readEnd}
      />
    </Field>
  );
}

export function QuotaDialog({
  pool,
  quota,
  onClose,
}: {
  pool: string;
  quota: Quota | undefined;
  onClose: () => void;
}) {
  const t = useT();
  const form = useEditForm(quotaSet, { ...quota?.limits, end: quota?.end });
  return (
    <FormDialog
      title={t('quotas.editTitle', { pool })}
      rules={rulesOf(quotaSet)}
      ready={form.text('end').value !== incomplete}
      onClose={onClose}
      request={requestOf(quotaSet, { ...form.changes, poolid: pool })}
      refresh={[quotaList]}
    >
      <p>{t('quotas.editBody')}</p>
      <LimitFields bind={form.text} />
    </FormDialog>
  );
}
