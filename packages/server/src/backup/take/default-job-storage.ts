/** Keeps the default job on the best storage for as long as the user has not changed the job. */
import { setTimeout as sleep } from 'node:timers/promises';
import { textOf } from '@ryokan/api/errors.ts';
import { storageTypeInfo } from '@ryokan/api/schema/storage-types.ts';
import { type AnyText, joinSentences, msg, type Text } from '@ryokan/api/text.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type Section, sectionValue } from '../../config-store/documents/section-document.ts';
import { every } from '../../host/every.ts';
import type { Logger } from '../../host/log.ts';
import { backupFolder } from '../../storage/core/backup-folder.ts';
import {
  acceptsBackups,
  contentOf,
  isForNode,
  isOn,
  isShared,
  mountsItself,
  storageConfigPath,
} from '../../storage/core/config/storage-config.ts';
import type { StorageConfig } from '../../storage/core/driver.ts';
import { backingDisks, isRemovableDisk } from '../../storage/hardware/disks/backing-disks.ts';
import { changeJob, jobs } from '../../tasks/jobs/jobs.ts';
import type { TaskContext } from '../../tasks/task.ts';
import {
  addStorageRemedy,
  defaultJob,
  defaultRetention,
  firstStorage,
  hasSameOptions,
  isUnchangedDefaultJob,
} from '../core/default-job.ts';
import { jobSectionType } from '../core/job-selection.ts';
import type { BackupServices } from '../core/services.ts';
import { isNodeFileSystem, isSharedFileSystem } from '../core/space/shared-file-system.ts';
import { hasForeignBackups } from './foreign-backups.ts';
import type { BackupRunRequest } from './selection.ts';

type Services = BackupServices & { readonly log: Logger };

/** Catches a storage that was offline when it was added. */
const retryMs = 3600_000;
const maxWaitMs = 3000;
const maxExplainMs = 10_000;
/** Maximum number of storages that the health finding explains. */
const maxExplained = 3;

/** Returns a function that stops following the storages. */
export function watchDefaultJob(services: Services): () => Promise<void> {
  const rounds = every('the default backup job', retryMs, () => place(services), { immediately: true });
  const stopWatch = services.store.watch(storageConfigPath, rounds.trigger);
  return () => {
    stopWatch();
    return rounds.stop();
  };
}

/** Lets a request see the new storage of the job, without waiting for a storage that does not respond. */
export const placeDefaultJob = (services: Services): Promise<void> =>
  Promise.race([place(services), sleep(maxWaitMs, undefined, { ref: false })]);

/** Moves the job to the first separate backup storage, or back if that storage is removed or disabled. Never rejects. */
async function place(services: Services): Promise<void> {
  const { store, log } = services;
  try {
    const job = jobs(store, jobSectionType).find(isUnchangedDefaultJob);
    const revision = store.get(storageConfigPath)?.revision;
    const config = job && (await chooseStorage(services, job));
    // A later change of the storages has its own call.
    if (!job || !config || revision !== store.get(storageConfigPath)?.revision) return;
    const { storage, type, properties } = config;
    // A backup server prunes with its own jobs, and usually forbids it to clients.
    const target = { storage, hasRetention: type === 'pbs' || properties['prune-backups'] !== undefined };
    const placed = defaultJob(sectionValue(job, 'schedule') ?? '', target);
    if (hasSameOptions(placed, job)) return;
    const edit = (present: Section) => (hasSameOptions(present, job) ? placed : present);
    await changeJob(store, jobSectionType, job.id, edit, 'default job');
  } catch (err) {
    log.warn({ err }, 'the storage of the default backup job could not be updated');
  }
}

async function chooseStorage(services: Services, job: Section): Promise<StorageConfig | undefined> {
  const configs = services.storage.configs().filter(acceptsBackups);
  const others = configs.filter(({ storage }) => storage !== firstStorage);
  // An offline storage keeps the job, because other nodes may reach it. See `withAvailableStorage`.
  const present = configs.find(
    ({ storage, properties }) => storage === sectionValue(job, 'storage') && !isOn(properties.disable),
  );
  if (present && (present.storage !== firstStorage || readerOf(services, firstStorage))) return present;
  for (const config of others) if (!(await obstacleOf(services, config))) return config;
  return configs.find(({ storage }) => storage === firstStorage);
}

/** Redirects a run of the unchanged default job to the first storage, with a warning, if its own storage is offline. */
export async function withAvailableStorage(
  services: BackupServices,
  request: BackupRunRequest,
  task: TaskContext,
): Promise<BackupRunRequest> {
  const { storage, 'job-id': id } = request;
  if (id === undefined || storage === undefined || storage === firstStorage) return request;
  const job = jobs(services.store, jobSectionType).find(isUnchangedDefaultJob);
  if (job?.id !== id || sectionValue(job, 'storage') !== storage) return request;
  const first = services.storage.configs().find((config) => config.storage === firstStorage);
  if (!first || !acceptsBackups(first) || isOn(first.properties.disable)) return request;
  try {
    await (await services.storage.driver(storage)).status();
    return request;
  } catch (error) {
    task.warn(
      msg`[backup.defaultJobFallback] this run writes to storage '${firstStorage}', because '${storage}' is not available: ${textOf(error)}`,
    );
    const retention = first.properties['prune-backups'] ?? defaultRetention;
    return { ...request, storage: firstStorage, offlineStorage: storage, 'prune-backups': retention };
  }
}

