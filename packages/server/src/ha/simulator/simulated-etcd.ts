/** The etcd of a simulated cluster, as the fencing code of each node reaches it. */
import { put, remove } from '../../cluster/fencing/keys.ts';
import { MemoryEtcd } from '../../cluster/fencing/memory-etcd.ts';
import { claimKey, configKey } from '../../cluster/fencing/ownership-proof.ts';
import type { EtcdClient } from '../../config-store/etcd/client.ts';
import type { RequestOperation, TransactionRequest } from '../../config-store/etcd/wire.ts';
import { vmidOf } from '../configuration.ts';
import type { Documents, World } from './world.ts';

export class SimulatedEtcd {
  readonly keys = new MemoryEtcd();
  /** Seconds until a heartbeat is answered, as with a slow disk under the leader. */
  latency = 0;
  /** The heartbeat processes by node. Each returns its response to a packet. */
  readonly receivers = new Map<string, (packet: string) => string | undefined>();
  /** The documents whose owners and epochs `keys` has. */
  private written: Documents | undefined;

  constructor(private readonly world: World) {}

  /** Returns a client for a node. `delay` may hold back a response, given the request's timeout in seconds. */
  client(
    node: string,
    delay: (timeout: number) => Promise<void> | undefined = () => undefined,
  ): Pick<EtcdClient, 'request'> {
    const { world } = this;
    return {
      request: async <Answer>(_path: string, body: object, deadline: number) => {
        if (!world.hasQuorum(node)) throw new Error('no quorum');
        this.writeClaims();
        const response = this.keys.transact(body as TransactionRequest);
        await delay((deadline - Date.now()) / 1000);
        // A longer round stands for several heartbeats, which would not all be lost.
        const isLost = world.timing.round <= 1 && world.faults.losesAnswer();
        if (!world.hasQuorum(node) || isLost) throw new Error('no answer');
        return response as Answer;
      },
    };
  }

  /** Delivers a ping and its acknowledgement. */
  sendPacket(from: string, to: string, packet: string): void {
    // Pings add nothing to prompt heartbeats, and checking their signatures would slow down every run.
    if (this.latency === 0 && this.world.hasQuorum(from)) return;
    if (!this.world.partition(from).some(({ name }) => name === to)) return;
    const response = this.receivers.get(to)?.(packet);
    if (response !== undefined) this.receivers.get(from)?.(response);
  }

  /** Gives each new owner or epoch a revision. In a real cluster, the config documents are keys of the same etcd. */
  writeClaims(): void {
    const { written } = this;
    const { configuration, epochs } = this.world.documents;
    if (epochs === written?.epochs && configuration === written.configuration) return;
    const write = (...success: RequestOperation[]) =>
      this.keys.transact({ compare: [], success, failure: [] });
    for (const { sid, node = '' } of configuration.services.values()) {
      const former = written?.configuration.services.get(sid)?.node;
      const newEpochs = (epochs[sid] ?? 0) - (written?.epochs[sid] ?? 0);
      if (newEpochs === 0 && node === former) continue;
      const claim = put(claimKey(vmidOf(sid)), `qemu ${node}\n`);
      const formerConfig = configKey('qemu', former ?? '', vmidOf(sid));
      if (this.world.liveMigrated.delete(sid)) write(put(formerConfig, 'lock: migrate\n'));
      write(claim, remove(formerConfig));
      if (newEpochs > 1) write(claim);
    }
    this.written = this.world.documents;
  }

  /** Replaces the database, as a config restore does. */
  replace(): void {
    this.keys.clear();
    this.written = undefined;
  }
}
