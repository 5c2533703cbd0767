/** Checks and applies the settings of a pool. */
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { cephPoolUpdate } from '@ryokan/api/methods/ceph/pools.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { CephServices, CephTask } from '../ceph-services.ts';
import { type CephOptions, cephChange, cephQuery } from '../command.ts';
import { requireCeph } from '../config/local-files.ts';
import { withCephLock } from '../lock.ts';
import { authorizeOverride, refuseOrWarn } from '../safety/ask.ts';
import { readProfile } from './erasure-code.ts';
import { placementObjection, placementOfRule, readCrush } from './placement.ts';
import {
  isErasureCoded,
  type Pool,
  presentOsds,
  type Rule,
  readPools,
  readRules,
  requirePool,
} from './read.ts';
import { inTask } from './waiting.ts';

export type PoolUpdate = Omit<ParamsOf<typeof cephPoolUpdate>, 'node'>;
export type PoolSettings = Omit<PoolUpdate, 'name' | 'override'>;

export function targetSizeBytes(text: string): number {
  const exponent = ['K', 'M', 'G', 'T'].indexOf(text.slice(-1)) + 1;
  return Math.floor(Number.parseFloat(text) * 1024 ** exponent);
}

/**
 * Returns why the pool could lose acknowledged writes to a single failure, or undefined if it cannot. `neededCopies`
 * is the number of copies or chunks that it takes to read the data.
 */
export function redundancyObjection(
  name: string,
  { size, min_size }: { readonly size: number; readonly min_size: number },
  neededCopies = 1,
): AnyText | undefined {
  if (min_size > size)
    throw new ParameterError({
      min_size: msg`[ceph.minSizeAboveSize] min_size (${min_size}) cannot be greater than size (${size})`,
    });
  if (min_size > neededCopies) return undefined;
  return msg`[ceph.noRedundancy] with min_size ${min_size}, the pool '${name}' accepts writes without any redundancy, and the failure of one disk can then lose data`;
}

/** Returns an objection if the new `min_size` would stop placement groups that serve I/O now. */
async function outageObjection(
  pool: Pool,
  minSize: number,
  options?: CephOptions,
): Promise<AnyText | undefined> {
  if (minSize <= pool.min_size) return undefined;
  try {
    const args = ['pg', 'ls-by-pool', pool.pool_name];
    const { pg_stats: groups = [] } = await cephQuery<{ pg_stats?: { acting: number[] }[] }>(args, options);
    const copies = groups.map(({ acting }) => presentOsds(acting).length);
    if (!copies.some((count) => count >= pool.min_size && count < minSize)) return undefined;
  } catch (error) {
    options?.signal?.throwIfAborted();
    return msg`[ceph.safetyUnknown] the state of Ceph is unknown: ${textOf(error)}`;
  }
  return msg`[ceph.minSizeStopsIo] with min_size ${minSize}, the pool '${pool.pool_name}' would block I/O now, because some of its data has fewer copies. Start all OSDs or raise only size, and wait until Ceph has recovered`;
}

export function warnIfBlocking(task: CephTask, name: string, size: number, minSize: number): void {
  if (size !== minSize || size === 1) return;
  task.log(
    msg`[ceph.poolBlocks] Note: size and min_size of the pool '${name}' are both ${size}, so it blocks all I/O whenever an OSD or a node is down, even for a reboot`,
  );
}

/** Returns the `osd pool set` variables that differ from the wanted settings, in the order to set them. */
export function pendingChanges(pool: Pool, wanted: PoolSettings, ruleId?: number): [string, string][] {
  const { options } = pool;
  const differs = (name: string, value: string | number | undefined, current: string | number) =>
    value === undefined || value === current ? [] : [[name, String(value)] as [string, string]];
  const size = differs('size', wanted.size, pool.size);
  const counts = [
    ...differs('pg_num_min', wanted.pg_num_min, options.pg_num_min ?? 0),
    ...differs('pg_num', wanted.pg_num, pool.pg_num_target),
  ];
  const bytes = wanted.target_size === undefined ? undefined : targetSizeBytes(wanted.target_size);
  return [
    ...size,
    // Ceph resets min_size whenever size changes.
    ...differs('min_size', wanted.min_size, size.length > 0 ? 0 : pool.min_size),
    ...(ruleId === pool.crush_rule ? [] : differs('crush_rule', wanted.crush_rule, '')),
    ...differs('pg_autoscale_mode', wanted.pg_autoscale_mode, pool.pg_autoscale_mode),
    // pg_num_min must not exceed pg_num at any time.
    ...((wanted.pg_num ?? 0) > pool.pg_num_target ? counts.reverse() : counts),
    ...differs('target_size_bytes', bytes, options.target_size_bytes ?? 0),
    ...differs('target_size_ratio', wanted.target_size_ratio, options.target_size_ratio ?? 0),
  ];
}

