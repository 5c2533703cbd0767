/** Connects the source node's QEMU and qemu-img to the endpoint of the target node. */
import { urlHost } from '@ryokan/api/host-port.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { QemuSocketAddress } from '../../storage/core/driver.ts';
import type { TargetEndpoint } from '../../transfer/endpoint.ts';
import type { Tunnels } from '../../transfer/tunnel.ts';
import { credentialsFor, keyUseFor, tunnelSocket } from './channel.ts';

interface Source {
  readonly services: { readonly paths: DataPaths };
  readonly vmid: number;
  readonly tunnels: Tunnels;
}

/** Returns whether QEMU itself must encrypt, because the target node runs a release without the tunnel. */
export const usesQemuTls = (
  endpoint: TargetEndpoint,
): endpoint is TargetEndpoint & { readonly key: string } => endpoint.key !== undefined && !endpoint.isTunnel;

/** Returns the QMP migration URI that leads to the target's QEMU. */
export async function connectMemory(
  { services, vmid, tunnels }: Source,
  endpoint: TargetEndpoint,
): Promise<string> {
  const { host, port = 0, key = '', isTunnel } = endpoint;
  if (!isTunnel) return `tcp:${urlHost(host)}:${port}`;
  return `unix:${await tunnels.open('memory-client', tunnelSocket(services.paths, vmid, 'memory'), { host, port, key })}`;
}

/** Returns the options of QEMU's `nbd` block driver that lead to the target, for a disk of `size` bytes. */
export type DiskConnection = (size: number) => {
  readonly server: QemuSocketAddress;
  readonly 'tls-creds'?: string;
};

export async function connectDisks(
  { services, vmid, tunnels }: Source,
  endpoint: TargetEndpoint,
): Promise<DiskConnection> {
  const { host, diskPort: port, key = '', isTunnel } = endpoint;
  if (isTunnel && port !== undefined) {
    const path = await tunnels.open('client', tunnelSocket(services.paths, vmid, 'disks'), {
      host,
      port,
      key,
    });
    return () => ({ server: { type: 'unix', path } });
  }
  return (size) => ({
    server: { type: 'inet', host, port: String(port) },
    ...(usesQemuTls(endpoint) ? { 'tls-creds': credentialsFor(keyUseFor(size)) } : {}),
  });
}
