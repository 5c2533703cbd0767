/** Passes every use of a volume through a hook that carries out its due storage fence. See guests/due-fences.ts. */
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { hasSetAsideName } from '../../deletion/set-aside-records.ts';
import type { RenameOptions, StorageConfig, StorageDriver } from '../driver.ts';

/** `data` hands the content of the volume to a new user. `space` only changes which space the volume occupies. */
export type VolumeUse = 'data' | 'space';

/** A rejection cancels the operation. */
export type FenceGate = (volid: string, use: VolumeUse) => Promise<void>;

/** Runs the rename of a volume, and passes a fence that is still due on to the new ID. */
export type FenceFollower = <T>(from: string, to: string, rename: () => Promise<T>) => Promise<T>;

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
  follow: FenceFollower,
): StorageDriver {
  if (!gate || !fencedTypes.includes(type)) return driver;
  for (const use of ['data', 'space'] as const)
    for (const operation of operations[use]) {
      const work = driver[operation] as ((name: string, ...rest: unknown[]) => Promise<unknown>) | undefined;
      if (!work) continue;
      const gated = async (name: string, ...rest: unknown[]) => {
        const volid = formatVolumeId(storage, name);
        const to = (operation === 'rename' && (rest[1] as RenameOptions | undefined)?.name) || '';
        // Setting a volume aside hands it to nobody.
        const isSetAside = hasSetAsideName(to);
        await gate(volid, isSetAside ? 'space' : use);
        const call = () => work.call(driver, name, ...rest);
        return isSetAside ? follow(volid, formatVolumeId(storage, to), call) : call();
      };
      Object.assign(driver, { [operation]: gated });
    }
  return driver;
}
