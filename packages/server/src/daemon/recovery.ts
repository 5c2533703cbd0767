/** Cleans up after processes that were killed while the daemon was running or down. */
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DaemonServices } from '../api/daemon-services.ts';
import { sweepClaims } from '../guests/core/claims/sweep.ts';
import { sweepLeftovers, sweepStorage } from '../storage/deletion/leftovers.ts';
import { stagedFileUndo } from '../storage/sources/uploads/undos.ts';
import { retryWhile } from '../util/wait-until.ts';
import type { Core } from './composition.ts';

/** Releases the VMIDs that interrupted tasks had claimed. Call this after the task manager has opened. */
export async function releaseUnusedClaims(
  services: DaemonServices,
  { db, undos: { cluster } }: Core,
): Promise<void> {
  const { store, settings, tasks, log } = services;
  const hasUndo = (vmid: number) =>
    db.undosNamed('guest.remove-claim').some((args) => Number(args.vmid) === vmid);
  const sweep = sweepClaims(store, settings.node, tasks, hasUndo, async () => {
    await tasks.undosSettled();
    const catchUp = () => cluster.catchUp();
    await retryWhile(() => true, catchUp, { intervalMs: 2000, ref: false });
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

/** How long the node's start waits for the sweep of a storage whose disk may not respond. */
const storageSweepWaitMs = 5000;

/** Removes files that other killed processes left in the data directory and on the storages. */
export async function sweepDataFolder({ db }: Core, { paths, log, storage }: DaemonServices): Promise<void> {
  const running = db.running().map(({ starttime }) => starttime * 1000);
  const context = {
    paths,
    inUse: new Set(db.undosNamed(stagedFileUndo).map((args) => String(args.path))),
    // A sweep that outlasts the wait must not remove the files of tasks that start later.
    oldestTask: Math.min(Date.now(), ...running),
  };
  const report = (sweep: Promise<string[]>) =>
    sweep.then(
      (gone) => {
        if (gone.length > 0) log.info({ gone }, 'removed leftovers of killed processes');
      },
      (error: unknown) => log.error({ err: error }, 'leftovers of killed processes could not be removed'),
    );
  await report(sweepLeftovers(context));
  const sweeps = storage.configs().map((config) => report(sweepStorage(config, context)));
  await Promise.race([Promise.all(sweeps), sleep(storageSweepWaitMs, undefined, { ref: false })]);
}
