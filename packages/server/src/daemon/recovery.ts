/** Cleans up after processes that were killed while the daemon was running or down. */
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DaemonServices } from '../api/daemon-services.ts';
import { sweepClaims } from '../guests/core/guest-store.ts';
import { sweepLeftovers } from '../storage/leftovers.ts';
import { stagedFileUndo } from '../storage/uploads/undos.ts';
import type { UndoCluster } from '../tasks/undo.ts';
import type { Core } from './composition.ts';

/** Releases the VMIDs that interrupted tasks had claimed. Call this after the task manager has opened. */
export async function releaseUnusedClaims(services: DaemonServices, cluster: UndoCluster): Promise<void> {
  const { store, settings, tasks, log } = services;
  const sweep = sweepClaims(store, settings.node, tasks, async () => {
    await tasks.undosSettled();
    while (
      !(await cluster.catchUp().then(
        () => true,
        () => false,
      ))
    )
      await sleep(2000, undefined, { ref: false });
  }).catch((error: unknown) => log.error({ err: error }, 'unused VMID claims could not be released'));
  // In a cluster, the sweep waits for quorum. Do not await it there, so that it cannot delay the node's
  // start.
  if (!cluster.isClustered) await sweep;
}

/** Removes partial uploads left behind by a killed gateway. Skips files that a task is still using. */
export async function sweepSpool({ db }: Core, spool: string): Promise<void> {
  const inUse = new Set(db.undosNamed(stagedFileUndo).map((args) => args.path));
  for (const name of await readdir(spool)) {
    const path = join(spool, name);
    if (name.startsWith('pveupload-') && !inUse.has(path)) await rm(path, { force: true });
  }
}

/** Removes files that other killed processes left in the data directory. */
export async function sweepDataFolder({ db }: Core, { paths, log }: DaemonServices): Promise<void> {
  const running = db.running().map(({ starttime }) => starttime * 1000);
  const removed = await sweepLeftovers({
    paths,
    inUse: new Set(db.undosNamed(stagedFileUndo).map((args) => String(args.path))),
    oldestTask: Math.min(...running),
  }).catch((error: unknown) => {
    log.error({ err: error }, 'leftovers of killed processes could not be removed');
    return [];
  });
  if (removed.length > 0) log.info({ gone: removed }, 'removed leftovers of killed processes');
}
