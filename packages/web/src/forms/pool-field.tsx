/** The pool of a new guest. */
import { poolList } from '@ryokan/api/methods/access/pools.ts';
import { useResources } from '../api/hooks.ts';
import { useCan, usePathsWith } from '../api/privileges.ts';
import { useCall } from '../api/query.ts';
import { useT } from '../i18n/index.ts';
import { useChoice } from './core/shown-state.ts';
import { SelectField } from './fields.tsx';

/** Returns the pools that the user may see or create guests in. */
export function usePools(): { poolid: string; comment?: string | undefined }[] {
  const { data: listed = [] } = useCall(poolList, {});
  // The list omits the pools for which the user lacks `Pool.Audit`.
  const unlisted = usePathsWith('VM.Allocate')
    .flatMap((path) => /^\/pool\/(.+)/.exec(path)?.[1] ?? [])
    .filter((name) => !listed.some(({ poolid }) => poolid === name));
  return [...listed, ...unlisted.map((poolid) => ({ poolid }))];
}

/** Returns the pools that accept the new guest. The first choice is no pool, if the user may create it outside one. */
export function usePoolChoices(vmid: string) {
  const t = useT();
  const can = useCan();
  const pools = usePools().map(({ poolid, comment }) => ({
    value: poolid,
    label: comment ? `${poolid} (${comment})` : poolid,
  }));
  const own = pools.filter(({ value }) => can(`/pool/${value}`, 'VM.Allocate'));
  const needsPool = vmid !== '' && own.length > 0 && !can(`/vms/${vmid}`, 'VM.Allocate');
  return needsPool ? own : [{ value: '', label: t('wizard.noPool') }, ...pools];
}

/** Returns a pool in which the user may create the guest, if they may not create it outside a pool. */
export const useDefaultPool = (vmid: string) => usePoolChoices(vmid)[0]?.value || undefined;

/**
 * Returns the form field and the API parameters. A pool gives its users access to the new guest, so one is
 * preselected only for a user who may not create the guest outside a pool.
 */
export function usePoolField(sourceVmid: number | undefined, newVmid: string) {
  const t = useT();
  const choices = usePoolChoices(newVmid);
  const sourcePool = useResources().rows.find(({ vmid }) => vmid !== undefined && vmid === sourceVmid)?.pool;
  const pools = choices.map(({ value }) => value);
  const [pool, setPool] = useChoice(pools, pools.includes('') ? '' : sourcePool);
  return {
    params: pool === '' ? {} : { pool },
    field: pools.some(Boolean) ? (
      <SelectField id="pool" label={t('word.pool')} value={pool} onChange={setPool} choices={choices} />
    ) : null,
  };
}
