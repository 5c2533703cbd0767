/** The revisions of a cluster (config-store/sqlite/replica.ts), when a node joins whose own are further on. */
import type { EtcdClient } from './etcd/client.ts';
import { generationKey } from './etcd/follower.ts';
import {
  decode,
  encode,
  keysUnder,
  type RangeResponse,
  type TransactionResponse,
  toNumber,
} from './etcd/wire.ts';
import { baseOf, withBase } from './sqlite/replica.ts';

/**
 * Makes the revision of every document larger than `own`, the last one of the node that joins: its processes would take what is
 * older for known. All copies are made anew then.
 */
export async function raiseRevisions(
  client: EtcdClient,
  prefix: string,
  own: number,
  timeout: number,
): Promise<void> {
  const ask = <Answer>(path: string, body: object) =>
    client.request<Answer>(path, body, Date.now() + timeout);
  const key = generationKey(prefix);
  const oldest = { keys_only: true, limit: '1', sort_target: 'MOD', sort_order: 'ASCEND' };
  for (;;) {
    const { kvs } = await ask<RangeResponse>('/v3/kv/range', { key });
    const documents = { ...keysUnder(`${prefix}/doc/`), ...oldest };
    const first = (await ask<RangeResponse>('/v3/kv/range', documents)).kvs?.[0];
    const generation = decode(kvs?.[0]?.value);
    if (generation === '' || !first || baseOf(generation) + toNumber(first.mod_revision) > own) return;
    const { succeeded } = await ask<TransactionResponse>('/v3/kv/txn', {
      compare: [{ key, target: 'VALUE', result: 'EQUAL', value: encode(generation) }],
      success: [{ request_put: { key, value: encode(withBase(generation, own)) } }],
      failure: [],
    });
    if (succeeded) return;
  }
}