/** Returns a second site that reads the storage. Its standbys would stop following if the job moved away. */
const readerOf = ({ store }: BackupServices, storage: string): string | undefined =>
  catalog.sitePartner
    .list(store)
    .flatMap(({ path }) => catalog.sitePartner.match(path)?.word ?? [])
    .find((site) => catalog.sitePartner.read(store, site)?.storages.includes(storage));

interface Obstacle {
  readonly text: Text;
  /** No setting of this storage removes the obstacle, so the user needs another storage. */
  readonly isFinal?: boolean;
}

/** Returns why the default job does not move to the storage, or undefined if it can. */
async function obstacleOf(services: BackupServices, config: StorageConfig): Promise<Obstacle | undefined> {
  const { storage, type } = config;
  const info = storageTypeInfo(type);
  // The storage of another site is read-only.
  if (type === 'site' || !info?.content.includes('backup'))
    return {
      text: msg`[health.defaultJobType] Storage '${storage}' cannot receive backups, because its type is '${type}'.`,
      isFinal: true,
    };
  if (isOn(config.properties.disable))
    return {
      text: msg`[health.defaultJobDisabled] Storage '${storage}' is disabled. Enable it with 'pvesm set ${storage} --disable 0'.`,
    };
  const nodes = Object.keys(readMembers(services.store)?.nodes ?? { [services.settings.node]: true });
  if (!nodes.every((node) => isForNode(config, node)) || (nodes.length > 1 && !isShared(config)))
    return {
      text: msg`[health.defaultJobNotShared] Storage '${storage}' is not shared by all nodes. Make it available to all of them, or add a job for each node that has it.`,
    };
  const obstacle = await onlineObstacleOf(services, config).catch((error: unknown) => ({
    text: msg`[health.defaultJobOffline] Storage '${storage}' is not available: ${textOf(error)}`,
  }));
  if (obstacle || acceptsBackups(config)) return obstacle;
  const content = [...contentOf(config, info.defaultContent), 'backup'].join(',');
  return {
    text: msg`[health.defaultJobContent] Storage '${storage}' does not accept backups. Allow them with 'pvesm set ${storage} --content ${content}', and the job moves there.`,
  };
}

/** Checks the disks of the storage and the backups that it has. Throws if it is offline. */
async function onlineObstacleOf(
  services: BackupServices,
  config: StorageConfig,
): Promise<Obstacle | undefined> {
  const { storage } = config;
  const obstacle = await diskObstacleOf(services, config);
  if (obstacle || !acceptsBackups(config) || !(await hasForeignBackups(services, storage))) return obstacle;
  return {
    text: msg`[health.defaultJobForeign] Storage '${storage}' seems to hold the backups of another host or program. Add another storage, or select this one in the job.`,
  };
}

/** Checks that the storage is on fixed disks that the node does not use, and shares no file system with guests. */
async function diskObstacleOf(
  services: BackupServices,
  config: StorageConfig,
): Promise<Obstacle | undefined> {
  const { storage } = config;
  const driver = await services.storage.driver(storage);
  await driver.status();
  // A storage that does not accept backups yet has no backup folder.
  const folder = backupFolder(driver) ?? (mountsItself(config) ? undefined : config.properties.path);
  if (folder === undefined) return undefined;
  const [own, ofNode] = await Promise.all([backingDisks(folder), backingDisks(services.paths.root)]);
  if (own.some((disk) => ofNode.includes(disk)) || (await isNodeFileSystem(services, folder)))
    return {
      text: msg`[health.defaultJobSameDisk] Storage '${storage}' is on the system disk too.`,
      isFinal: true,
    };
  if ((await Promise.all(own.map((disk) => isRemovableDisk(disk)))).includes(true))
    return {
      text: msg`[health.defaultJobRemovable] Storage '${storage}' is on a USB or removable disk. If the disk stays connected, select this storage in the job.`,
    };
  if (!(await isSharedFileSystem(services, folder))) return undefined;
  return {
    text: msg`[health.defaultJobHasGuests] Storage '${storage}' shares its file system with the disks of guests. Add a storage only for backups, or select this one in the job.`,
  };
}

/** Returns why the default job has not moved to the other storages and what to do, or undefined if there are none. */
export async function defaultJobRemedy(services: BackupServices): Promise<AnyText | undefined> {
  if (!jobs(services.store, jobSectionType).some(isUnchangedDefaultJob))
    return msg`[health.defaultJobChanged] The job has been changed, so it does not move by itself. Select a backup storage on another disk or machine in the job.`;
  const site = readerOf(services, firstStorage);
  if (site !== undefined)
    return msg`[health.defaultJobRead] The job stays, because site '${site}' reads its backups there. Share a backup storage on another disk with that site, select it in the job, and make it the source of the standby job at that site.`;
  const explain = async (config: StorageConfig): Promise<Obstacle> => {
    const { storage } = config;
    const slow = { text: msg`[health.defaultJobSlow] Storage '${storage}' has not responded yet.` };
    const timeout = sleep(maxExplainMs, slow, { ref: false });
    return (
      (await Promise.race([obstacleOf(services, config), timeout])) ?? {
        text: msg`[health.defaultJobPending] The job moves to storage '${storage}' within an hour. To move it now, select that storage in the job.`,
      }
    );
  };
  const others = services.storage.configs().filter(({ storage }) => storage !== firstStorage);
  if (others.length === 0) return undefined;
  const obstacles = await Promise.all(others.map(explain));
  const removable = obstacles.filter(({ isFinal }) => !isFinal);
  const textsOf = (list: readonly Obstacle[]) => list.slice(0, maxExplained).map(({ text }) => text);
  return joinSentences(removable.length > 0 ? textsOf(removable) : [...textsOf(obstacles), addStorageRemedy]);
}
