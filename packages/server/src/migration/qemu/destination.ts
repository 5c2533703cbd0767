/** Connects the source node's QEMU to the endpoint of the target node. */
import { urlHost } from '@ryokan/api/host-port.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { QemuSocketAddress } from '../../storage/core/block-layers.ts';
import type { TargetEndpoint } from '../../transfer/endpoint.ts';
import type { Tunnels } from '../../transfer/tunnel.ts';
import { tunnelSocket } from './channel.ts';

interface Source {
  readonly services: { readonly paths: DataPaths };
  readonly vmid: number;
  readonly tunnels: Tunnels;
}

/** Returns the QMP migration URI that leads to the target's QEMU. */
export async function connectMemory(
  { services, vmid, tunnels }: Source,
  endpoint: TargetEndpoint,
): Promise<string> {
  const { host, port = 0, key = '', isTunnel } = endpoint;
  if (!isTunnel) return `tcp:${urlHost(host)}:${port}`;
  return `unix:${await tunnels.open('memory-client', tunnelSocket(services.paths, vmid, 'memory'), { host, port, key })}`;
}

/** Returns the address through which QEMU's `nbd` block driver reaches the target. */
export async function connectDisks(
  { services, vmid, tunnels }: Source,
  endpoint: TargetEndpoint,
): Promise<QemuSocketAddress> {
  const { host, diskPort: port, key = '', isTunnel } = endpoint;
  if (isTunnel && port !== undefined) {
    const path = await tunnels.open('client', tunnelSocket(services.paths, vmid, 'disks'), {
      host,
      port,
      key,
    });
    return { type: 'unix', path };
  }
  return { type: 'inet', host, port: String(port) };
}
