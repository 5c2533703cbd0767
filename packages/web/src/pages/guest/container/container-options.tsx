import { useT } from '../../../i18n/index.ts';
import { OptionTable } from '../config/options.tsx';
import type { GuestTabProps } from '../guest-page.tsx';
import { containerOptions } from './option-rows.ts';

export default function ContainerOptions(props: GuestTabProps) {
  const t = useT();
  return <OptionTable {...props} label={t('tab.options')} rows={containerOptions} />;
}
