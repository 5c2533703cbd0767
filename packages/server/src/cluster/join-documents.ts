/** Runs `work` with a temporary replica of a cluster's config, while this node still uses its own config. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openConfigStore } from '../config-store/config-store.ts';
import type { EtcdTls } from '../config-store/etcd/client.ts';
import type { Connection } from '../config-store/sqlite/replica.ts';
import type { ConfigStore } from '../config-store/store.ts';

export async function withCluster(
  connection: Connection,
  tls: EtcdTls | undefined,
  work: (cluster: ConfigStore) => Promise<void>,
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-join-'));
  const cluster = openConfigStore(join(folder, 'config.db'), { follows: true, tls: () => tls });
  try {
    await cluster.join(connection);
    await work(cluster);
  } finally {
    await cluster.close();
    rmSync(folder, { recursive: true, force: true });
  }
}
