/** The order in which a run backs up its guests. Those that are being migrated are not missed: they come last, and are waited for. */
import { setTimeout as sleep } from 'node:timers/promises';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner, lockOf } from '../guests/core/guest-store.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { BackupGuest } from './run.ts';

type Cluster = Pick<GuestServices, 'store' | 'settings'>;

/** Milliseconds between two looks at a migration. */
const every = 500;

/**
 * Takes the guests out of `waiting`, to which the caller may add some again. `patience`: how long the end of a migration is waited
 * for (ms).
 */
export async function* inTurns(
  cluster: Cluster,
  waiting: BackupGuest[],
  patience: number,
  task: Pick<TaskContext, 'log' | 'signal'>,
): AsyncGenerator<BackupGuest> {
  while (waiting.length > 0) {
    const ready = waiting.findIndex(({ vmid }) => !isLeaving(cluster, vmid));
    const [guest] = waiting.splice(Math.max(0, ready), 1);
    if (!guest) return;
    if (ready < 0) await untilArrived(cluster, guest.vmid, patience, task);
    yield guest;
  }
}

/** Whether a guest has gone to another node, or is about to: this one cannot back it up. */
export function isGone(cluster: Cluster, vmid: number): boolean {
  const owner = guestOwner(cluster.store, vmid);
  return owner !== undefined && (owner.node !== cluster.settings.node || isLeaving(cluster, vmid));
}

const isLeaving = (cluster: Cluster, vmid: number): boolean => lockOf(cluster, vmid) === 'migrate';

async function untilArrived(
  cluster: Cluster,
  vmid: number,
  patience: number,
  { log, signal }: Pick<TaskContext, 'log' | 'signal'>,
): Promise<void> {
  log(msg('backup.waitsForMigration')`INFO: guest ${vmid} is being migrated; its backup waits for the end`);
  const end = performance.now() + patience;
  while (isLeaving(cluster, vmid) && performance.now() < end) await sleep(every, undefined, { signal });
}
