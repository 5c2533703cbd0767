/** Text output of `pveum quota list`. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { quotaList } from '@ryokan/api/methods/access/quotas.ts';
import type { Presenter } from './presenter.ts';
import { cell, resultText } from './render.ts';

const units: Readonly<Record<string, string>> = {
  memory: ' (MiB)',
  'running-memory': ' (MiB)',
  disk: ' (GiB)',
  'extra-storage': ' (GiB)',
};
const rounded = (amount = 0): number => Math.round(amount * 100) / 100;

/** Prints a row for each resource that the pool or one of its parents limits. */
export const quotaTable: Presenter = (data, { session: { output } }) => {
  if (!Array.isArray(data)) return undefined;
  const rows = (data as ResultOf<typeof quotaList>).flatMap((quota): object[] => {
    const { poolid, used } = quota;
    const limits = new Map(Object.entries(quota.limits));
    const end = cell(quota['effective-end'], { name: 'end', renderer: 'timestamp' }, output.human);
    const limited = Object.entries(quota.left).map(([name, left]) => ({
      poolid,
      resource: `${name}${units[name] ?? ''}`,
      used: rounded(used[name]),
      limit: limits.get(name),
      left: rounded(left),
      end,
    }));
    return limited.length > 0 ? limited : [{ poolid, end }];
  });
  return resultText(rows, { kind: 'list' }, ['poolid', 'resource', 'used', 'limit', 'left', 'end'], output);
};
