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

/** Returns a pool in which the user may create the guest, if they may not create it outside a pool. */
export function useDefaultPool(vmid: string): string | undefined {
  const can = useCan();
  const pool = usePools().find(({ poolid }) => can(`/pool/${poolid}`, 'VM.Allocate'));
  return vmid === '' || can(`/vms/${vmid}`, 'VM.Allocate') ? undefined : pool?.poolid;
}

/**
 * Returns the form field and the API parameters. A pool gives its users access to the new guest, so one is
 * preselected only for a user who may not create the guest outside a pool.
 */
export function usePoolField(sourceVmid: number | undefined, newVmid: string) {
  const t = useT();
  const can = useCan();
  const listed = usePools();
  const sourcePool = useResources().rows.find(({ vmid }) => vmid !== undefined && vmid === sourceVmid)?.pool;
  const known = [...new Set([...(sourcePool ? [sourcePool] : []), ...listed.map(({ poolid }) => poolid)])];
  const allocatable = known.find((name) => can(`/pool/${name}`, 'VM.Allocate'));
  const pools = ['', ...known];
  const [pool, setPool] = useChoice(pools, can(`/vms/${newVmid}`, 'VM.Allocate') ? '' : allocatable);
  return {
    params: pool === '' ? {} : { pool },
    field:
      pools.length > 1 ? (
        <SelectField
          id="pool"
          label={t('wizard.pool')}
          value={pool}
          onChange={setPool}
          choices={pools.map((name) => ({ value: name, label: name || t('wizard.noPool') }))}
        />
      ) : null,
  };
}
