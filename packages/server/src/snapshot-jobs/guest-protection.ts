/** Reports the snapshots and storages of many guests. It reads only the configuration, so it covers offline nodes. */

import type { ResultOf } from '@ryokan/api/method.ts';
import type { guestProtection } from '@ryokan/api/methods/guests/guest-protection.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { replicationStrategies } from '../replication/strategies.ts';
import { isShared } from '../storage/core/config/storage-config.ts';
import { isEnabled, isUpcoming, jobs, nextRun } from '../tasks/jobs/jobs.ts';
import { TimeSlices } from '../util/time-slices.ts';
import { type SnapshotGuest, selectedBy, snapshotJobSection } from './jobs.ts';
import { snapshotLimitFinder } from './limits.ts';

const bit = (value: boolean): 0 | 1 => (value ? 1 : 0);

/** Snapshots of the same second are ordered by their number of ancestors. */
function newestSnapshotsFirst({ file: { snapshots } }: SnapshotGuest) {
  const depthOf = (name: string) => {
    const seen = new Set<string>();
    for (let at: string | undefined = name; at && !seen.has(at); at = snapshots[at]?.parent) seen.add(at);
    return seen.size;
  };
  return Object.entries(snapshots)
    .filter(([, { snapstate }]) => snapstate === undefined)
    .map(([name, { snaptime, vmstate }]) => ({
      name,
      snaptime: Number(snaptime) || 0,
      vmstate: bit(Boolean(vmstate)),
    }))
    .sort((a, b) => b.snaptime - a.snaptime || depthOf(b.name) - depthOf(a.name));
}

function storagesOf({ type, file }: SnapshotGuest): string[] | undefined {
  try {
    const volumes = replicationStrategies[type].volumesIn(file.properties);
    return [...new Set(volumes.flatMap(({ volid }) => /^([\w.-]+):/.exec(volid)?.[1] ?? []))].sort();
  } catch {
    // One malformed drive must not hide the other guests.
    return undefined;
  }
}

export async function protectionOf(
  services: Pick<GuestServices, 'store' | 'storage'>,
  guests: readonly SnapshotGuest[],
  allSnapshots: boolean,
): Promise<ResultOf<typeof guestProtection>> {
  const { store, storage } = services;
  const selections = jobs(store, snapshotJobSection)
    .filter((job) => isEnabled(job) && isUpcoming(nextRun(job, Date.now())))
    .map(selectedBy);
  const shared = new Set(storage.configs().flatMap((config) => (isShared(config) ? config.storage : [])));
  const findLimits = snapshotLimitFinder(services);
  const rows = await new TimeSlices().map(guests, (guest) => {
    const { vmid, file } = guest;
    const storages = storagesOf(guest);
    if (!storages || guest.isDamaged) return [];
    return {
      vmid,
      protection: bit(file.properties.protection === '1'),
      snapshots: newestSnapshotsFirst(guest).slice(0, allSnapshots ? undefined : 1),
      scheduled: bit(selections.some((selects) => selects(guest))),
      limits: findLimits(guest),
      storages,
      'local-storages': storages.filter((name) => !shared.has(name)),
    };
  });
  return rows.flat();
}
