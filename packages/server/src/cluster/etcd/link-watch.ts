/**
 * Moves etcd's traffic off a failed link. etcd 3.5 tries a peer's second address only after the connection to the
 * first has ended. When a switch fails silently, TCP takes minutes to end it, and the quorum is lost for that long.
 *
 * The watch probes both addresses of each member, and aborts the connections to an address that is silent while the
 * other responds. A mistake costs only a reconnection.
 */
import { EtcdClient } from '../../config-store/etcd/client.ts';
import { every, type Periodic } from '../../host/every.ts';
import { portState } from '../../host/net/port-probe.ts';
import { abortConnections } from '../links/abort-connections.ts';
import {
  addressesOf,
  allMembers,
  clientPort,
  clientUrl,
  peerPort,
  readMembers,
  votersOf,
} from '../members-document.ts';
import { clusterTls } from '../pki/cluster-certificates.ts';
import { etcdResponds } from './member-probe.ts';
import type { EtcdReconcilerOptions } from './reconciler-options.ts';

/** The detection and the following election must end well before the guard's deadline. */
const intervalMs = 400;
const responseTimeoutMs = 700;

/**
 * Returns for each address whether its link works. A busy etcd misses the timeout on all links, and keeps missing it
 * because each new probe needs a TLS handshake. Its kernel still accepts connections, but etcd logs each of those.
 */
export async function workingLinks(
  addresses: readonly string[],
  responds: (address: string) => Promise<boolean>,
  probe = portState,
): Promise<boolean[]> {
  const responses = await Promise.all(addresses.map(responds));
  if (responses.includes(true)) return responses;
  return Promise.all(
    addresses.map(async (address) => (await probe(address, clientPort, responseTimeoutMs)) !== 'silent'),
  );
}

export class LinkWatch {
  private timer: Periodic | undefined;
  private readonly clients = new Map<string, EtcdClient>();
  private connection: string | undefined;
  private readonly failed = new Set<string>();

  constructor(private readonly parts: Pick<EtcdReconcilerOptions, 'store' | 'paths' | 'settings' | 'log'>) {}

  open(): void {
    this.timer ??= every('the check of the cluster links', intervalMs, () => this.check(), {
      log: this.parts.log,
    });
  }

  close(): void {
    void this.timer?.stop();
    this.timer = undefined;
    this.closeClients();
  }

  private async check(): Promise<void> {
    const { store, settings } = this.parts;
    const members = store.isClustered ? readMembers(store) : undefined;
    if (!members) return this.closeClients();
    const voters = votersOf(members);
    const peers = [...allMembers(members)].filter(
      ([name, { address1 }]) => name !== settings.node && address1 !== undefined && voters.includes(name),
    );
    if (peers.length === 0) return this.closeClients();
    const { connection } = store;
    if (connection !== this.connection) this.closeClients();
    this.connection = connection;
    await Promise.all(peers.map(([name, member]) => this.checkMember(name, addressesOf(member))));
  }

  private async checkMember(member: string, addresses: readonly string[]): Promise<void> {
    const { log } = this.parts;
    const responses = await workingLinks(addresses, (address) => this.responds(address));
    // The member is down, and no other link would help.
    if (!responses.includes(true)) return;
    for (const [index, address] of addresses.entries()) {
      if (responses[index]) {
        if (this.failed.delete(address)) log.info({ member, address }, 'a cluster link works again');
        continue;
      }
      if (!this.failed.has(address)) log.warn({ member, address }, 'a cluster link has failed');
      this.failed.add(address);
      // This is repeated in every round, because etcd first redials the same address.
      await abortConnections(
        address,
        `dport = :${peerPort} or sport = :${peerPort} or dport = :${clientPort}`,
      );
    }
  }

  private async responds(address: string): Promise<boolean> {
    const client =
      this.clients.get(address) ?? new EtcdClient([clientUrl({ address })], clusterTls(this.parts.paths));
    this.clients.set(address, client);
    return etcdResponds(client, responseTimeoutMs);
  }

  private closeClients(): void {
    for (const client of this.clients.values()) client.close();
    this.clients.clear();
  }
}
