import { lazy } from 'react';
import { useT } from '../../../i18n/index.ts';
import type { Addable } from '../config/add-menu.tsx';
import { DeviceTab } from '../config/device-table.tsx';
import type { GuestTabProps } from '../tab-props.ts';
import { resourceLayout } from './layouts.ts';

const Dialogs = lazy(() => import('./dialogs.tsx'));

const addable: readonly Addable[] = [{ group: 'mountpoint' }, { group: 'device' }];

/** Tab that lists the resources of a container: memory, CPUs, file systems and devices. */
export default function Resources(props: GuestTabProps) {
  const t = useT();
  return (
    <DeviceTab
      {...props}
      label={t('tab.resources')}
      layout={resourceLayout}
      addable={addable}
      Dialogs={Dialogs}
    />
  );
}
