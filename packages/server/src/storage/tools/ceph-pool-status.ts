/** Reads the used and available space of a Ceph pool. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { StorageStatus } from '../core/driver.ts';
import type { CephClient } from './ceph.ts';

interface PoolStats {
  readonly stored: number;
  readonly max_avail: number;
  readonly quota_bytes?: number;
}

/** Output of `ceph df detail`. */
interface Usage {
  readonly stats: { readonly total_avail_bytes: number };
  readonly pools: readonly { readonly name: string; readonly stats: PoolStats }[];
}

/** A row of `ceph osd pool ls detail`. */
interface PoolSettings {
  readonly pool_name: string;
  readonly size: number;
  readonly quota_max_bytes: number;
}

const query = async <T>(client: CephClient, ...words: string[]): Promise<T> =>
  JSON.parse(await client.run('ceph', [...words, '--format', 'json'])) as T;

export async function readPoolStatus(client: CephClient, pool: string): Promise<StorageStatus> {
  const usage = await query<Usage>(client, 'df', 'detail');
  const stats =
    usage.pools.find(({ name }) => name === pool)?.stats ?? (await estimateNewPool(client, pool, usage));
  const { stored: used, max_avail: free, quota_bytes: quota } = stats;
  // Ceph blocks all writes to a pool that has reached its quota, but `max_avail` ignores the quota.
  const available = quota ? Math.max(0, Math.min(free, quota - used)) : free;
  return { total: used + available, used, available, active: true };
}

/** `ceph df` lists a pool only after a manager has reported it. Only the monitors know whether it exists. */
async function estimateNewPool(client: CephClient, pool: string, usage: Usage): Promise<PoolStats> {
  const pools = await query<PoolSettings[]>(client, 'osd', 'pool', 'ls', 'detail');
  const settings = pools.find(({ pool_name: name }) => name === pool);
  if (!settings)
    throw new RyokanError('state', msg`[storage.noCephPool] the Ceph cluster has no pool '${pool}'`);
  const free = Math.floor(usage.stats.total_avail_bytes / settings.size);
  return { stored: 0, max_avail: free, quota_bytes: settings.quota_max_bytes };
}
