/** Determines which retention rules prune the backups of a guest on a storage of this node. */

import { keepsAll, type Retention } from '@ryokan/api/retention.ts';
import { readUserConfig } from '../access/access-documents.ts';
import { poolOf } from '../access/pools.ts';
import { isDefaultJob } from '../backup/core/default-job.ts';
import { jobSectionType, selectionIn, selectionOf } from '../backup/core/job-selection.ts';
import { retentionOf } from '../backup/core/options.ts';
import { planRun } from '../backup/core/run-plan.ts';
import { type Section, sectionValue } from '../config-store/documents/section-document.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner, readGuest } from '../guests/core/guest-store.ts';
import { backendId, isShared } from '../storage/core/config/storage-config.ts';
import { isEnabled, jobs, nextRun } from '../tasks/jobs/jobs.ts';

export interface UpcomingPrune {
  readonly retention: Retention;
  readonly atMs: number;
}

/** Returns the next prune of each job, or that of a manual backup if there is no job. Throws for a damaged guest config. */
export function upcomingPrunes(
  { store, storage: storages, settings }: GuestServices,
  storage: string,
  vmid: number,
): UpcomingPrune[] {
  const owner = guestOwner(store, vmid);
  if (!owner) return [];
  const { tags } = readGuest(store, owner.type, owner.node, vmid).file.properties;
  const config = storages.config(storage);
  if (owner.node !== settings.node && !isShared(config)) return [];
  const guest = { vmid, node: owner.node, tags, pool: poolOf(readUserConfig(store), vmid) };
  const aliases = storages
    .configs()
    .filter((other) => backendId(other, settings.node) === backendId(config, settings.node))
    .map((other) => other.storage);
  const defaults = planRun({});
  const { fallbackRetention } = defaults.options;
  const prunesOf = (job: Section): UpcomingPrune[] => {
    const option = (key: string) => sectionValue(job, key);
    const atMs = isEnabled(job) ? nextRun(job, Date.now()) : undefined;
    if (atMs === undefined || option('test-only') === '1' || option('dumpdir')) return [];
    if (!selectionOf(selectionIn(job))(guest)) return [];
    return aliases.flatMap((name) => {
      if (name === option('copy-to')) return { atMs, retention: retentionOf(storages, name, undefined) };
      if (name !== (option('storage') ?? defaults.storage)) return [];
      const retention = retentionOf(storages, name, option('prune-backups'), fallbackRetention);
      return { atMs, retention: option('remove') === '0' ? {} : retention };
    });
  };
  const all = jobs(store, jobSectionType);
  // The default job does not keep adopted backups from the other jobs.
  const ofOthers = all.filter(({ id }) => !isDefaultJob(id)).flatMap(prunesOf);
  const ofJobs = ofOthers.length > 0 ? ofOthers : all.flatMap(prunesOf);
  const manual = aliases.map((name) => ({
    atMs: Date.now(),
    retention: retentionOf(storages, name, undefined, fallbackRetention),
  }));
  return (ofJobs.length > 0 ? ofJobs : manual).filter(({ retention }) => !keepsAll(retention));
}
