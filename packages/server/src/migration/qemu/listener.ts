/** Opens the ports on which the target node receives the memory and disks of a VM. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { urlHost } from '@ryokan/api/host-port.ts';
import { msg } from '@ryokan/api/text.ts';
import type { QmpClient } from '../../guests/qemu/qmp/client.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { TargetEndpoint } from '../../transfer/endpoint.ts';
import { freePort } from '../../transfer/free-port.ts';
import type { Tunnels } from '../../transfer/tunnel.ts';
import { deadline } from '../../util/deadline.ts';
import { newKey, type TunnelUse, tunnelSocket } from './channel.ts';
import { exportDisk } from './disk-exports.ts';
import { memoryChannels, setMemoryChannels } from './memory-channels.ts';
import { isWritten, type VmOffer } from './offer.ts';

/** A `SocketAddress` of QEMU. */
type SocketAddress =
  | { readonly type: 'unix'; readonly path: string }
  | { readonly type: 'inet'; readonly host: string; readonly port: string };

const completionGrace = deadline(10_000, 'cpu');

export class Listener {
  private readonly lost = new AbortController();
  /** Aborts some time after a connection for the memory has failed. With multifd, QEMU may hang instead of exiting. */
  readonly memoryLost = this.lost.signal;
  private readonly key: string | undefined;
  private readonly ports = new Map<TunnelUse, number>();
  private readonly sockets = new Map<TunnelUse, string>();

  constructor(
    private readonly paths: DataPaths,
    private readonly vmid: number,
    offer: Pick<VmOffer, 'encrypted' | 'key'>,
    private readonly host: string,
    private readonly tunnels: Tunnels,
  ) {
    this.key = offer.encrypted ? (offer.key ?? newKey()) : undefined;
  }

  /** Starts the tunnels, unless the migration is unencrypted. This does not need a running QEMU. */
  async open(uses: readonly TunnelUse[]): Promise<void> {
    const { key, host } = this;
    if (key === undefined) return;
    for (const use of uses) {
      const socket = tunnelSocket(this.paths, this.vmid, use);
      const onLost = use === 'memory' ? () => this.onMemoryLost() : undefined;
      this.ports.set(use, await this.tunnels.listen(socket, { host, key }, onLost));
      this.sockets.set(use, socket.path);
    }
  }

  /** The connections also end when the migration is complete, so QEMU gets time to report that. */
  private onMemoryLost(): void {
    const reason = msg`[migration.memoryConnectionLost] the connection for the VM's memory was lost. Check the network between the nodes, and migrate again`;
    setTimeout(() => this.lost.abort(new RyokanError('failed', reason)), completionGrace.ms()).unref();
  }

  /** Returns the address on which QEMU must listen. Without a tunnel, its port is free at this moment. */
  async qemuAddress(use: TunnelUse): Promise<SocketAddress> {
    const path = this.sockets.get(use);
    if (path !== undefined) return { type: 'unix', path };
    return { type: 'inet', host: this.host, port: String(await this.choosePort(use)) };
  }

  get endpoint(): TargetEndpoint {
    const { host, key } = this;
    const [port, diskPort] = [this.ports.get('memory'), this.ports.get('disks')];
    return {
      host,
      ...(port === undefined ? {} : { port }),
      ...(diskPort === undefined ? {} : { diskPort }),
      ...(key === undefined ? {} : { key }),
      ...(this.sockets.size > 0 ? { isTunnel: true } : {}),
    };
  }

  private async choosePort(use: TunnelUse): Promise<number> {
    const port = await freePort(this.host, [...this.ports.values()]);
    this.ports.set(use, port);
    return port;
  }
}

/** Makes QEMU listen for the incoming memory and disks. */
export async function listenInQemu(
  qmp: QmpClient,
  listener: Listener,
  { volumes, running }: Pick<VmOffer, 'volumes' | 'running'>,
  sparseDisks: readonly string[] = [],
): Promise<TargetEndpoint> {
  // Only the tunnel keeps a failure of the network from reaching the source's channels.
  const channels = listener.endpoint.isTunnel ? Math.min(running?.channels ?? 1, memoryChannels(qmp)) : 1;
  const [memory] = await Promise.all([
    listener.qemuAddress('memory'),
    qmp.execute('migrate-set-capabilities', { capabilities: [{ capability: 'events', state: true }] }),
    setMemoryChannels(qmp, channels),
  ]);
  const uri = memory.type === 'unix' ? `unix:${memory.path}` : `tcp:${urlHost(memory.host)}:${memory.port}`;
  await qmp.execute('migrate-incoming', { uri });
  const disks = volumes.filter(isWritten);
  if (disks.length > 0) {
    const { type, ...data } = await listener.qemuAddress('disks');
    await qmp.execute('nbd-server-start', { addr: { type, data } });
  }
  for (const { key } of disks) await exportDisk(qmp, key, key, sparseDisks);
  return { ...listener.endpoint, channels };
}
