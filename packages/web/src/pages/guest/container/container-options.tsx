import { useGuestConfig } from '../../../api/hooks.ts';
import { useT } from '../../../i18n/index.ts';
import { OptionTable } from '../config/options.tsx';
import type { GuestTabProps } from '../tab-props.ts';
import { withApplicationRows } from './application/option-rows.ts';
import { containerOptions } from './option-rows.ts';

export default function ContainerOptions(props: GuestTabProps) {
  const t = useT();
  const { data: config } = useGuestConfig(props.guest);
  const rows = config?.['oci-config'] ? withApplicationRows(containerOptions) : containerOptions;
  return <OptionTable {...props} label={t('tab.options')} rows={rows} />;
}
