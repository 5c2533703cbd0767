/**
 * Raises the cluster's revision base (config-store/sqlite/replica.ts) when a joining node has higher
 * revisions of its own.
 */
import type { EtcdClient } from './etcd/client.ts';
import {
  decode,
  encode,
  keysUnder,
  type RangeResponse,
  type TransactionResponse,
  toNumber,
} from './etcd/wire.ts';
import { baseOf, withBase } from './sqlite/replica.ts';

export const generationKey = (prefix: string): string => encode(`${prefix}/generation`);

/**
 * Raises all document revisions above `own`, the joining node's last revision. Otherwise the processes on
 * that node would treat the lower revisions as already seen. Raising the revision base makes all replicas
 * reload.
 */
export async function raiseRevisions(
  client: EtcdClient,
  prefix: string,
  own: number,
  timeout: number,
): Promise<void> {
  const etcdRequest = <Answer>(path: string, body: object) =>
    client.request<Answer>(path, body, Date.now() + timeout);
  const key = generationKey(prefix);
  const oldest = { keys_only: true, limit: '1', sort_target: 'MOD', sort_order: 'ASCEND' };
  for (;;) {
    const { kvs } = await etcdRequest<RangeResponse>('/v3/kv/range', { key });
    const documents = { ...keysUnder(`${prefix}/doc/`), ...oldest };
    const first = (await etcdRequest<RangeResponse>('/v3/kv/range', documents)).kvs?.[0];
    const generation = decode(kvs?.[0]?.value);
    if (generation === '' || !first || baseOf(generation) + toNumber(first.mod_revision) > own) return;
    const { succeeded } = await etcdRequest<TransactionResponse>('/v3/kv/txn', {
      compare: [{ key, target: 'VALUE', result: 'EQUAL', value: encode(generation) }],
      success: [{ request_put: { key, value: encode(withBase(generation, own)) } }],
      failure: [],
    });
    if (succeeded) return;
  }
}
