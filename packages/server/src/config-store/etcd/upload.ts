/** Uploads a node's documents to an empty etcd in as few transactions as its limits allow. */

import type { Doc } from '../store.ts';
import type { EtcdClient } from './client.ts';
import { encodeEntry, type HistoryRings } from './history.ts';
import { encode, type RequestOperation } from './wire.ts';

/** Half of etcd's transaction limits, because each document also gets a history entry. */
const batchLimits = { documents: 60, characters: 500_000 };

export async function uploadDocuments(
  client: EtcdClient,
  prefix: string,
  rings: HistoryRings,
  documents: readonly Doc[],
  /** Timeout per transaction in ms. */
  timeout: number,
): Promise<void> {
  const time = Date.now();
  for (const batch of batches(documents)) {
    const success: RequestOperation[] = batch.flatMap(({ path, text }) => [
      { request_put: { key: encode(`${prefix}/doc/${path}`), value: encode(text) } },
      {
        request_put: {
          key: rings.key(path, 0),
          value: encodeEntry({ id: 'upload', time, author: '', text }),
        },
      },
    ]);
    await client.request('/v3/kv/txn', { compare: [], success, failure: [] }, Date.now() + timeout);
  }
}

function* batches(documents: readonly Doc[]): Generator<Doc[]> {
  let batch: Doc[] = [];
  let characters = 0;
  for (const doc of documents) {
    if (
      batch.length >= batchLimits.documents ||
      (batch.length > 0 && characters + doc.text.length > batchLimits.characters)
    ) {
      yield batch;
      batch = [];
      characters = 0;
    }
    batch.push(doc);
    characters += doc.text.length;
  }
  if (batch.length > 0) yield batch;
}
