/**
 * Finds the disks of a guest in the config of its backup. Neither a key nor a volume ID identifies a disk: the user can
 * attach it under another key, and a restore or migration numbers the volumes again, so that one gets the ID of another.
 */

import type { ConfigProperties } from '../../../guests/core/config/config-file.ts';
import { parseSize } from '../../../guests/core/config/disk-size.ts';
import type { GuestDisk } from '../../../guests/core/driver.ts';
import type { GuestType } from '../../../guests/core/guest-store.ts';
import { attachedVolumesIn } from '../../../guests/core/owned-volumes.ts';
import { backupStrategies } from '../../strategies.ts';

/** The disks in the backup, by their present keys. */
type Matches = ReadonlyMap<string, GuestDisk>;

const sizeIn = (text = '') => parseSize(/(?:^|,)size=([^,]+)/.exec(text)?.[1] ?? '0') ?? 0;

/** Matches all disks by key and by volume ID, and returns the better fit. `uncertain` has the keys that a tie affects. */
export function matchDisks(
  type: GuestType,
  present: ConfigProperties,
  saved: ConfigProperties,
): { readonly matches: Matches; readonly uncertain: readonly string[] } {
  const { driver, restorer } = backupStrategies[type];
  const included = restorer.disksWithData(saved);
  const attached = attachedVolumesIn(present, driver.config);
  const fits = (key: string, old: GuestDisk) =>
    (key === 'rootfs') === (old.key === 'rootfs') &&
    restorer.replacesVolume(key, present[key] ?? '', saved[old.key] ?? '');
  const byKey = new Map<string, GuestDisk>();
  const byVolume = new Map<string, GuestDisk>();
  for (const { key, volid } of attached) {
    const sameVolume = included.find((old) => old.volid === volid);
    const sameKey = included.find((old) => old.key === key && (old === sameVolume || fits(key, old)));
    if (sameKey) byKey.set(key, sameKey);
    if (sameVolume) byVolume.set(key, sameVolume);
    else if (sameKey && !attached.some((disk) => disk.volid === sameKey.volid)) byVolume.set(key, sameKey);
  }
  const leadOfKeys = (score: (key: string, old: GuestDisk) => number) => {
    const total = (matches: Matches) => [...matches].reduce((sum, [key, old]) => sum + score(key, old), 0);
    return total(byKey) - total(byVolume);
  };
  const growth = (key: string, old: GuestDisk) => sizeIn(present[key]) - sizeIn(saved[old.key]);
  // A disk can grow to the size that another one had, so an equal size only breaks a tie.
  const lead = leadOfKeys((key, old) => 1 + Number(fits(key, old)) + Number(growth(key, old) >= 0));
  if (lead !== 0) return { matches: lead > 0 ? byKey : byVolume, uncertain: [] };
  const keysOf = (disks: readonly GuestDisk[]) => disks.map(({ key }) => key).sort();
  const hasSameKeys = keysOf(attached).join() === keysOf(attachedVolumesIn(saved, driver.config)).join();
  return {
    matches: hasSameKeys || leadOfKeys((key, old) => Number(growth(key, old) === 0)) > 0 ? byKey : byVolume,
    uncertain: keysOf(attached).filter((key) => byKey.get(key) !== byVolume.get(key)),
  };
}
