import { lazy } from 'react';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useT } from '../../../i18n/index.ts';
import type { Addable } from '../config/add-menu.tsx';
import { DeviceTable } from '../config/device-table.tsx';
import { useEntries } from '../config/use-entries.ts';
import type { GuestTabProps } from '../guest-page.tsx';
import { netDeviceLayout } from './layouts.ts';

const Dialogs = lazy(() => import('./dialogs.tsx'));

const addable: readonly Addable[] = [{ group: 'netDevice' }];

/** Tab that lists the network devices of a container. */
export default function Network(props: GuestTabProps) {
  const t = useT();
  const answer = useEntries(props.guest);
  return (
    <Loaded answer={answer}>
      {(entries) => (
        <DeviceTable
          {...props}
          entries={entries}
          label={t('tab.network')}
          layout={netDeviceLayout}
          addable={addable}
          empty={{ title: t('wizard.noNics'), body: t('container.noNetDevices') }}
          Dialogs={Dialogs}
        />
      )}
    </Loaded>
  );
}
