/** Destroys a pool that holds no data, together with the objects that exist only for it. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { cephPoolDestroy } from '@ryokan/api/methods/ceph/pools.ts';
import { msg } from '@ryokan/api/text.ts';
import { emptyTrashOn, entriesBlocking } from '../../storage/trash/trash.ts';
import type { CephServices, CephTask } from '../ceph-services.ts';
import { cephChange } from '../command.ts';
import { requireCeph } from '../config/local-files.ts';
import { readFilesystems } from '../filesystems/read.ts';
import { withCephLock } from '../lock.ts';
import { authorizeOverride, refuseOrWarn } from '../safety/ask.ts';
import { dataObjection } from './contents.ts';
import { isErasureCoded, type Pool, readPools, readRules, requirePool } from './read.ts';
import { managedStorages, poolsOf, removeStorages } from './storages.ts';
import { inTask } from './waiting.ts';

export type PoolRemoval = Omit<ParamsOf<typeof cephPoolDestroy>, 'node' | 'force'>;

export const storagesOf = (services: CephServices, pool: string) =>
  managedStorages(services, 'rbd').filter(({ properties }) => poolsOf(properties).includes(pool));

const storageIdsOf = (services: CephServices, pool: string): string[] =>
  storagesOf(services, pool).map(({ storage }) => storage);

/** Throws if the pool must not be destroyed. Returns all pools. */
export async function checkPoolRemoval(
  services: CephServices,
  removal: PoolRemoval,
  task?: CephTask,
): Promise<Pool[]> {
  requireCeph(services);
  const { name } = removal;
  const options = task && inTask(task);
  // An image that was never written to has objects only in its metadata pool, but it also needs its data pool.
  const related = new Set(storagesOf(services, name).map(({ properties }) => properties.pool ?? 'rbd'));
  if (name.endsWith('-data')) related.add(name.replace(/-data$/, '-metadata'));
  const candidates = [...new Set([name, ...related])];
  // The task empties the trash and then checks again.
  const hasOnlyTrash = !task && (await entriesBlocking(services, storageIdsOf(services, name))).length > 0;
  const [pools, filesystems, ...objections] = await Promise.all([
    readPools(options),
    readFilesystems(options),
    ...(hasOnlyTrash ? [] : candidates).map((pool) => dataObjection([pool], options)),
  ]);
  const pool = requirePool(pools, name);
  const owner = filesystems.find(({ metadata_pool, data_pools }) =>
    [metadata_pool, ...data_pools].includes(name),
  );
  if (owner)
    throw new RyokanError(
      'state',
      msg`[ceph.poolOfFilesystem] the pool '${name}' belongs to the file system '${owner.name}'. Destroy the file system instead`,
    );
  const reason =
    objections.find(
      (text, i) => text !== undefined && pools.some(({ pool_name }) => pool_name === candidates[i]),
    ) ??
    (pool.pool_snaps.length > 0 ? msg`[ceph.poolHasSnapshots] the pool '${name}' has snapshots` : undefined);
  if (reason !== undefined)
    refuseOrWarn(
      msg`[ceph.unsafeToDestroy] it is not safe to destroy ${name}: ${reason}`,
      removal.override,
      task?.warn,
    );
  return pools;
}

export function destroyPool(services: CephServices, task: CephTask, removal: PoolRemoval): Promise<void> {
  authorizeOverride(task.user, removal.override);
  const { name, remove_storages, remove_ecprofile = true } = removal;
  return withCephLock(services, task.signal, async (assertHeld) => {
    await emptyTrashOn(services, storageIdsOf(services, name), task);
    const pools = await checkPoolRemoval(services, removal, task);
    task.signal.throwIfAborted();
    assertHeld();
    await deletePool(task, name);
    if (remove_storages) await removeStorages(services, task, storagesOf(services, name));
    const pool = requirePool(pools, name);
    if (!isErasureCoded(pool)) return;
    const others = pools.filter((other) => other !== pool);
    await removeErasureCode(task, pool, others, remove_ecprofile).catch((error: unknown) =>
      task.warn(profileLeftOver(error)),
    );
  });
}

export const profileLeftOver = (error: unknown) =>
  msg`[ceph.profileLeftOver] The CRUSH rule or the erasure code profile could not be removed: ${textOf(error)}`;

/** Deletes the pool without any check. The caller must hold the Ceph lock. */
export async function deletePool(task: CephTask, name: string): Promise<void> {
  await cephChange(['osd', 'pool', 'rm', name, name, '--yes-i-really-really-mean-it']);
  task.log(msg`[ceph.poolDestroyed] destroyed the pool '${name}'`);
}

async function removeErasureCode(task: CephTask, pool: Pool, others: readonly Pool[], withProfile: boolean) {
  // Ceph names the rule that it creates after the pool. Newer versions also remove it with the pool.
  const hasOwnRule = (await readRules(inTask(task))).some(
    ({ rule_id, rule_name }) => rule_id === pool.crush_rule && rule_name === pool.pool_name,
  );
  if (hasOwnRule && !others.some(({ crush_rule }) => crush_rule === pool.crush_rule))
    await cephChange(['osd', 'crush', 'rule', 'rm', pool.pool_name]);
  const profile = pool.erasure_code_profile;
  if (withProfile && profile !== 'default' && !others.some((other) => other.erasure_code_profile === profile))
    await cephChange(['osd', 'erasure-code-profile', 'rm', profile]);
}
