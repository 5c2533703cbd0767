/**
 * Elects the node that runs the HA manager. The lock keeps two managers from interfering with each other.
 * Safety does not depend on it, because each decision is a separate transaction.
 */

import { keys, livenessPrefixes, put, read, readAll, remove, unchanged } from '../../cluster/fencing/keys.ts';
import type { PeerLiveness } from '../../cluster/fencing/peer-liveness.ts';
import type { EtcdClient } from '../../config-store/etcd/client.ts';
import type { TransactionResponse } from '../../config-store/etcd/wire.ts';
import { toNumber } from '../../config-store/etcd/wire.ts';

/** Time without a renewal after which another node may take over the lock. */
const lockExpiryMs = 5000;
const etcdTimeoutMs = 2000;

export class ManagerLock {
  /** Revision of this node's last write to the lock key, or 0 if it does not hold the lock. */
  private revision = 0;

  constructor(
    private readonly node: string,
    private readonly client: () => Pick<EtcdClient, 'request'> | undefined,
    private readonly liveness: Pick<PeerLiveness, 'manager' | 'see' | 'seeResponses'>,
  ) {}

  get isHeld(): boolean {
    return this.revision !== 0;
  }

  async hold(): Promise<boolean> {
    const holder = this.liveness.manager;
    const isHeldByOther =
      holder !== undefined && holder.revision !== this.revision && holder.node !== this.node;
    if (this.revision === 0 && isHeldByOther && performance.now() - holder.at < lockExpiryMs) return false;
    const before = this.revision === 0 ? (holder?.revision ?? 0) : this.revision;
    const response = await this.transact(
      [put(keys.manager, this.node), ...livenessPrefixes.map(readAll)],
      before,
    );
    this.revision = response?.succeeded ? toNumber(response.header?.revision) : 0;
    if (response?.succeeded) this.liveness.seeResponses(response.responses);
    for (const { response_range } of response?.succeeded ? [] : (response?.responses ?? []))
      for (const found of response_range?.kvs ?? []) this.liveness.see(found);
    return this.isHeld;
  }

  async release(): Promise<void> {
    if (!this.isHeld) return;
    const { revision } = this;
    this.revision = 0;
    await this.transact([remove(keys.manager)], revision);
  }

  private async transact(
    success: readonly object[],
    revision: number,
  ): Promise<TransactionResponse | undefined> {
    const request = { compare: [unchanged(keys.manager, revision)], success, failure: [read(keys.manager)] };
    return this.client()
      ?.request<TransactionResponse>('/v3/kv/txn', request, Date.now() + etcdTimeoutMs)
      .catch(() => undefined);
  }
}
