/** API methods for the firmware of a VM. */
import { defineMethod } from '../../method.ts';
import { Node, Type, Vmid } from '../../schema/types.ts';

export const qemuEnrollEfiKeys = defineMethod({
  id: 'qemu.enroll-efi-keys',
  verb: 'POST',
  path: '/nodes/{node}/qemu/{vmid}/enroll-efi-keys',
  description:
    "Adds Microsoft's Secure Boot certificates of 2023 to the EFI disk of a stopped virtual machine. Suspend BitLocker first, or it asks for its recovery key.",
  params: Type.Object({ node: Node(), vmid: Vmid() }),
  returns: Type.String(),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Config.Disk'] },
  proxyTo: 'node',
  extension: true,
  task: { type: 'qmenrollkeys', id: 'vmid' },
  cli: { command: 'qm enroll-efi-keys', args: ['vmid'] },
});