export function requireRule(rules: readonly Rule[], name: string): Rule {
  const rule = rules.find(({ rule_name }) => rule_name === name);
  if (rule) return rule;
  throw new ParameterError({ crush_rule: msg`[ceph.ruleMissing] the CRUSH rule '${name}' does not exist` });
}

/** The caller must hold the Ceph lock and must have checked the redundancy. */
export async function applySettings(task: CephTask, pool: Pool, wanted: PoolSettings): Promise<void> {
  const name = pool.pool_name;
  const rule = wanted.crush_rule ? requireRule(await readRules(inTask(task)), wanted.crush_rule) : undefined;
  const changes = pendingChanges(pool, wanted, rule?.rule_id);
  for (const [variable, value] of changes) {
    task.log(msg`[ceph.poolSetting] pool ${name}: setting ${variable} to ${value}`);
    const confirmation = variable === 'size' && value === '1' ? ['--yes-i-really-mean-it'] : [];
    // An abort between size and min_size would leave the min_size that Ceph chose, which can be 1.
    const signal = variable.endsWith('size') ? undefined : task.signal;
    await cephChange(['osd', 'pool', 'set', name, variable, value, ...confirmation], { signal });
  }
  const { application } = wanted;
  if (application !== undefined && !(application in pool.application_metadata))
    await cephChange(['osd', 'pool', 'application', 'enable', name, application], { signal: task.signal });
  if (!changes.some(([variable]) => variable.endsWith('size'))) return;
  const result = requirePool(await readPools(inTask(task)), name);
  if (pendingChanges(result, { size: wanted.size, min_size: wanted.min_size }).length === 0) return;
  throw new RyokanError(
    'failed',
    msg`[ceph.poolSizeDiffers] the pool '${name}' has size ${result.size} and min_size ${result.min_size} instead of the requested values. Set them again`,
  );
}

/** Throws if the update is not allowed. Returns the pool, and the settings with `min_size` filled in. */
export async function checkPoolUpdate(services: CephServices, update: PoolUpdate, task?: CephTask) {
  requireCeph(services);
  const options = task && inTask(task);
  const [pools, { tree, rules }] = await Promise.all([readPools(options), readCrush(options)]);
  const pool = requirePool(pools, update.name);
  const size = update.size ?? pool.size;
  const minSize = update.min_size ?? Math.min(pool.min_size, size);
  const rule = update.crush_rule
    ? requireRule(rules, update.crush_rule)
    : rules.find(({ rule_id }) => rule_id === pool.crush_rule);
  const misfit = placementObjection(update.name, placementOfRule(rule, size), tree);
  if (misfit && (size > pool.size || rule?.rule_id !== pool.crush_rule))
    refuseOrWarn(misfit, update.override, task?.warn);
  if (size === pool.size && minSize === pool.min_size) return { pool, wanted: update };
  const needed = isErasureCoded(pool) ? Number((await readProfile(pool.erasure_code_profile, options)).k) : 1;
  const objection = redundancyObjection(update.name, { size, min_size: minSize }, needed);
  // A min_size that is already too low does not prevent more copies.
  if (objection && (size < pool.size || minSize < pool.min_size))
    refuseOrWarn(objection, update.override, task?.warn);
  const outage = await outageObjection(pool, minSize, options);
  if (outage) refuseOrWarn(outage, update.override, task?.warn);
  if (task) warnIfBlocking(task, update.name, size, minSize);
  return { pool, wanted: { ...update, min_size: minSize } };
}

export function updatePool(services: CephServices, task: CephTask, update: PoolUpdate): Promise<void> {
  authorizeOverride(task.user, update.override);
  return withCephLock(services, task.signal, async () => {
    const { pool, wanted } = await checkPoolUpdate(services, update, task);
    await applySettings(task, pool, wanted);
  });
}
