import { nestsByDefault } from '@ryokan/api/methods/guests/creation-defaults.ts';
import { featureFields } from '@ryokan/api/schema/lxc-config.ts';
import { formatPropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { useState } from 'react';
import { Alert } from '../../../components/feedback/alert.tsx';
import { type FieldValues, SchemaFields } from '../../../forms/schema-field.tsx';
import { useT } from '../../../i18n/index.ts';
import { ConfigDialog } from '../config/config-dialog.tsx';
import { valueAfterRestart } from '../config/config-model.ts';
import { changeOf } from '../config/device-change.ts';
import type { FormProps } from '../config/option-form.tsx';
import { featureFieldTexts } from './field-texts.ts';

/** Form for the optional features of a container. Explains the security impact of each feature. */
export default function FeaturesForm({ row, entries, target, value, onClose }: FormProps) {
  const t = useT();
  const before = value ?? '';
  const [values, setValues] = useState<FieldValues>(
    () => (readPropertyString(featureFields, before).value ?? {}) as FieldValues,
  );
  const unprivileged = valueAfterRestart(entries.get('unprivileged')) === '1';
  const features = formatPropertyString(featureFields, values);
  const preset = nestsByDefault({ meta: entries.get('meta')?.value, unprivileged });
  const { nesting } = featureFieldTexts;
  const words =
    preset && nesting
      ? { ...featureFieldTexts, nesting: { ...nesting, preset: true as const } }
      : featureFieldTexts;
  const fields = { fields: featureFields, words, values, onChange: setValues };
  const set = Object.values(values).some((feature) => feature !== undefined && feature !== false);
  return (
    <ConfigDialog
      title={t(row.label)}
      target={target}
      change={changeOf({ features: before }, { features })}
      onClose={onClose}
    >
      {unprivileged || !set ? null : (
        <Alert isInline variant="warning" title={t('container.privilegedFeatures')}>
          {t('container.privilegedFeaturesBody')}
        </Alert>
      )}
      <SchemaFields
        {...fields}
        // `keyctl`, `mknod` and `force_rw_sys` only apply to unprivileged containers. Privileged containers
        // already have these abilities.
        names={['nesting', 'fuse', ...(unprivileged ? ['keyctl', 'mknod', 'force_rw_sys'] : [])]}
      />
      <SchemaFields {...fields} names={['mount']} />
    </ConfigDialog>
  );
}
