/** Addresses of SAN portals, and what the iSCSI and NVMe drivers share when they connect to them. */
import { stat, writeFile } from 'node:fs/promises';
import { connect, isIPv6, SocketAddress } from 'node:net';
import { join } from 'node:path';
import { ensureDir } from '../../../host/files.ts';
import { deadline } from '../../../util/deadline.ts';

const connectTimeout = deadline(2000, 'load');

export const withPort = (portal: string, port = 3260): string =>
  /:\d+$/.test(portal) ? portal : `${portal}:${port}`;

export function splitPortal(portal: string): { readonly host: string; readonly port: number } {
  const colon = portal.lastIndexOf(':');
  return { host: portal.slice(0, colon).replace(/^\[|\]$/g, ''), port: Number(portal.slice(colon + 1)) };
}

/** Returns the canonical form, in which portals can be compared. */
export const joinPortal = (host: string, port: string | number): string =>
  `${isIPv6(host) ? `[${new SocketAddress({ address: host, family: 'ipv6' }).address}]` : host}:${port}`;

/** Returns the distinct portals that accept a connection. An initiator would retry each of the others for minutes. */
export async function reachable(portals: readonly string[]): Promise<string[]> {
  const probe = (portal: string) =>
    new Promise<string[]>((resolve) => {
      const socket = connect({ ...splitPortal(portal), timeout: connectTimeout.ms() });
      const finish = (result: string[]) => () => {
        socket.destroy();
        resolve(result);
      };
      socket
        .on('connect', finish([portal]))
        .on('timeout', finish([]))
        .on('error', finish([]));
    });
  return (await Promise.all([...new Set(portals)].map(probe))).flat();
}

/** Returns true at most once per interval for all processes of the node. */
export async function isDue(runFolder: string, step: string, intervalMs: number): Promise<boolean> {
  const path = join(runFolder, `last-${step}`);
  const last = (await stat(path).catch(() => undefined))?.mtimeMs ?? 0;
  if (Math.abs(Date.now() - last) < intervalMs) return false;
  // A full system disk must not take the storage offline.
  await ensureDir(runFolder)
    .then(() => writeFile(path, ''))
    .catch(() => {});
  return true;
}
