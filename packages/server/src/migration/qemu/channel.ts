/**
 * Keys and sockets of a migration. Each migration has its own TLS-PSK key, which is passed through the API, so node
 * certificates are never exposed to a guest's process.
 */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { qemuFolder } from '../../guests/qemu/confinement/vm-process.ts';
import { guestAccount, vmGroupId } from '../../guests/qemu/guest-account.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { TunnelSocket } from '../../transfer/tunnel.ts';

export type TunnelUse = 'memory' | 'disks';

/** The VM's QEMU must have been launched. */
export function tunnelSocket(paths: DataPaths, vmid: number, use: TunnelUse): TunnelSocket {
  const { path: privateFolder } = qemuFolder(paths, vmid);
  return {
    // The names are short because of the length limit of socket paths.
    path: join(paths.qemuRun, `${vmid}.${use === 'memory' ? 'mem' : 'disk'}`),
    ...guestAccount(),
    runAs: vmGroupId(vmid),
    // The tunnel sees the sockets that QEMU sees, also if that is not confined.
    root: existsSync(privateFolder) ? privateFolder : paths.qemuRun,
  };
}

export const newKey = (): string => randomBytes(32).toString('hex');
