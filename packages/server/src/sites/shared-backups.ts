/** Serves the deduplicated backups of the main site to a second site, as they are stored. Nothing here writes. */

import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import { filePartBytes, maxBackupKeys, type partnerBackups } from '@ryokan/api/methods/sites/partner.ts';
import { isDeduplicated } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { readStorageConfig } from '../storage/core/config/relative-paths.ts';
import { isOn } from '../storage/core/config/storage-config.ts';
import type { StorageConfig } from '../storage/core/driver.ts';
import { retainedKeyPath } from '../storage/core/driver-host.ts';
import type { StoredBackup } from '../storage/datastore/datastore.ts';
import { manifestFile } from '../storage/datastore/manifest.ts';
import { automaticBackupKey } from '../storage/images/disk-keys.ts';
import { ConcurrencyLimit } from '../util/concurrency-limit.ts';
import { requirePartner } from './documents.ts';

type Services = Pick<GuestServices, 'store' | 'paths' | 'storage'>;

/** An open backup is closed after this time without a request. It may be a session with a backup server. */
const idleMs = 20_000;
/** Bounds the daemon's memory, and leaves I/O threads for other work if a file system hangs. */
const [maxConcurrentReads, maxWaitingReads] = [3, 256];

export const storageConfigOf = (
  services: Omit<Services, 'storage'>,
  storage: string,
): StorageConfig | undefined =>
  readStorageConfig(services.store, services.paths).storages.find((config) => config.storage === storage);

export const isShareable = ({ type, properties }: StorageConfig): boolean =>
  ['pbs', 's3'].includes(type) || isOn(properties.deduplicate);

/** Throws a `ParameterError` unless new backups on each storage are deduplicated. */
export function assertShareable(services: Services, storages: readonly string[]): void {
  for (const storage of storages) {
    const config = storageConfigOf(services, storage);
    if (config && isShareable(config)) continue;
    throw new ParameterError({
      storage: config
        ? msg`[site.notDeduplicated] a second site reads only deduplicated backups. Turn on 'deduplicate' for storage '${storage}', or choose another`
        : msg`[storage.missing] storage '${storage}' does not exist`,
    });
  }
}

/** Throws 'forbidden' unless the site may read the storage. */
export function authorizeSharedStorage(
  { store }: Pick<Services, 'store'>,
  site: string,
  storage: string,
): void {
  if (requirePartner(store, site).storages.includes(storage)) return;
  throw new RyokanError(
    'forbidden',
    msg`[site.storageNotShared] storage '${storage}' is not shared with site '${site}'`,
  );
}

export async function listSharedBackups(
  services: Services,
  storage: string,
  vmid?: number,
): Promise<ResultOf<typeof partnerBackups>> {
  const volumes = await services.storage.list(storage, { content: 'backup', ...(vmid ? { vmid } : {}) });
  return volumes
    .filter(({ name }) => isDeduplicated(name))
    .map(({ name, size, notes, verified, encrypted, immutableUntil, ...volume }) => ({
      backup: name.slice('backup/'.length),
      size,
      protected: volume.protected ? 1 : 0,
      unreadable: volume.unreadable === undefined ? 0 : 1,
      ...(notes === undefined ? {} : { notes: notes.slice(0, 1024) }),
      ...(verified === undefined ? {} : { verified }),
      ...(encrypted === undefined ? {} : { encrypted }),
      ...(immutableUntil === undefined ? {} : { 'immutable-until': immutableUntil }),
    }));
}

/** Returns the fingerprint of the key for new backups on a storage, or else of the automatic key, once a backup uses it. */
export function currentKeyOf(services: Omit<Services, 'storage'>, storage: string): string | undefined {
  const own = storageConfigOf(services, storage)?.properties['encryption-key'];
  if (own !== undefined) return own;
  const automatic = automaticBackupKey(services.store, storage)?.fingerprint;
  return automatic !== undefined && services.store.get(retainedKeyPath(automatic)) ? automatic : undefined;
}

/** Returns the key files of the storages, and the earlier keys that their backups on this node still need. */
export async function sharedKeys(services: Services, storages: readonly string[]): Promise<string[]> {
  const { store } = services;
  const paths = new Set(storages.map((storage) => catalog.storageEncryptionKey.path(storage)));
  for (const key of storages.flatMap((storage) => currentKeyOf(services, storage) ?? []))
    paths.add(retainedKeyPath(key));
  // The storage may exist only on other nodes. New backups need only its current key.
  for (const storage of storages)
    for (const { encrypted } of await listSharedBackups(services, storage).catch(() => []))
      if (encrypted !== undefined) paths.add(retainedKeyPath(encrypted));
  return [...new Set([...paths].flatMap((path) => store.get(path)?.text ?? []))].slice(0, maxBackupKeys);
}

interface BackupPlace {
  readonly storage: string;
  readonly backup: string;
}

interface OpenBackup {
  readonly opened: Promise<StoredBackup>;
  readers: number;
  timer?: NodeJS.Timeout;
}

/** Keeps a backup open while a site reads it, so that a chunk costs one read. */
export class SharedBackupReader {
  private readonly backups = new Map<string, OpenBackup>();
  private readonly limit = new ConcurrencyLimit(maxConcurrentReads, maxWaitingReads);

  constructor(private readonly services: Services) {}

  filePart(place: BackupPlace, filename: string, offset: number): Promise<Buffer> {
    return this.read(place, async (backup) => {
      const isListed = filename === manifestFile || backup.files.some((entry) => entry.filename === filename);
      const file = isListed ? await backup.storedFile?.(filename) : undefined;
      return file?.subarray(offset, offset + filePartBytes);
    });
  }

  chunk(place: BackupPlace, digest: string): Promise<Buffer> {
    return this.read(place, async (backup) => backup.storedChunk?.(digest));
  }

  private read(
    place: BackupPlace,
    work: (backup: StoredBackup) => Promise<Buffer | undefined>,
  ): Promise<Buffer> {
    return this.limit.run(async () => {
      const volid = `${place.storage}:backup/${place.backup}`;
      const entry = this.backups.get(volid) ?? { opened: this.open(place), readers: 0 };
      this.backups.set(volid, entry);
      entry.readers++;
      clearTimeout(entry.timer);
      let isOpen = false;
      try {
        const backup = await entry.opened;
        isOpen = true;
        return (await work(backup)) ?? (await Promise.reject(missing(volid)));
      } finally {
        const close = () => {
          this.backups.delete(volid);
          if (isOpen) void entry.opened.then((backup) => backup.close());
        };
        if (--entry.readers === 0 && isOpen) entry.timer = setTimeout(close, idleMs).unref();
        else if (entry.readers === 0) close();
      }
    });
  }

  private async open({ storage, backup }: BackupPlace): Promise<StoredBackup> {
    const { datastore } = await this.services.storage.driver(storage);
    if (!datastore) throw missing(`${storage}:backup/${backup}`);
    return datastore.open(backup);
  }
}

const missing = (volid: string): RyokanError =>
  new RyokanError(
    'not-found',
    msg`[site.fileMissing] the backup '${volid}' or one of its files does not exist. It may have been pruned`,
  );
