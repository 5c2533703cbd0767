/** Opens config stores for the nodes of a test cluster. Each node has its own `config.db`. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type NodeStore, openConfigStore } from '../../../packages/server/src/config-store/config-store.ts';
import type { EtcdOptions } from '../../../packages/server/src/config-store/etcd/store.ts';

export interface ClusterNodeOptions extends EtcdOptions {
  /** Runs on the standalone store before the node creates or joins the cluster. */
  readonly before?: (store: NodeStore) => Promise<unknown>;
}

/** Opens a node's store. The first node creates the cluster and later nodes join it. */
export async function openClusterNode(nodeOptions: ClusterNodeOptions): Promise<NodeStore> {
  const { endpoints, prefix, tls, before, ...options } = nodeOptions;
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-node-'));
  const store = openConfigStore(join(folder, 'config.db'), { ...options, follows: true, tls: () => tls });
  const close = store.close.bind(store);
  store.close = async () => {
    await close();
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    await before?.(store);
    await store.createCluster({ endpoints, prefix }).catch((error: unknown) => {
      if (!['exists', 'unavailable'].includes((error as { code?: string }).code ?? '')) throw error;
      return store.join({ endpoints, prefix });
    });
  } catch (error) {
    await store.close();
    throw error;
  }
  return store;
}
