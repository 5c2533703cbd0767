import { lazy } from 'react';
import { useT } from '../../../i18n/index.ts';
import type { Addable } from '../config/add-menu.tsx';
import { DeviceTab } from '../config/device-table.tsx';
import type { GuestTabProps } from '../tab-props.ts';
import { machineLayout } from './hardware-model.ts';

const DeviceDialogs = lazy(() => import('./device-dialogs.tsx'));

const addable: readonly Addable[] = [
  { group: 'disk' },
  { group: 'cdrom' },
  { group: 'network' },
  { group: 'efidisk', singletonKey: 'efidisk0' },
  { group: 'tpm', singletonKey: 'tpmstate0' },
  { group: 'cloudinit' },
  { group: 'usb' },
  { group: 'pci' },
  { group: 'directory' },
  { group: 'serial' },
  { group: 'parallel' },
  { group: 'audio', singletonKey: 'audio0' },
  { group: 'rng', singletonKey: 'rng0' },
  { group: 'watchdog', singletonKey: 'watchdog' },
  { group: 'sharedmemory', singletonKey: 'ivshmem' },
  { group: 'numanode' },
];

/** Tab that lists the devices of a VM. */
export default function Hardware(props: GuestTabProps) {
  const t = useT();
  return (
    <DeviceTab
      {...props}
      label={t('tab.hardware')}
      layout={machineLayout}
      addable={addable}
      Dialogs={DeviceDialogs}
    />
  );
}
