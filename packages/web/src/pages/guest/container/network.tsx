import { lazy } from 'react';
import { useT } from '../../../i18n/index.ts';
import type { Addable } from '../config/add-menu.tsx';
import { DeviceTab } from '../config/device-table.tsx';
import type { GuestTabProps } from '../tab-props.ts';
import { netDeviceLayout } from './layouts.ts';

const Dialogs = lazy(() => import('./dialogs.tsx'));

const addable: readonly Addable[] = [{ group: 'netDevice' }];

/** Tab that lists the network devices of a container. */
export default function Network(props: GuestTabProps) {
  const t = useT();
  return (
    <DeviceTab
      {...props}
      label={t('tab.network')}
      layout={netDeviceLayout}
      addable={addable}
      empty={{ title: t('wizard.noNics'), body: t('container.noNetDevices') }}
      Dialogs={Dialogs}
    />
  );
}
