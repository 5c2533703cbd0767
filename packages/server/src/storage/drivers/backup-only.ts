/**
 * Drivers for remote storages that hold only backups: `pbs` for a Proxmox Backup Server, `s3` for an S3
 * bucket and `site` for a storage of a paired site.
 */

import { createHash, randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { RyokanError } from '@ryokan/api/errors.ts';
import { isDeduplicated } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../host/files.ts';
import { BackupIndex } from '../backup-index/backup-index.ts';
import { isOn } from '../core/config/storage-config.ts';
import type {
  ContentType,
  DriverHost,
  StorageCapabilities,
  StorageConfig,
  StorageDriver,
  StorageStatus,
  VolumeAttributes,
  VolumeInfo,
} from '../core/driver.ts';
import { withVolumeRules } from '../core/volumes.ts';
import { queryRetries } from '../datastore/backoff.ts';
import type { Datastore } from '../datastore/datastore.ts';
import { datastoreContext } from '../datastore/integrity/suspect-chunks.ts';
import { BackupServerApi } from '../datastore/pbs/api.ts';
import { ServerDatastore } from '../datastore/pbs/server-datastore.ts';
import { BucketDatastore } from '../datastore/s3/bucket-datastore.ts';
import { S3Client } from '../datastore/s3/client.ts';
import { indexCacheFolder } from '../datastore/s3/index-cache/cleanup.ts';
import { SiteClient } from '../datastore/site/client.ts';
import { SiteDatastore } from '../datastore/site/site-datastore.ts';
import type { SnapshotInfo } from '../datastore/snapshots.ts';
import { volumeOf } from './dir/dir-datastore.ts';
import { defaultTimes, StatusCache } from './status-cache.ts';

const prefix = 'backup/';

/** Services charge for each request, and some limit their number per day. */
const bucketProbeIntervalMs = 300_000;

/** A firewall or NAT between two sites may forget an idle connection without telling either. */
const idleConnectionMs = 20_000;

/** A datastore that also supports the status and management operations needed by a storage driver. */
export interface RemoteDatastore extends Datastore {
  /**
   * Returns the space usage, or rejects if the datastore is unavailable. Services without a size limit report
   * no usage figures.
   */
  status(): Promise<{ readonly total: number; readonly used: number; readonly avail: number }>;
  /** Lists the backups, oldest first, including unreadable ones. */
  list(vmid?: number): Promise<SnapshotInfo[]>;
  /** Returns undefined if the backup does not exist. Rejects on a read error. */
  info(name: string): Promise<SnapshotInfo | undefined>;
  remove(name: string): Promise<void>;
  setNotes(name: string, notes: string): Promise<void>;
  protect(name: string, isProtected: boolean): Promise<void>;
}

export function createPbsDriver({ storage, properties }: StorageConfig, host: DriverHost): StorageDriver {
  const { server = '', port, fingerprint, username = '', datastore: store = '', namespace } = properties;
  const api = new BackupServerApi(
    { server, port: Number(port ?? 8007), fingerprint },
    { username, password: host.secret('password') ?? '' },
  );
  return createBackupOnlyDriver(
    storage,
    new ServerDatastore(api, { store, namespace, ...datastoreContext(host) }),
  );
}

export function createS3Driver({ storage, properties }: StorageConfig, host: DriverHost): StorageDriver {
  const { endpoint = '', bucket = '', region = 'us-east-1', prefix: folder = '', username = '' } = properties;
  const target = {
    endpoint,
    bucket,
    region,
    accessKey: username,
    secretKey: host.secret('password') ?? '',
    isVirtualHosted: isOn(properties['virtual-hosted']),
    fingerprint: properties.fingerprint,
    proxy: properties.proxy,
  };
  const keyPrefix = folder === '' ? '' : `${folder.replace(/^\/+|\/+$/g, '')}/`;
  // Storages with the same bucket and prefix share chunks. The endpoint is left out, because a service can have several names.
  const location = shortHash(`${bucket}/${keyPrefix}`);
  // A node that was restored or cloned from another has its name and its paths, but not its boot ID.
  const bootId = readTextIfPresent('/proc/sys/kernel/random/boot_id') ?? randomUUID();
  const store = new BucketDatastore(new S3Client(target), `${endpoint}/${bucket}/${folder}`, {
    prefix: keyPrefix,
    ...datastoreContext(host),
    queryClient: new S3Client(target, queryRetries),
    backupIndex: new BackupIndex(host.dataFolder, storage),
    indexCache: host.stateFolder === undefined ? undefined : { folder: indexCacheFolder(host.stateFolder) },
    immutableDays: Number(properties['immutable-days'] ?? 0),
    holderId: shortHash(`${bootId} ${hostname()} ${host.runFolder}`),
    exclusive: (work) =>
      host.exclusive(`bucket-${storage}`, (assertStorageHeld) =>
        host.exclusive(`s3-${location}`, (assertLocationHeld) =>
          work(() => {
            assertStorageHeld?.();
            assertLocationHeld?.();
          }),
        ),
      ),
  });
  return createBackupOnlyDriver(storage, store, bucketProbeIntervalMs);
}

export function createSiteDriver({ storage, properties }: StorageConfig, host: DriverHost): StorageDriver {
  const { site = '', datastore = '' } = properties;
  const link = () => {
    const found = host.siteLink?.(site);
    if (found?.type === 'ryokan') return found;
    throw new RyokanError(
      'state',
      msg`[site.notPaired] this site is not paired with a main site '${site}'. Pair it with 'ryokan site pair'`,
    );
  };
  const client = new SiteClient(site, link, { keepAlive: true, timeout: idleConnectionMs });
  return createBackupOnlyDriver(
    storage,
    new SiteDatastore(client, { storage: datastore, ...datastoreContext(host) }),
  );
}

const shortHash = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 16);

