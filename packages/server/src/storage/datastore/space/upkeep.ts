/**
 * Garbage collection and the check for lost data read the indexes of all backups. In a large datastore, an operation on
 * one guest therefore only requests them, and the daemon runs them in a task of their own.
 */
import { existsSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { storageUpkeep } from '@ryokan/api/methods/backup/backup.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Resumable } from '../../../tasks/resume.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { Tasks } from '../../../tasks/tasks.ts';
import { storageStateFolder } from '../../core/driver-host.ts';
import type { StorageManager } from '../../core/manager.ts';
import { collectStorageGarbage } from '../free-space.ts';
import { checkBackupStorage } from '../integrity/report.ts';

interface UpkeepServices {
  readonly storage: StorageManager;
  readonly paths: { readonly root: string };
}

type Task = Pick<TaskContext, 'log' | 'warn' | 'signal'>;

/** With a smaller share of the storage free, the space of removed backups is freed at once. */
const minFreeShare = 0.1;

const requestFile = ({ paths }: UpkeepServices, storage: string): string =>
  join(storageStateFolder(paths), storage, 'upkeep-due');

/** Returns true for a large datastore that has enough space even after `neededBytes` have been written. */
export async function canUpkeepWait(
  { storage: storages }: UpkeepServices,
  storage: string,
  neededBytes = 0,
): Promise<boolean> {
  try {
    if (!(await (await storages.driver(storage)).datastore?.isLarge?.())) return false;
    const { total } = await storages.usage(storage);
    return (await storages.availableBytes(storage)) - neededBytes > total * minFreeShare;
  } catch {
    // The upkeep itself reports a storage that is unavailable.
    return false;
  }
}

/** Returns false if the caller must do the upkeep itself. With `isForced`, the collection scans in any case. */
export async function deferUpkeep(
  services: UpkeepServices,
  storage: string,
  task: Task,
  { isForced = false } = {},
): Promise<boolean> {
  if (!(await canUpkeepWait(services, storage))) return false;
  try {
    const { datastore } = await services.storage.driver(storage);
    if (isForced && !(await datastore?.markCollectionDue?.())) return false;
    const file = requestFile(services, storage);
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, '');
  } catch {
    return false;
  }
  task.log(
    msg`[backup.upkeepDeferred] a separate task will shortly free unused space on storage '${storage}' and check its backups`,
  );
  return true;
}

/** Call after the user has removed or pruned backups. */
export async function freeRemovedBackups(
  services: UpkeepServices,
  storage: string,
  task: Task,
): Promise<void> {
  if (!(await deferUpkeep(services, storage, task, { isForced: true })))
    await collectStorageGarbage(services.storage, storage, task, { isForced: true });
}

export async function runUpkeep(services: UpkeepServices, storage: string, task: Task): Promise<void> {
  // A request that arrives from now on may concern a backup that this run has already passed.
  await rm(requestFile(services, storage), { force: true });
  await collectStorageGarbage(services.storage, storage, task);
  await checkBackupStorage(services.storage, storage, task);
}

export function requestedUpkeep(
  services: UpkeepServices & { readonly tasks: Tasks; readonly settings: { readonly node: string } },
): Resumable {
  const { tasks, settings } = services;
  const isRunning = (storage: string) =>
    tasks
      .list({ source: 'active', limit: 10_000 })
      .rows.some(({ type, id }) => type === storageUpkeep.task?.type && id === storage);
  return {
    name: 'the upkeep of backup storages',
    // The wait lets a series of removals or backups share one run.
    waitsFirst: true,
    backoff: { firstMs: 30_000, maxMs: 600_000 },
    pending: () =>
      services.storage
        .configs()
        .filter(({ storage }) => existsSync(requestFile(services, storage)))
        .map(({ storage }) => ({ id: storage, isBusy: isRunning(storage) })),
    resume: ({ id }) => tasks.start(storageUpkeep, { node: settings.node, storage: id }, 'root@pam'),
  };
}
