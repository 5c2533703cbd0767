import { isVmBackup } from '@ryokan/api/schema/volume-id.ts';
import { useGuest } from '../../api/hooks.ts';
import { guestState } from '../../api/rows.ts';
import type { Volume } from '../../api/volumes.ts';
import RestoreDialog from '../guest/backups/restore-dialog.tsx';

/** Dialog for restoring a backup of any guest, including a guest that was removed or is on another node. */
export default function RestoreVolumeDialog(props: { node: string; volume: Volume; onClose: () => void }) {
  const { node, volume, onClose } = props;
  const vmid = volume.vmid ?? 0;
  const { guest, loaded } = useGuest(vmid);
  if (!loaded) return null;
  if (guest?.node === node)
    return <RestoreDialog guest={guest} state={guestState(guest)} volume={volume} onClose={onClose} />;
  const type = isVmBackup(volume.volid) ? 'qemu' : 'lxc';
  const owner = { type, vmid, node, name: guest?.name } as const;
  return <RestoreDialog guest={owner} volume={volume} onClose={onClose} />;
}
