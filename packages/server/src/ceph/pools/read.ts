/** Reads the pools and CRUSH rules, and converts them to the results of the API. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { cephPoolList, cephPoolStatus } from '@ryokan/api/methods/ceph/pools.ts';
import { msg } from '@ryokan/api/text.ts';
import { type CephOptions, cachedCephQuery, cephQuery } from '../command.ts';

/** An entry of `ceph osd pool ls detail`. */
export interface Pool {
  readonly pool_id: number;
  readonly pool_name: string;
  /** 1 is replicated, 3 is erasure-coded. */
  readonly type: number;
  readonly size: number;
  readonly min_size: number;
  readonly crush_rule: number;
  /** The current number, which moves gradually to `pg_num_target`. */
  readonly pg_num: number;
  readonly pg_num_target: number;
  readonly pg_placement_num: number;
  readonly pg_autoscale_mode: string;
  /** Comma-separated. */
  readonly flags_names: string;
  readonly use_gmt_hitset: boolean;
  readonly fast_read: boolean;
  readonly erasure_code_profile: string;
  readonly pool_snaps: readonly unknown[];
  readonly options: {
    readonly pg_num_min?: number;
    readonly target_size_bytes?: number;
    readonly target_size_ratio?: number;
  };
  readonly application_metadata: Record<string, unknown>;
}

export interface Rule {
  readonly rule_id: number;
  readonly rule_name: string;
  /** The type of the pools that can use it. */
  readonly type: number;
  readonly steps: readonly { readonly op: string; readonly item_name?: string; readonly type?: string }[];
}

export interface PoolUsage {
  readonly pools: readonly {
    readonly name: string;
    readonly stats: { readonly bytes_used: number; readonly percent_used: number | null };
  }[];
}

type AutoscaleRow = { readonly pool_name: string; readonly pg_num_final: number };

const poolsQuery = ['osd', 'pool', 'ls', 'detail'];
const rulesQuery = ['osd', 'crush', 'rule', 'dump'];

export const isErasureCoded = ({ type }: Pool): boolean => type === 3;
export const hasFlag = (pool: Pool, flag: string): boolean => pool.flags_names.split(',').includes(flag);

/** Marks a missing chunk in the acting set of an erasure-coded placement group. */
const missingOsd = 2 ** 31 - 1;
export const presentOsds = (acting: readonly number[]): number[] =>
  acting.filter((osd) => osd !== missingOsd);

export const readPools = (options?: CephOptions): Promise<Pool[]> => cephQuery(poolsQuery, options);
export const readRules = (options?: CephOptions): Promise<Rule[]> => cephQuery(rulesQuery, options);

export function requirePool(pools: readonly Pool[], name: string): Pool {
  const pool = pools.find(({ pool_name }) => pool_name === name);
  if (pool) return pool;
  throw new RyokanError('not-found', msg`[ceph.poolMissing] the Ceph pool '${name}' does not exist`);
}

const cachedPools = () => cachedCephQuery<Pool[]>(poolsQuery, 2000);
const cachedRules = () => cachedCephQuery<Rule[]>(rulesQuery, 10_000);

/** The manager supplies these figures. The pools are listed without them while it does not respond. */
async function readFigures() {
  const [usage, autoscale] = await Promise.all([
    cachedCephQuery<PoolUsage>(['df'], 5000).catch(() => undefined),
    cachedCephQuery<AutoscaleRow[]>(['osd', 'pool', 'autoscale-status'], 15_000).catch(() => undefined),
  ]);
  return (name: string) => ({
    statistics: usage?.pools.find((row) => row.name === name)?.stats,
    autoscale_status: autoscale?.find((row) => row.pool_name === name),
  });
}

const commonSettings = ({ size, min_size, pg_num, pg_autoscale_mode, options }: Pool) => ({
  size,
  min_size,
  pg_num,
  pg_autoscale_mode,
  pg_num_min: options.pg_num_min,
  target_size: options.target_size_bytes,
  target_size_ratio: options.target_size_ratio,
});

const ruleNameOf = (rules: readonly Rule[], { crush_rule }: Pool): string | undefined =>
  rules.find(({ rule_id }) => rule_id === crush_rule)?.rule_name;

export async function listPools(): Promise<ResultOf<typeof cephPoolList>> {
  const [pools, rules, figuresOf] = await Promise.all([cachedPools(), cachedRules(), readFigures()]);
  return pools.map((pool) => {
    const { statistics, autoscale_status } = figuresOf(pool.pool_name);
    return {
      ...commonSettings(pool),
      pool: pool.pool_id,
      pool_name: pool.pool_name,
      type: pool.type === 1 ? 'replicated' : isErasureCoded(pool) ? 'erasure' : 'unknown',
      crush_rule: pool.crush_rule,
      crush_rule_name: ruleNameOf(rules, pool),
      application_metadata: pool.application_metadata,
      autoscale_status,
      pg_num_final: autoscale_status?.pg_num_final,
      bytes_used: statistics?.bytes_used,
      percent_used: statistics?.percent_used ?? undefined,
    };
  });
}

export async function readPoolStatus(
  name: string,
  verbose: boolean,
): Promise<ResultOf<typeof cephPoolStatus>> {
  const [pools, rules, figuresOf] = await Promise.all([
    cachedPools(),
    cachedRules(),
    verbose ? readFigures() : undefined,
  ]);
  const pool = requirePool(pools, name);
  const flag = (flagName: string) => (hasFlag(pool, flagName) ? 1 : 0);
  return {
    ...commonSettings(pool),
    id: pool.pool_id,
    name,
    pgp_num: pool.pg_placement_num,
    crush_rule: ruleNameOf(rules, pool),
    noscrub: flag('noscrub'),
    'nodeep-scrub': flag('nodeep-scrub'),
    nodelete: flag('nodelete'),
    nopgchange: flag('nopgchange'),
    nosizechange: flag('nosizechange'),
    write_fadvise_dontneed: flag('write_fadvise_dontneed'),
    hashpspool: flag('hashpspool'),
    use_gmt_hitset: pool.use_gmt_hitset ? 1 : 0,
    fast_read: pool.fast_read ? 1 : 0,
    ...(figuresOf && { ...figuresOf(name), application_list: Object.keys(pool.application_metadata) }),
  };
}

export const listRules = async (): Promise<{ name: string }[]> =>
  (await cachedRules()).map(({ rule_name }) => ({ name: rule_name }));
