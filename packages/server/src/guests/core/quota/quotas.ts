/** Reads and changes the quota settings of pools. */
import { ParameterError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { type QuotaLimits, type QuotaResource, quotaResources } from '@ryokan/api/schema/pools/quota.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { StoreView } from '../../../config-store/hooks/transaction-hooks.ts';
import type { ConfigStore } from '../../../config-store/store.ts';

export type PoolQuota = NonNullable<ReturnType<typeof catalog.poolQuotas.read>>[string];
export type Quotas = ReadonlyMap<string, PoolQuota>;
export type QuotaChange = QuotaLimits & { readonly end?: number; readonly delete?: string };

export const quotasPath = catalog.poolQuotas.path();

export const hasQuotas = (store: StoreView): boolean => store.get(quotasPath) !== undefined;

let parsed: { readonly text: string | undefined; readonly quotas: Quotas } | undefined;

export function readQuotas(store: StoreView): Quotas {
  const text = store.get(quotasPath)?.text;
  if (!parsed || parsed.text !== text)
    parsed = { text, quotas: new Map(Object.entries(catalog.poolQuotas.parse(text) ?? {})) };
  return parsed.quotas;
}

/** Returns `a` and `a/b` for `a/b`. */
export const withParents = (pool: string): string[] =>
  pool.split('/').map((_name, at, names) => names.slice(0, at + 1).join('/'));

/** Returns the earliest end date of these pools in seconds, or Infinity. */
export const endOf = (quotas: Quotas, pools: readonly string[]): number =>
  Math.min(...pools.map((pool) => quotas.get(pool)?.end ?? Infinity));

export async function updateQuota(
  store: ConfigStore,
  pool: string,
  author: string,
  edit: (quota: PoolQuota) => PoolQuota,
): Promise<void> {
  await catalog.poolQuotas.update(
    store,
    [],
    (stored) => {
      const quotas = new Map(Object.entries(stored ?? {}));
      const quota = edit(quotas.get(pool) ?? {});
      if (Object.values(quota).every((value) => value === undefined)) quotas.delete(pool);
      else quotas.set(pool, quota);
      return quotas.size > 0 ? Object.fromEntries(quotas) : null;
    },
    { author },
  );
}

export function applyQuotaChange(quota: PoolQuota, change: QuotaChange): PoolQuota {
  const removed = splitList(change.delete ?? '');
  const unknown = removed.find((name) => ![...quotaResources, 'end'].includes(name));
  if (unknown !== undefined)
    throw new ParameterError({ delete: msg`[quota.unknownLimit] '${unknown}' is not a limit of a pool` });
  const limits: QuotaLimits = { ...quota.limits };
  const apply = (resource: QuotaResource, name = resource) => {
    if (change[name] !== undefined) limits[resource] = change[name];
    else if (removed.includes(name)) delete limits[resource];
  };
  // `extra-storage` follows `disk` while they are equal.
  if (limits['extra-storage'] === limits.disk) apply('extra-storage', 'disk');
  for (const resource of quotaResources) apply(resource);
  return {
    ...quota,
    limits: Object.keys(limits).length > 0 ? limits : undefined,
    end: change.end ?? (removed.includes('end') ? undefined : quota.end),
  };
}
