import { deviceFields, lxcConfigFields } from '@ryokan/api/schema/lxc-config.ts';
import { freeKey } from '../config/config-model.ts';
import type { DeviceDialogProps } from '../vm/dialogs/dialog-props.ts';
import { PropertyDialog } from '../vm/dialogs/property-dialog.tsx';
import { containerDeviceFieldTexts } from './field-texts.ts';

/** Dialog for passing a host device, such as /dev/ttyUSB0, through to the container. */
export function NodeDeviceDialog(props: DeviceDialogProps) {
  const key = props.row?.id ?? freeKey('dev', new Set(props.entries.keys()), lxcConfigFields) ?? 'dev0';
  return (
    <PropertyDialog
      {...props}
      device={{
        key,
        fields: deviceFields,
        title: 'container.device',
        help: 'container.deviceHelp',
        words: containerDeviceFieldTexts,
        preset: {},
      }}
    />
  );
}
