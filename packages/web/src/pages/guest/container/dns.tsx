import { useT } from '../../../i18n/index.ts';
import { OptionTable } from '../config/options.tsx';
import type { GuestTabProps } from '../tab-props.ts';
import { containerDnsOptions } from './option-rows.ts';

/** Tab for the host name and DNS settings of a container. */
export default function Dns(props: GuestTabProps) {
  const t = useT();
  return (
    <OptionTable
      {...props}
      label={t('tab.dns')}
      rows={containerDnsOptions}
      note={<p className="ry-toolbar ry-subtle">{t('container.dnsNote')}</p>}
    />
  );
}
