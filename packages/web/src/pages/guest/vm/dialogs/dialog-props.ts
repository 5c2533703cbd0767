/** The props of the dialogs that edit a VM's hardware. */

import type { DeviceGroup } from '../../config/config-model.ts';
import type { DialogTarget } from '../../config/dialog-target.ts';
import type { Entries } from '../../config/use-entries.ts';
import type { HardwareRow } from '../hardware-model.ts';

export interface DeviceDialogProps {
  readonly group: DeviceGroup;
  /** The device being edited, or undefined when adding a device. */
  readonly row: HardwareRow | undefined;
  readonly target: DialogTarget;
  readonly entries: Entries;
  readonly onClose: () => void;
}

/** Props of the dialogs that resize, move or reassign a disk, or remove a device. */
export interface DiskDialogProps {
  readonly row: HardwareRow;
  readonly target: DialogTarget;
  readonly onClose: () => void;
}
