/** Creates replicated and erasure-coded pools, and their storages. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  cephErasureCodingFields,
  type cephPoolCreate,
  cephPoolDefaults,
} from '@ryokan/api/methods/ceph/pools.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { CephServices, CephTask } from '../ceph-services.ts';
import { type CephOptions, cephChange, changeTimeout } from '../command.ts';
import type { CephConf } from '../config/ceph-conf.ts';
import { requireCeph } from '../config/local-files.ts';
import { withCephLock } from '../lock.ts';
import { authorizeOverride, refuseOrWarn } from '../safety/ask.ts';
import { deletePool, profileLeftOver } from './destroy.ts';
import {
  createOwnProfile,
  type ErasureCoding,
  effectiveProfile,
  ownProfileName,
  removeUnusedProfile,
} from './erasure-code.ts';
import {
  defaultRule,
  placementObjection,
  placementOfProfile,
  placementOfRule,
  readConfigDatabase,
  readCrush,
} from './placement.ts';
import { hasFlag, type Pool, readPools, requirePool } from './read.ts';
import {
  applySettings,
  type PoolSettings,
  redundancyObjection,
  requireRule,
  warnIfBlocking,
} from './settings.ts';
import { addStorage, assertCanAddStorage } from './storages.ts';
import { inTask } from './waiting.ts';

export interface PoolRequest extends Omit<ParamsOf<typeof cephPoolCreate>, 'node'> {
  /** Completes the work of an interrupted task, instead of refusing a pool that exists. */
  readonly resume?: boolean;
  /** Content types of the storage. The default is that of Proxmox VE. */
  readonly content?: string;
}

export interface NewPool {
  readonly name: string;
  readonly settings: PoolSettings;
  readonly erasureCoding?: ErasureCoding;
  /** True if the user has chosen `pg_num`, which must then not be reduced. */
  readonly isPgNumFixed?: boolean | undefined;
}

export const addsStorage = (request: PoolRequest): boolean =>
  request.add_storages ?? request['erasure-coding'] !== undefined;

/** Returns the pools to create and the properties of their storage. RBD cannot keep metadata in an erasure-coded pool. */
export function planPools(request: PoolRequest) {
  const {
    name,
    'erasure-coding': coding,
    add_storages: _add,
    override: _override,
    resume: _resume,
    content = 'images,rootdir',
    ...given
  } = request;
  const size = given.size ?? cephPoolDefaults.size;
  const min_size = given.min_size ?? Math.min(cephPoolDefaults.min_size, size);
  const settings = { ...cephPoolDefaults, ...given, size, min_size };
  const fixed = given.pg_num === undefined ? {} : { isPgNumFixed: true };
  if (coding === undefined)
    return { settings, pools: [{ name, settings, ...fixed }] as NewPool[], storage: { pool: name, content } };
  const fields = parsePropertyString(cephErasureCodingFields, coding);
  const { application, pg_autoscale_mode, crush_rule } = settings;
  const data: NewPool = {
    ...fixed,
    name: `${name}-data`,
    settings: { ...settings, size: undefined, min_size: undefined, crush_rule: undefined },
    erasureCoding: {
      ...fields,
      profile: fields.profile ?? ownProfileName(name),
      isOwnProfile: fields.profile === undefined,
    },
  };
  // The expected size describes the data. The metadata stays small.
  const metadata: NewPool = {
    name: `${name}-metadata`,
    settings: { application, pg_autoscale_mode, crush_rule, size, min_size, pg_num: 32 },
  };
  return {
    settings,
    pools: [data, metadata],
    storage: { pool: metadata.name, 'data-pool': data.name, content },
  };
}

export function assertPoolsAbsent(existing: readonly Pool[], wanted: readonly NewPool[]): void {
  const taken = wanted.find(({ name }) => existing.some(({ pool_name }) => pool_name === name));
  if (taken)
    throw new RyokanError('exists', msg`[ceph.poolExists] the Ceph pool '${taken.name}' already exists`);
}

/** Throws if the request is not allowed. Returns the pools that exist. */
export async function checkNewPool(
  services: CephServices,
  request: PoolRequest,
  task?: CephTask,
): Promise<Pool[]> {
  const conf = requireCeph(services);
  const { settings, pools, storage } = planPools(request);
  const objection = redundancyObjection(request.name, settings);
  if (objection) refuseOrWarn(objection, request.override, task?.warn);
  if (addsStorage(request)) assertCanAddStorage(services, 'rbd', request.name, storage);
  const options = task && inTask(task);
  const [existing, { misfit, hasOsds }] = await Promise.all([
    readPools(options),
    checkPlacement(conf, pools, options),
  ]);
  if (!request.resume) assertPoolsAbsent(existing, pools);
  if (misfit && hasOsds) refuseOrWarn(misfit, request.override, task?.warn);
  // Scripts for Proxmox VE may create the pools before the first OSD.
  else if (misfit) task?.warn(misfit);
  return existing;
}

/** `misfit` says why one of the pools would never have all its copies. */
async function checkPlacement(
  conf: CephConf,
  pools: readonly NewPool[],
  options: CephOptions | undefined,
): Promise<{ misfit: AnyText | undefined; hasOsds: boolean }> {
  const [{ tree, rules }, database, ...profiles] = await Promise.all([
    readCrush(options),
    readConfigDatabase(options),
    ...pools.map(({ erasureCoding }) => erasureCoding && effectiveProfile(erasureCoding, options)),
  ]);
  const misfits = pools.map(({ name, settings: { crush_rule, size = cephPoolDefaults.size } }, index) => {
    const profile = profiles[index];
    const rule = crush_rule ? requireRule(rules, crush_rule) : defaultRule(rules, conf, database);
    return placementObjection(
      name,
      profile ? placementOfProfile(profile) : placementOfRule(rule, size),
      tree,
    );
  });
  return { misfit: misfits.find(Boolean), hasOsds: tree.nodes.some(({ type }) => type === 'osd') };
}

