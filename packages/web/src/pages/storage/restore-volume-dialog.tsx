import { isVmBackup } from '@ryokan/api/schema/volume-id.ts';
import { useGuest, useResources } from '../../api/hooks.ts';
import { guestState } from '../../api/rows.ts';
import type { Volume } from '../../api/volumes.ts';
import RestoreDialog from '../guest/backups/restore-dialog.tsx';
import { nodesThatCanRead } from '../guest/backups/restore-target.ts';

/** Dialog for restoring a backup of any guest, including a guest that was removed or is on another node. */
export default function RestoreVolumeDialog(props: { node: string; volume: Volume; onClose: () => void }) {
  const { node, volume, onClose } = props;
  const vmid = volume.vmid ?? 0;
  const { guest, loaded } = useGuest(vmid);
  const { rows } = useResources();
  if (!loaded) return null;
  if (guest && nodesThatCanRead(rows, node, volume.volid).includes(guest.node))
    return <RestoreDialog guest={guest} state={guestState(guest)} volume={volume} onClose={onClose} />;
  const type = isVmBackup(volume.volid) ? 'qemu' : 'lxc';
  const owner = { type, vmid, node, name: guest?.name, 'display-name': guest?.['display-name'] } as const;
  return <RestoreDialog guest={owner} volume={volume} onClose={onClose} />;
}
