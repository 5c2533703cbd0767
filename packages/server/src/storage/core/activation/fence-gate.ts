/** Passes every use of a volume through a hook that carries out its due storage fence. See guests/due-fences.ts. */
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { hasSetAsideName } from '../../deletion/set-aside-records.ts';
import type { RenameOptions, StorageConfig, StorageDriver } from '../driver.ts';

/** `data` hands the content of the volume to a new user. `space` only changes which space the volume occupies. */
export type VolumeUse = 'data' | 'space';

/** A rejection cancels the operation. */
export type FenceGate = (volid: string, use: VolumeUse) => Promise<void>;

/** The storage types on which the writes of a failed node can be rejected. */
export const fencedTypes: readonly string[] = ['rbd', 'lvm'];

/** The first argument of each operation is the name of the volume. */
const operations = {
  data: ['prepare', 'mapDevice', 'snapshotRollback', 'rename', 'makeBase'],
  space: ['remove', 'resize', 'snapshotCreate', 'snapshotDelete'],
} as const;

/** Changes `driver` and returns it. */
export function withFenceGate(
  driver: StorageDriver,
  { storage, type }: StorageConfig,
  gate: FenceGate | undefined,
): StorageDriver {
  if (!gate || !fencedTypes.includes(type)) return driver;
  for (const use of ['data', 'space'] as const)
    for (const operation of operations[use]) {
      const work = driver[operation] as ((name: string, ...rest: unknown[]) => Promise<unknown>) | undefined;
      if (!work) continue;
      const gated = async (name: string, ...rest: unknown[]) => {
        // Setting a volume aside hands it to nobody.
        const isSetAside =
          operation === 'rename' && hasSetAsideName((rest[1] as RenameOptions | undefined)?.name ?? '');
        await gate(formatVolumeId(storage, name), isSetAside ? 'space' : use);
        return work.call(driver, name, ...rest);
      };
      Object.assign(driver, { [operation]: gated });
    }
  return driver;
}
