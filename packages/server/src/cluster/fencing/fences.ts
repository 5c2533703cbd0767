/**
 * Decides whether a fence still proves anything. A fence says that the guests in `guarded/NODE` did not run
 * on the node when the fence was written. It stops being true when the node runs a guest without a guard, for
 * example after it has booted while HA was disarmed. Two rules keep such a fence from being used:
 * - A fence covers only guest epochs that began before it, or with a migration by HA (`confirm`).
 * - A node that runs guests without a guard deletes its keys (`withdraw`).
 */
import type { EtcdClient } from '../../config-store/etcd/client.ts';
import {
  type Compare,
  decode,
  encode,
  type TransactionRequest,
  type TransactionResponse,
  toNumber,
} from '../../config-store/etcd/wire.ts';
import { type Fence, keys, put, read, remove, takenGuests, unchanged } from './keys.ts';
import { claimKey, parseClaim } from './ownership-proof.ts';
import type { PeerLiveness } from './peer-liveness.ts';

const responseTimeoutMs = 4000;
const maxConfirmAttempts = 3;

/** Compares the creation of a fence (0 for none), because each takeover changes its latest revision. */
const sameFence = (node: string, created: number): Compare => ({
  key: encode(keys.fence(node)),
  target: 'CREATE',
  result: 'EQUAL',
  create_revision: `${created}`,
});

const claimOlderThan = (vmid: number, revision: number): Compare => ({
  key: encode(claimKey(vmid)),
  target: 'MOD',
  result: 'LESS',
  mod_revision: `${revision}`,
});

export interface TakeOver {
  readonly vmid: number;
  readonly from: string;
  readonly to: string;
  /**
   * True if the guest's epoch began with a migration by HA. The incoming guest started under the guard, so a fence
   * covers it even if the handover was committed later. The caller must make its move depend on that epoch.
   */
  readonly isArrival?: boolean | undefined;
}

export class Fences {
  constructor(
    private readonly client: () => Pick<EtcdClient, 'request'> | undefined,
    private readonly liveness: Pick<PeerLiveness, 'beats' | 'fences' | 'guarded'>,
  ) {}

  /**
   * Proves with a write that the guest cannot be running on `from`. Returns undefined on success, or the
   * reason why the guest must not be taken over.
   */
  async confirm({ vmid, from, to, isArrival }: TakeOver): Promise<string | undefined> {
    const fence = this.liveness.fences.get(from);
    if (!fence) return this.confirmRelease({ vmid, from, to });
    if (!this.liveness.guarded(from).has(vmid))
      return `the guard of node '${from}' did not know of it, so it may still run there`;
    const { by, time, created } = fence;
    // The returning node thaws the guests that the fence does not list, so the list must not lose an entry.
    let known = { revision: fence.revision, taken: fence.revision === created ? [] : fence.taken };
    for (let attempt = 0; attempt < maxConfirmAttempts; attempt++) {
      const taken = known.taken && [...new Set([...known.taken, vmid])];
      const response = await this.transact({
        compare: [
          sameFence(from, created),
          unchanged(keys.fence(from), known.revision),
          ...(isArrival ? [] : [claimOlderThan(vmid, created)]),
          // A fence of the target would be older than the new epoch, so the guest could not leave that node.
          unchanged(keys.fence(to), 0),
        ],
        success: [put(keys.fence(from), JSON.stringify({ by, time, taken } satisfies Fence))],
        failure: [read(keys.fence(from))],
      });
      if (!response) return 'the cluster does not respond';
      if (response.succeeded) return undefined;
      // The watch may not have delivered the previous takeover yet.
      const stored = response.responses?.[0]?.response_range?.kvs?.[0];
      if (!stored || toNumber(stored.mod_revision) === known.revision) break;
      known = { revision: toNumber(stored.mod_revision), taken: takenGuests(stored) };
    }
    return `a fence has changed, or it was started on or moved to node '${from}' after that node was fenced`;
  }

  private async confirmRelease({ vmid, from, to }: TakeOver): Promise<string | undefined> {
    const resignation = this.liveness.beats.get(from)?.beat.resigned;
    if (!resignation?.released.includes(vmid)) return `node '${from}' is not fenced`;
    const response = await this.transact({
      compare: [claimOlderThan(vmid, resignation.asOf + 1), unchanged(keys.fence(to), 0)],
      success: [put(keys.lastRelease, `${vmid}`)],
      failure: [],
    });
    if (!response) return 'the cluster does not respond';
    return response.succeeded
      ? undefined
      : `node '${to}' is fenced, or it was started on or moved to node '${from}' after that node had released it`;
  }

  /** Tells the node's present heartbeat process to resign. The node's next heartbeats show whether it has. */
  async orderFence(node: string): Promise<void> {
    const response = await this.transact({ compare: [], success: [read(keys.terms(node))], failure: [] });
    const id = decode(response?.responses?.[0]?.response_range?.kvs?.[0]?.value);
    if (id) await this.transact({ compare: [], success: [put(keys.fenceOrder(node), id)], failure: [] });
  }

  /** Keeps a node that has not received the order from obeying it when it returns. */
  async cancelFenceOrder(node: string): Promise<void> {
    await this.transact({ compare: [], success: [remove(keys.fenceOrder(node))], failure: [] });
  }

  /** Reads the owner of a guest from etcd. Returns undefined if there is none, or no response. */
  async ownerOf(vmid: number): Promise<string | undefined> {
    const response = await this.transact({ compare: [], success: [read(claimKey(vmid))], failure: [] });
    return parseClaim(response?.responses?.[0]?.response_range?.kvs?.[0]).node || undefined;
  }

  /** Returns whether etcd has a heartbeat, a fence or guarded guests of the node. */
  hasKeys(node: string): boolean {
    const { liveness } = this;
    return liveness.beats.has(node) || liveness.fences.has(node) || liveness.guarded(node).size > 0;
  }

  /**
   * Deletes the keys of a node, so that no guest is taken over from it. Does nothing if etcd does not respond, or has a
   * fence that this process has not seen: without that fence, the next guard would thaw guests that run elsewhere.
   */
  async withdraw(node: string): Promise<void> {
    const success = [keys.beat(node), keys.guarded(node), keys.fence(node)].map(remove);
    const compare = [sameFence(node, this.liveness.fences.get(node)?.created ?? 0)];
    await this.transact({ compare, success, failure: [] });
  }

  /**
   * Records a clean end on behalf of a guard that has died, so that fences no longer wait for it to give up their node.
   * No guard may run on `node`. The comparison rejects a delayed commit after a new guard's first heartbeat.
   */
  async recordEnd(node: string): Promise<void> {
    const key = keys.terms(node);
    const response = await this.transact({ compare: [], success: [read(key)], failure: [] });
    const terms = response?.responses?.[0]?.response_range?.kvs?.[0];
    // Revoked terms must stay absent.
    if (!terms?.value) return;
    const compare = [unchanged(key, toNumber(terms.mod_revision))];
    await this.transact({ compare, success: [put(key, '')], failure: [] });
  }

  /** Lets the nodes fence again before the grace after an outage is over. */
  async endGrace(): Promise<void> {
    await this.transact({ compare: [], success: [put(keys.graceEnd, '')], failure: [] });
  }

  private async transact(request: TransactionRequest): Promise<TransactionResponse | undefined> {
    return this.client()
      ?.request<TransactionResponse>('/v3/kv/txn', request, Date.now() + responseTimeoutMs)
      .catch(() => undefined);
  }
}