const createBackupOnlyDriver = (
  storage: string,
  datastore: RemoteDatastore,
  probeIntervalMs?: number,
): StorageDriver => withVolumeRules(storage, new BackupOnlyDriver(storage, datastore, probeIntervalMs));

class BackupOnlyDriver implements StorageDriver {
  readonly capabilities: StorageCapabilities = {
    content: ['backup'],
    imageFormats: [],
    flatNames: false,
    localPath: false,
    shared: true,
    snapshot: [],
    liveSnapshot: 'storage',
    rollbackToNewestOnly: false,
    linkedClone: [],
    snapshotClone: [],
    independentClones: [],
    resize: false,
    directIo: false,
    thin: false,
    incrementalSend: false,
    attributes: ['backup'],
  };

  private readonly state: StatusCache<Awaited<ReturnType<RemoteDatastore['status']>>>;

  /** With `probeIntervalMs`, an available datastore is queried only that often, and each listing counts as a query. */
  constructor(
    private readonly storage: string,
    readonly datastore: RemoteDatastore,
    private readonly probeIntervalMs: number | undefined,
  ) {
    const ttlMs = probeIntervalMs ?? defaultTimes.ttlMs;
    this.state = new StatusCache(() => datastore.status(), { ...defaultTimes, ttlMs });
  }

  async activate(): Promise<void> {
    await (this.probeIntervalMs ? this.state.confirm() : this.state.refresh());
  }

  async deactivate(): Promise<void> {}

  async status(): Promise<StorageStatus> {
    const { total, used, avail } = await this.state.get();
    return { total, used, available: avail, active: true };
  }

  async list({ content, vmid }: { content?: ContentType; vmid?: number } = {}): Promise<VolumeInfo[]> {
    if (content !== undefined && content !== 'backup') return [];
    const listing = this.datastore.list(vmid);
    return (await (this.probeIntervalMs ? this.state.observe(listing) : listing)).map(volumeOf);
  }

  async info(name: string): Promise<VolumeInfo> {
    const match = isDeduplicated(name) ? await this.datastore.info(name.slice(prefix.length)) : undefined;
    if (match) return volumeOf(match);
    throw new RyokanError('not-found', msg`[storage.volumeMissing] volume '${name}' does not exist`);
  }

  async remove(name: string): Promise<void> {
    await this.datastore.remove(name.slice(prefix.length));
  }

  async setAttributes(name: string, { notes, ...attributes }: VolumeAttributes): Promise<void> {
    const snapshot = name.slice(prefix.length);
    if (notes !== undefined) await this.datastore.setNotes(snapshot, notes);
    if (attributes.protected !== undefined) await this.datastore.protect(snapshot, attributes.protected);
  }

  async stagingFolder(): Promise<undefined> {
    return undefined;
  }

  path = this.refuse;
  blockSource = this.refuse;
  allocate = this.refuse;
  resize = this.refuse;
  rename = this.refuse;
  makeBase = this.refuse;
  linkedClone = this.refuse;
  adopt = this.refuse;
  snapshotCreate = this.refuse;
  snapshotDelete = this.refuse;
  snapshotRollback = this.refuse;
  snapshotList = this.refuse;
  snapshotSource = this.refuse;

  private refuse(): never {
    throw new RyokanError(
      'unsupported',
      msg`[storage.onlyBackupsHere] storage '${this.storage}' can hold only backups`,
    );
  }
}