/** Takes the Ceph lock. If only the storage cannot be added, the pools stay. */
export function createPool(services: CephServices, task: CephTask, request: PoolRequest): Promise<void> {
  authorizeOverride(task.user, request.override);
  return withCephLock(services, task.signal, async () => {
    const existing = await checkNewPool(services, request, task);
    const { settings, pools, storage } = planPools(request);
    warnIfBlocking(task, request.name, settings.size, settings.min_size);
    await withNewPools(task, pools, existing);
    if (!addsStorage(request)) return;
    await addStorage(services, task, 'rbd', request.name, storage).catch((cause: unknown) => {
      throw storageNotAdded(request.name, cause);
    });
  });
}

export const storageNotAdded = (name: string, cause: unknown): RyokanError =>
  new RyokanError(
    'failed',
    msg`[ceph.storageNotAdded] '${name}' was created in Ceph, but its storage could not be added. Add it with 'pvesm add' after fixing this: ${textOf(cause)}`,
    { cause },
  );

/**
 * Creates the pools that do not exist, applies all settings and runs `use`. After a failure, it deletes the pools that
 * it created and their profile. The caller must hold the Ceph lock.
 */
export async function withNewPools(
  task: CephTask,
  pools: readonly NewPool[],
  existing: readonly Pool[],
  use?: () => Promise<unknown>,
): Promise<void> {
  const created: NewPool[] = [];
  try {
    for (const pool of pools) {
      if (existing.some(({ pool_name }) => pool_name === pool.name)) continue;
      task.log(msg`[ceph.creatingPool] creating the pool '${pool.name}'`);
      await createWithinPgLimit(task, pool);
      created.push(pool);
    }
    const current = await readPools(inTask(task));
    for (const { name, settings, erasureCoding } of pools) {
      const pool = requirePool(current, name);
      if (erasureCoding) await allowOverwrites(task, pool, erasureCoding);
      // The autoscaler may have chosen another number by now.
      await applySettings(task, pool, { ...settings, pg_num: undefined });
    }
    await use?.();
  } catch (error) {
    for (const { name } of created)
      await deletePool(task, name).catch((reason: unknown) =>
        task.warn(msg`[ceph.poolLeftOver] The empty pool '${name}' could not be removed: ${textOf(reason)}`),
      );
    for (const { name, erasureCoding } of pools)
      if (erasureCoding?.isOwnProfile)
        await removeUnusedProfile(name, erasureCoding.profile, { timeoutMs: changeTimeout.ms() }).catch(
          (reason: unknown) => task.warn(profileLeftOver(reason)),
        );
    throw error;
  }
}

/** Ceph allows 250 placement groups per OSD, so three OSDs cannot hold two pools with the default of 128. */
async function createWithinPgLimit(task: CephTask, pool: NewPool): Promise<void> {
  try {
    await createEmptyPool(task, pool);
  } catch (error) {
    const { pg_num: wanted = cephPoolDefaults.pg_num, pg_num_min: minimum = 0 } = pool.settings;
    const pg_num = Math.max(wanted / 4, minimum);
    if (pool.isPgNumFixed || pg_num >= wanted || !String(error).includes('mon_max_pg_per_osd')) throw error;
    task.log(
      msg`[ceph.fewerPlacementGroups] using ${pg_num} placement groups, because ${wanted} would exceed Ceph's limit per OSD`,
    );
    await createEmptyPool(task, { ...pool, settings: { ...pool.settings, pg_num } });
  }
}

async function createEmptyPool(task: CephTask, { name, settings, erasureCoding }: NewPool): Promise<void> {
  task.signal.throwIfAborted();
  const { pg_num = cephPoolDefaults.pg_num, size, crush_rule, pg_autoscale_mode } = settings;
  const option = (key: string, value: string | number | undefined) =>
    value === undefined ? [] : [`--${key}`, String(value)];
  if (erasureCoding?.isOwnProfile) await createOwnProfile(task, name, erasureCoding);
  // No signal: after an abort in the middle, it would be unknown whether there is a pool to remove.
  await cephChange([
    ...['osd', 'pool', 'create', name, ...option('pg_num', pg_num), ...option('pgp_num', pg_num)],
    ...option('pool_type', erasureCoding ? 'erasure' : 'replicated'),
    ...option('erasure_code_profile', erasureCoding?.profile),
    ...option('rule', crush_rule),
    // Size 1 needs a confirmation, which Ceph 16 only accepts in `osd pool set`.
    ...option('size', size === 1 ? undefined : size),
    ...option('autoscale_mode', pg_autoscale_mode),
  ]);
}

async function allowOverwrites(task: CephTask, pool: Pool, coding: ErasureCoding): Promise<void> {
  const dataChunks = Number((await effectiveProfile(coding, inTask(task))).k);
  const objection = redundancyObjection(pool.pool_name, pool, dataChunks);
  // Ceph chooses this min_size for m=1, the only erasure code that fits on three nodes.
  if (objection) task.warn(objection);
  if (!hasFlag(pool, 'ec_overwrites'))
    await cephChange(['osd', 'pool', 'set', pool.pool_name, 'allow_ec_overwrites', 'true'], {
      signal: task.signal,
    });
}
