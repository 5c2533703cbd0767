/** Shows the limits of a pool and what is left of them. */
import type { ResultOf } from '@ryokan/api/method.ts';
import { poolList } from '@ryokan/api/methods/access/pools.ts';
import { quotaList } from '@ryokan/api/methods/access/quotas.ts';
import { type QuotaResource, quotaResources } from '@ryokan/api/schema/pools/quota.ts';
import { useEffect } from 'react';
import { onTaskEnd } from '../../api/live.ts';
import { invalidate, useCall } from '../../api/query.ts';
import { Meter } from '../../components/charts/meter.tsx';
import { type PlainKey, useT } from '../../i18n/index.ts';

export type Quota = ResultOf<typeof quotaList>[number];

export const resources: Readonly<
  Record<QuotaResource, { readonly label: PlainKey; readonly unit?: string }>
> = {
  guests: { label: 'quotas.guests' },
  cpus: { label: 'quotas.cpus' },
  memory: { label: 'column.memory', unit: 'MiB' },
  disk: { label: 'quotas.disk', unit: 'GiB' },
  'extra-storage': { label: 'quotas.extraStorage', unit: 'GiB' },
  snapshots: { label: 'quotas.snapshots' },
  'running-cpus': { label: 'quotas.runningCpus' },
  'running-memory': { label: 'quotas.runningMemory', unit: 'MiB' },
};

export const amountText = (resource: QuotaResource, amount: number): string =>
  `${Number(amount.toFixed(2))} ${resources[resource].unit ?? ''}`.trim();

export function useQuotas() {
  useEffect(() => onTaskEnd(() => void invalidate(quotaList, poolList)), []);
  return useCall(quotaList, {}, { everyMs: 15_000, staleTime: 0 });
}

/** Shows the pool's own limits. Those of a parent pool are shared with others, and appear only once they are used up. */
export function QuotaMeters({ quota }: { quota: Quota }) {
  const t = useT();
  const shown = quotaResources.filter((name) => quota.limits[name] !== undefined || quota.left[name] === 0);
  if (shown.length === 0)
    return <p>{t(Object.keys(quota.left).length === 0 ? 'quotas.unlimited' : 'quotas.onlyShared')}</p>;
  return (
    <div className="ry-form-grid">
      {shown.map((resource) => {
        const left = quota.left[resource];
        const used = quota.used[resource] ?? 0;
        return left === undefined ? null : (
          <Meter
            key={resource}
            label={t(resources[resource].label)}
            share={left === 0 ? 1 : used / (used + left)}
            warnAt={1}
            detail={t('quotas.left', { left: amountText(resource, left), used: amountText(resource, used) })}
          />
        );
      })}
    </div>
  );
}

export function QuotaCell({ quota }: { quota: Quota | undefined }) {
  const t = useT();
  const parts = quotaResources.flatMap((resource) => {
    const limit = quota?.limits[resource];
    const used = Number((quota?.used[resource] ?? 0).toFixed(2));
    return limit === undefined
      ? []
      : `${t(resources[resource].label)} ${used} / ${amountText(resource, limit)}`;
  });
  return <span title={parts.join('\n')}>{parts.join(' · ')}</span>;
}
