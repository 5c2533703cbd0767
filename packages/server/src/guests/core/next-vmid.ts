/** Finds free VMIDs and assigns them to new guests. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import { replicationJobSections } from '../../config-store/documents/replication-config.ts';
import { type IdRange, retiredVmids } from '../../config-store/documents/used-guest-ids.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { StorageManager } from '../../storage/core/manager.ts';
import { usedVmids } from './guest-store.ts';
import { leftoverVolumes } from './leftover-volumes.ts';

const firstVmid = 100;
const lastVmid = 999_999_999;

/** Returns the lowest free VMID in the range of the `next-id` option. `retired` must be sorted. */
export function nextVmid(
  used: ReadonlySet<number>,
  range: string | undefined,
  retired: readonly IdRange[] = [],
): number {
  const bound = (name: string, fallback: number) =>
    Number(new RegExp(`(?<![\\w-])${name}=(\\d+)`).exec(range ?? '')?.[1] ?? fallback);
  const lower = bound('lower', firstVmid);
  const upper = Math.min(bound('upper', lastVmid + 1), lastVmid + 1);
  let vmid = lower;
  for (const [first, last] of [...retired, [upper, upper] as const]) {
    for (; vmid < Math.min(first, upper); vmid++) if (!used.has(vmid)) return vmid;
    vmid = Math.max(vmid, last + 1);
  }
  throw new RyokanError(
    'failed',
    msg`[guest.noFreeVmid] unable to get any free VMID in range [${lower},${upper})`,
  );
}

/** Returns the lowest free VMID that has no leftover disks or replication jobs from an earlier guest. */
export async function unusedVmid(
  { store, storage }: VmidServices,
  used: ReadonlySet<number> = usedVmids(store),
): Promise<number> {
  const taken = new Set([...used, ...replicationJobSections(store).map(({ vmid }) => vmid)]);
  for (;;) {
    const vmid = nextVmid(taken, datacenterOption(store, 'next-id'), retiredVmids(store));
    if ((await leftoverVolumes(storage, vmid)).length === 0) return vmid;
    taken.add(vmid);
  }
}

export interface VmidServices {
  readonly store: ConfigStore;
  readonly storage: Pick<StorageManager, 'configs' | 'list'>;
}

/** Chooses a VMID for requests that do not specify one. */
export class VmidAssigner {
  /**
   * VMIDs that have been chosen but not stored yet. They are tracked so that concurrent callers do not try
   * the same VMID.
   */
  readonly #tried = new Set<number>();

  constructor(private readonly services: VmidServices) {}

  /**
   * Calls `attempt` with a free VMID, and retries with another VMID if a different node claimed it first.
   * `attempt` must claim the VMID in a transaction. If the VMID is taken, `attempt` must reject with 'exists'
   * and put the VMID in the error context. The VMIDs in `avoided` are never chosen.
   */
  async assign<Result>(
    attempt: (vmid: number) => Promise<Result>,
    avoided: Iterable<number> = [],
  ): Promise<Result> {
    const taken = new Set(avoided);
    for (;;) {
      const used = new Set([...usedVmids(this.services.store), ...this.#tried, ...taken]);
      const vmid = await unusedVmid(this.services, used);
      // A concurrent caller chose this VMID while the storages were being searched.
      if (this.#tried.has(vmid)) continue;
      this.#tried.add(vmid);
      try {
        return await attempt(vmid);
      } catch (error) {
        if (!(error instanceof RyokanError) || error.code !== 'exists' || error.context.vmid !== vmid)
          throw error;
        taken.add(vmid);
      } finally {
        this.#tried.delete(vmid);
      }
    }
  }
}
