/** Finds the old snapshots that neither a job nor an expiry will remove. */

import type { ReclaimableItem, SnapshotSize } from '@ryokan/api/methods/storage/reclaim.ts';
import { keepsAll } from '@ryokan/api/retention.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { PruneBackups } from '@ryokan/api/schema/storage-options.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { sectionValue } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { parseGuestPath } from '../guests/core/guest-store.ts';
import { markOf } from '../guests/core/snapshots/marks.ts';
import { snapshotDisks } from '../guests/core/snapshots/operations.ts';
import { guestDrivers } from '../guests/drivers.ts';
import {
  ownSnapshots,
  type SnapshotGuest,
  selectedBy,
  snapshotGuests,
  snapshotJobSection,
} from '../snapshot-jobs/jobs.ts';
import type { VolumeCaller } from '../storage/core/volume-access.ts';
import { isEnabled, jobs } from '../tasks/jobs/jobs.ts';

/** Like `snapshotGuests`, but parses only the configs that can have a snapshot section. */
export function guestsWithSections(store: ConfigStore): SnapshotGuest[] {
  const vmids = store
    .list('nodes/')
    .flatMap(({ path, text }) => (text.includes('[') && parseGuestPath(path)?.vmid) || []);
  return snapshotGuests(store, new Set(vmids));
}

/** `copiesOn` has, by node, the sizes of the snapshots that are copies. */
export function oldSnapshots(
  store: ConfigStore,
  caller: VolumeCaller,
  minDays: number,
  copiesOn: ReadonlyMap<string, readonly SnapshotSize[]> = new Map(),
): ReclaimableItem[] {
  const pruning = jobs(store, snapshotJobSection).filter(
    (job) =>
      isEnabled(job) &&
      !keepsAll(readPropertyString(PruneBackups, sectionValue(job, 'retention') ?? '').value ?? {}),
  );
  const reason = msg`[reclaim.oldSnapshot] The snapshot has no expiry, and no job removes it.`;
  return guestsWithSections(store).flatMap((guest) => {
    const { vmid, node, type, file } = guest;
    if (!caller.can(`/vms/${vmid}`, ['VM.Audit', 'VM.Snapshot'])) return [];
    const covered = pruning.filter((job) => selectedBy(job)(guest)).flatMap((job) => ownSnapshots(job, file));
    return Object.entries(file.snapshots).flatMap(([name, section]): ReclaimableItem[] => {
      const time = Number(section.snaptime);
      const isOld = Date.now() / 1000 - time >= minDays * 86_400;
      if (!isOld || covered.includes(name) || markOf(file, name).expire !== undefined) return [];
      const sizes = snapshotDisks(guestDrivers[type], section).map(
        ({ volid }) =>
          copiesOn.get(node)?.find((copy) => copy.volid === volid && copy.snapshot === name)?.used,
      );
      // A part of the size would understate the maximum.
      const isKnown = sizes.length > 0 && sizes.every((size) => size !== undefined);
      const size = isKnown && { used: sizes.reduce((sum, used) => sum + used, 0) };
      return [
        { kind: 'snapshot', name, node, vmid, 'guest-type': type, time, ...size, ...withTexts({ reason }) },
      ];
    });
  });
}
