/** Keeps the default job on the best storage for as long as the user has not changed the job. */
import { setTimeout as sleep } from 'node:timers/promises';
import { readMembers } from '../../cluster/members-document.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { type Section, sectionValue } from '../../config-store/documents/section-document.ts';
import { every } from '../../host/every.ts';
import type { Logger } from '../../host/log.ts';
import { backupFolder } from '../../storage/core/backup-folder.ts';
import {
  contentOf,
  isForNode,
  isOn,
  isShared,
  storageConfigPath,
} from '../../storage/core/config/storage-config.ts';
import type { StorageConfig } from '../../storage/core/driver.ts';
import { backingDisks } from '../../storage/hardware/disks/backing-disks.ts';
import { changeJob, jobs } from '../../tasks/jobs/jobs.ts';
import { defaultJob, firstStorage, hasSameOptions, isUnchangedDefaultJob } from '../core/default-job.ts';
import { jobSectionType } from '../core/job-selection.ts';
import type { BackupServices } from '../core/services.ts';
import { isSharedFileSystem } from '../core/space/shared-file-system.ts';
import { assertJobCanEncrypt } from './job-runs/encryption.ts';

type Services = BackupServices & { readonly log: Logger };

/** Catches a storage that was offline when it was added. */
const retryMs = 3600_000;
const maxWaitMs = 3000;

/** Returns a function that stops following the storages. */
export function watchDefaultJob(services: Services): () => Promise<void> {
  const rounds = every('the default backup job', retryMs, () => place(services), { immediately: true });
  const paths = [storageConfigPath, catalog.recoveryKey.path()];
  const stopWatches = paths.map((path) => services.store.watch(path, rounds.trigger));
  return () => {
    for (const stop of stopWatches) stop();
    return rounds.stop();
  };
}

/** Lets a request see the new storage of the job, without waiting for a storage that does not respond. */
export const placeDefaultJob = (services: Services): Promise<void> =>
  Promise.race([place(services), sleep(maxWaitMs, undefined, { ref: false })]);

/** Moves the job to the first separate backup storage, or back if that storage has been removed. Never rejects. */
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
    // Until the recovery key is stored, encrypted disks can only be backed up to the node's own disk.
    assertJobCanEncrypt(services, placed, job);
    const edit = (present: Section) => (hasSameOptions(present, job) ? placed : present);
    await changeJob(store, jobSectionType, job.id, edit, 'default job');
  } catch (err) {
    log.warn({ err }, 'the storage of the default backup job could not be updated');
  }
}

async function chooseStorage(services: Services, job: Section): Promise<StorageConfig | undefined> {
  const configs = services.storage
    .configs()
    .filter((config) => contentOf(config, ['backup']).includes('backup'));
  const others = configs.filter(({ storage }) => storage !== firstStorage);
  // A storage that is only disabled or offline keeps the job, whose failure the user then sees.
  const present = others.find(({ storage }) => storage === sectionValue(job, 'storage'));
  if (present) return present;
  for (const config of others)
    if (isForAllGuests(services, config) && (await isSeparate(services, config).catch(() => false)))
      return config;
  return configs.find(({ storage }) => storage === firstStorage);
}

function isForAllGuests({ store, settings }: Services, config: StorageConfig): boolean {
  // The storage of another site is read-only.
  if (isOn(config.properties.disable) || config.type === 'site') return false;
  const nodes = Object.keys(readMembers(store)?.nodes ?? { [settings.node]: true });
  return nodes.every((node) => isForNode(config, node)) && (nodes.length === 1 || isShared(config));
}

/** True unless the storage shares a disk with the node, or a file system with guests. Throws if it is offline. */
async function isSeparate(services: Services, { storage }: StorageConfig): Promise<boolean> {
  const driver = await services.storage.driver(storage);
  await driver.status();
  const folder = backupFolder(driver);
  if (folder === undefined) return true;
  if (await isSharedFileSystem(services, folder)) return false;
  const [own, ofNode] = await Promise.all([backingDisks(folder), backingDisks(services.paths.root)]);
  return !own.some((disk) => ofNode.includes(disk));
}
