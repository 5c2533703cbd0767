import type { ComponentProps } from 'react';
import { useT } from '../i18n/index.ts';
import { NumberField } from './fields.tsx';

/** Required field for the ID of a new guest. */
export function VmidField(
  props: Pick<ComponentProps<typeof NumberField>, 'id' | 'value' | 'onChange' | 'problem'>,
) {
  const t = useT();
  return <NumberField {...props} label={t('wizard.vmid')} required min={100} max={999_999_999} />;
}
