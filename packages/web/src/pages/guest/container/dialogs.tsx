/**
 * Selects the dialog for a container resource or network device. The module is lazy-loaded when the first
 * dialog opens.
 */
import type { DeviceDialogsProps } from '../vm/device-dialogs.tsx';
import type { DeviceDialogProps } from '../vm/dialogs/dialog-props.ts';
import { MoveDiskDialog } from '../vm/dialogs/move-disk-dialog.tsx';
import { ReassignDialog } from '../vm/dialogs/reassign-dialog.tsx';
import { RemoveDeviceDialog } from '../vm/dialogs/remove-device-dialog.tsx';
import { ResizeDialog } from '../vm/dialogs/resize-dialog.tsx';
import { TextDialog } from '../vm/dialogs/text-dialog.tsx';
import { CpuDialog, MemoryDialog } from './limit-dialogs.tsx';
import { AddMountDialog, EditMountDialog } from './mount-dialogs.tsx';
import { NetDeviceDialog } from './net-device-dialog.tsx';
import { NodeDeviceDialog } from './node-device-dialog.tsx';

export default function ContainerDialogs({ open, ...rest }: DeviceDialogsProps) {
  switch (open.mode) {
    case 'remove':
      return <RemoveDeviceDialog {...rest} row={open.row} />;
    case 'resize':
      return <ResizeDialog {...rest} row={open.row} />;
    case 'edit':
      return <ResourceForm {...rest} group={open.row.group} row={open.row} />;
    case 'move':
      return <MoveDiskDialog {...rest} row={open.row} />;
    case 'reassign':
      return <ReassignDialog {...rest} row={open.row} />;
    case 'add':
      return <ResourceForm {...rest} group={open.group} row={undefined} />;
    default:
      return null;
  }
}

function ResourceForm(props: DeviceDialogProps) {
  const { row } = props;
  switch (props.group) {
    case 'memory':
    case 'swap':
      return <MemoryDialog {...props} />;
    case 'cpu':
      return <CpuDialog {...props} />;
    case 'rootfs':
      return row ? <EditMountDialog {...props} row={row} /> : null;
    case 'mountpoint':
      return row ? <EditMountDialog {...props} row={row} /> : <AddMountDialog {...props} />;
    case 'unused':
      return <AddMountDialog {...props} />;
    case 'device':
      return <NodeDeviceDialog {...props} />;
    case 'netDevice':
      return <NetDeviceDialog {...props} />;
    default:
      return row ? <TextDialog {...props} row={row} /> : null;
  }
}
