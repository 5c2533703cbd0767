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
import { guestOwner, intactProperties } from '../guests/core/guest-store.ts';
import { backendId, isShared } from '../storage/core/config/storage-config.ts';
import { isEnabled, jobs, nextRun } from '../tasks/jobs/jobs.ts';

export interface UpcomingPrune {
  readonly retention: Retention;
  readonly atMs: number;
}

/**
 * Returns a function for the guests of one request. It returns the next prune of each job, or that of a manual backup if
 * there is no job, and throws for a damaged guest config.
 */
export function upcomingPrunesOn(
  services: GuestServices,
  storage: string,
): (vmid: number) => UpcomingPrune[] {
  const { store, storage: storages, settings } = services;
  const users = readUserConfig(store);
  const isOnAllNodes = isShared(storages.config(storage));
  let rules: ReturnType<typeof pruneRules> | undefined;
  return (vmid) => {
    const owner = guestOwner(store, vmid);
    if (!owner) return [];
    const { tags } = intactProperties(store, owner.type, owner.node, vmid);
    if (owner.node !== settings.node && !isOnAllNodes) return [];
    const guest = { vmid, node: owner.node, tags, pool: poolOf(users, vmid) };
    rules ??= pruneRules(services, storage);
    const selecting = rules.ofJobs.filter(({ selects }) => selects(guest));
    // The default job does not keep adopted backups from the other jobs.
    const ofOthers = selecting.filter(({ id }) => !isDefaultJob(id)).flatMap(({ prunes }) => prunes());
    const ofJobs = ofOthers.length > 0 ? ofOthers : selecting.flatMap(({ prunes }) => prunes());
    return (ofJobs.length > 0 ? ofJobs : rules.manual).filter(({ retention }) => !keepsAll(retention));
  };
}

function pruneRules({ store, storage: storages, settings }: GuestServices, storage: string) {
  const config = storages.config(storage);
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
    return aliases.flatMap((name) => {
      if (name === option('copy-to')) return { atMs, retention: retentionOf(storages, name, undefined) };
      if (name !== (option('storage') ?? defaults.storage)) return [];
      const retention = retentionOf(storages, name, option('prune-backups'), fallbackRetention);
      return { atMs, retention: option('remove') === '0' ? {} : retention };
    });
  };
  const ofJobs = jobs(store, jobSectionType).map((job) => {
    // An invalid retention throws, which must affect only the guests of that job.
    let prunes: UpcomingPrune[] | undefined;
    return { id: job.id, selects: selectionOf(selectionIn(job)), prunes: () => (prunes ??= prunesOf(job)) };
  });
  const manual = aliases.map((name) => ({
    atMs: Date.now(),
    retention: retentionOf(storages, name, undefined, fallbackRetention),
  }));
  return { ofJobs, manual };
}
