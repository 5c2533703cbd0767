/**
 * Keys and sockets of a migration. Each migration has its own TLS-PSK key, which is passed through the API, so node
 * certificates are never exposed to a guest's process.
 */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { guestAccount } from '../../guests/qemu/guest-account.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { TunnelSocket } from '../../transfer/tunnel.ts';

export type TunnelUse = 'memory' | 'disks';

/** The names are short because of the length limit of socket paths. */
export const tunnelSocket = (paths: DataPaths, vmid: number, use: TunnelUse): TunnelSocket => ({
  path: join(paths.qemuRun, `${vmid}.${use === 'memory' ? 'mem' : 'disk'}`),
  ...guestAccount(),
});

export const newKey = (): string => randomBytes(32).toString('hex');
