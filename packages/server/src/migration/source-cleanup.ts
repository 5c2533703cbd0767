/** Guests that leave this node: what they leave here, and how an interrupted departure is settled. */
import { rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { changeFile, guestOwner, type StoredGuest, unlocked } from '../guests/core/guest-store.ts';
import { guestEnded } from '../guests/core/on-exit.ts';
import { removeIfThere } from '../guests/core/owned-volumes.ts';
import { abandon } from '../guests/qemu/copy/block-jobs.ts';
import { qemuKind } from '../guests/qemu/kind.ts';
import { endProcess, withQmp } from '../guests/qemu/lifecycle/power.ts';
import { guestProcess, signalProcess, waitForExit } from '../guests/qemu/lifecycle/process.ts';
import type { QmpClient } from '../guests/qemu/qmp/client.ts';
import { endMigration, settledStatus, statusOf } from '../guests/qemu/qmp/migration-job.ts';
import { qemuRunPaths } from '../guests/qemu/run-paths.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { UndoArgs } from '../tasks/undo.ts';
import { forgetKey, removeCredentials } from './qemu/channel.ts';

/** Removes the volumes of a guest that another node has whole. */
export async function removeLeft(
  services: GuestServices,
  volids: readonly string[],
  task: Pick<TaskContext, 'log' | 'warn'>,
): Promise<void> {
  for (const volid of volids) {
    try {
      await removeIfThere(services, volid);
      task.log(msg('migration.removed')`removed '${volid}'`);
    } catch (error) {
      task.warn(
        msg('migration.notRemoved')`'${volid}' is no longer used, but could not be removed: ${textOf(error)}`,
      );
    }
  }
}

/** The news that a guest is another node's comes by another way than the end of that node's task. */
export async function untilGone({ store }: GuestServices, { path, revision }: StoredGuest): Promise<void> {
  for (let waited = 0; store.get(path)?.revision === revision && waited < 20_000; waited += 20)
    await sleep(20);
}

/** How long the memory of a large guest may take to be given back (ms). */
const killPatience = 10_000;

type Log = Parameters<typeof endProcess>[3];

/** Job and node of a disk that is being sent. */
export const departureName = (key: string): string => `departure-${key}`;

/** Ends the QEMU of a guest that runs on another node by now. Its hook scripts are not told: the guest has not ended. */
export async function endDeparted(services: GuestServices, vmid: number, log: Log): Promise<void> {
  await rm(qemuRunPaths(services.paths, vmid).hook, { force: true });
  const process = guestProcess(services.paths, vmid);
  if (!process) return;
  // It has closed the disks: there is nothing that it could still write.
  signalProcess(process, 'SIGKILL');
  if (await waitForExit(process, killPatience)) await guestEnded(services, qemuKind, vmid, log);
  else await endProcess(services, vmid, process, log);
}

/**
 * A migration was interrupted. The configuration decides whose guest it is: taking the lock off, by a transaction, keeps the
 * other node from taking it over; when that has happened already, what still runs here ends. Safe to repeat.
 */
export async function settleDeparture(services: GuestServices, args: UndoArgs): Promise<void> {
  const vmid = Number(args.vmid);
  const { store, settings, log } = services;
  const isOurs = () => guestOwner(store, vmid)?.node === settings.node;
  const running = guestProcess(services.paths, vmid) !== undefined;
  // As long as the memory has not been sent whole, the guest cannot run anywhere else: it goes on first.
  const early = running && isOurs() && (await withQmp(services, vmid, isUnfinished));
  if (early) await withQmp(services, vmid, (qmp) => resume(qmp, args.paused !== 1));
  if (isOurs()) {
    await changeFile(services, vmid, 'undo', (file) =>
      file.properties.lock === 'migrate' ? unlocked(file) : file,
    );
    if (running && !early) await withQmp(services, vmid, (qmp) => resume(qmp, args.paused !== 1));
  } else if (running) {
    await endDeparted(services, vmid, {
      log: (line) => log.info({ vmid, line }, 'guest has moved'),
      warn: (line) => log.warn({ vmid, reason: line }, 'guest has moved'),
    });
  }
  forgetKey(services.paths, vmid);
}

const isUnfinished = async (qmp: QmpClient): Promise<boolean> =>
  !['completed', 'device', 'failed'].includes((await statusOf(qmp)) ?? 'none');

async function resume(qmp: QmpClient, isStillValid: boolean): Promise<void> {
  await endMigration(qmp);
  const jobs = await qmp.execute<{ id: string }[]>('query-jobs');
  for (const { id } of jobs)
    if (id.startsWith(departureName(''))) await abandon(qmp, { job: id, nodes: [id] });
  await removeCredentials(qmp);
  const { running } = await settledStatus(qmp);
  if (isStillValid && !running) await qmp.execute('cont');
}
