import { capabilitiesMachines } from '@ryokan/api/methods/node/node-capabilities.ts';
import { minIoThreadBackupQemu } from '@ryokan/api/schema/qemu-drive.ts';
import { useCall } from '../api/query.ts';

/**
 * Returns whether new disks on the node get an I/O thread, which would prevent incremental backups on an old
 * QEMU. The version is taken from the newest machine type, because every user may list those.
 */
export function useIoThreadDefault(node: string): boolean {
  const { data } = useCall(capabilitiesMachines, { node }, { staleTime: 600_000, enabled: node !== '' });
  return (data ?? []).some(({ version }) => Number.parseInt(version, 10) >= minIoThreadBackupQemu);
}
