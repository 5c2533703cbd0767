/** Finds the guests that a change of their tags or their pool takes out of a backup job. */
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig, userCfg } from '../../access/access-documents.ts';
import { poolOf } from '../../access/pools.ts';
import { viewOfUserConfig } from '../../access/user-config.ts';
import { jobSectionType, selectionIn, selectionOf } from '../../backup/core/job-selection.ts';
import type { DocumentChange, PlannedConsequence } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { salvageConfigFile } from '../../guests/core/config/config-file.ts';
import { guestOwner, guestPath, guestProperties, parseGuestPath } from '../../guests/core/guest-store.ts';
import { guestName } from '../../guests/guest-name.ts';
import { isEnabled, jobs } from '../../tasks/jobs/jobs.ts';

/** `store` has the state before the request. */
export function lostBackupJobs(store: ConfigStore, changes: readonly DocumentChange[]): PlannedConsequence[] {
  const texts = new Map(changes.map(({ path, after }) => [path, after]));
  const users = readUserConfig(store);
  const usersAfter = texts.has(userCfg) ? viewOfUserConfig(texts.get(userCfg) ?? '') : users;
  const moved = [...users.pools].flatMap(([pool, { vms }]) =>
    [...vms].filter((vmid) => !usersAfter.pools.get(pool)?.vms.has(vmid)),
  );
  const edited = changes.flatMap(({ path }) => parseGuestPath(path)?.vmid ?? []);
  const selections = jobs(store, jobSectionType)
    .filter(isEnabled)
    .map((job) => ({ id: job.id, selects: selectionOf(selectionIn(job)) }));
  return [...new Set([...moved, ...edited])].flatMap((vmid) => {
    const owner = guestOwner(store, vmid);
    const text = owner && texts.get(guestPath(owner.type, owner.node, vmid));
    // A guest that is removed needs no further backups.
    if (!owner || text === null) return [];
    const { tags } = guestProperties(store, owner.type, owner.node, vmid);
    const before = { vmid, node: owner.node, pool: poolOf(users, vmid), tags };
    const tagsAfter = text === undefined ? tags : salvageConfigFile(text).file.properties.tags;
    const after = { ...before, pool: poolOf(usersAfter, vmid), tags: tagsAfter };
    return selections
      .filter(({ selects }) => selects(before) && !selects(after))
      .map(
        ({ id }): PlannedConsequence => ({
          action: 'break',
          kind: 'job',
          id,
          vmid,
          name: msg`[consequence.backupOf] backup of ${guestName(store, vmid)}`,
          detail: msg`[consequence.leavesJob] job '${id}' no longer selects this guest`,
        }),
      );
  });
}
