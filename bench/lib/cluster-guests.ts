/** Defines many guests in a running cluster, distributed across its nodes. */
import { join } from 'node:path';
import { clusterTls } from '@ryokan/server/cluster/pki/cluster-certificates.ts';
import { openConfigStore } from '@ryokan/server/config-store/config-store.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import type { Role } from './children.ts';
import { configOf, firstVmid } from './guests.ts';

/**
 * Number of guests per transaction. Each guest has two documents, and an etcd transaction can hold 64
 * documents.
 */
const batchSize = 30;

export interface ClusterGuests {
  /**
   * Data directory of the node whose config store receives the writes. The store is accessed in the same way
   * as the node's own processes access it.
   */
  readonly dataDir: string;
  readonly nodes: readonly string[];
  readonly count: number;
}

/** Helper role for defining guests on nodes that are in a different network namespace than this process. */
export const guestsRole = (): Role => (message) => defineClusterGuests(message as ClusterGuests);

export async function defineClusterGuests({ dataDir, nodes, count }: ClusterGuests): Promise<void> {
  const store = openConfigStore(join(dataDir, 'config.db'), { tls: () => clusterTls(dataPaths(dataDir)) });
  try {
    const guests = Array.from({ length: count }, (_, index) => ({
      vmid: firstVmid + index,
      node: nodes[index % nodes.length] ?? '',
    }));
    for (let at = 0; at < count; at += batchSize) {
      const writes = guests.slice(at, at + batchSize).flatMap(({ vmid, node }) => [
        { path: `nodes/${node}/qemu-server/${vmid}.conf`, text: configOf(vmid) },
        { path: `vmlist/${vmid}`, text: `qemu ${node}\n` },
      ]);
      await store.commit([], writes, { author: 'bench' });
    }
  } finally {
    await store.close();
  }
}
