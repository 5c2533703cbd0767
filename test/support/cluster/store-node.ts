/** Nodes' configuration stores in one cluster: each has a `config.db` of its own. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type NodeStore, openConfigStore } from '../../../packages/server/src/config-store/config-store.ts';
import type { EtcdOptions } from '../../../packages/server/src/config-store/etcd/store.ts';

export interface ClusterNodeOptions extends EtcdOptions {
  /** What the node did before it founded or joined the cluster. */
  readonly before?: (store: NodeStore) => Promise<unknown>;
}

/** The first node founds the cluster, the others join it. */
export async function openClusterNode(wanted: ClusterNodeOptions): Promise<NodeStore> {
  const { endpoints, prefix, tls, before, ...options } = wanted;
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-node-'));
  const store = openConfigStore(join(folder, 'config.db'), { ...options, follows: true, tls: () => tls });
  const close = store.close.bind(store);
  store.close = async () => {
    await close();
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    await before?.(store);
    await store.found({ endpoints, prefix }).catch((error: unknown) => {
      if (!['exists', 'unavailable'].includes((error as { code?: string }).code ?? '')) throw error;
      return store.join({ endpoints, prefix });
    });
  } catch (error) {
    await store.close();
    throw error;
  }
  return store;
}
