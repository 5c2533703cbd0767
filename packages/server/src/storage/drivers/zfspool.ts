/**
 * Driver for the `zfspool` storage type. VM disks are zvols, and container disks are file systems with a
 * quota. Names and the `__base__` snapshot of templates match Proxmox VE.
 */
import { join } from 'node:path';
import { runTool } from '../../host/process/tools.ts';
import { retryWhile, waitUntil } from '../../util/wait-until.ts';
import { isSyncPoint } from '../copy/streams/snapshot-streams.ts';
import type { QemuBlockSource } from '../core/block-layers.ts';
import { isOn } from '../core/config/storage-config.ts';
import type { DriverHost, Leftover, StorageConfig, StorageDriver, StorageStatus } from '../core/driver.ts';
import { indexLocalHolders } from '../deletion/local-holders.ts';
import { isHeldExclusively } from '../hardware/disks/read.ts';
import { failedWith, zfs, zfsRows } from '../tools/zfs.ts';
import { createFlatDriver, unlessTaken } from './block-base.ts';
import { deviceExists, grantDeviceToGuestUser } from './device.ts';
import type { FlatBackend, FlatSnapshots, FlatStreams, FlatVolume } from './flat-backend.ts';
import {
  assertSnapshotMounted,
  mountVolume,
  mountWithParents,
  PoolImport,
  unmountVolume,
} from './zfs-mounts.ts';
import { dropSyncPoints, quotaProperty, zfsSnapshotStreams } from './zfs-streams.ts';

export const createZfsDriver = (config: StorageConfig, host?: DriverHost): StorageDriver =>
  createFlatDriver(config, new ZfsPool(config, host?.stateFolder));

const mib = 1024 * 1024;
const baseSnapshot = '__base__';

const isFileSystem = (file: string): boolean => /^(sub|base)vol-/.test(file);

/** Rounds a size up to whole MiB, which is a multiple of every block size. */
const volumeSize = (size: number): number => Math.ceil(size / mib) * mib;

/** Returns the dataset options for a container file system. Clones do not inherit them from their base. */
const fileSystemOptions = (size: number): string[] => [
  ...['-o', 'acltype=posixacl', '-o', 'xattr=sa'],
  // If the pool shows `.zfs`, backups and copies would descend into every snapshot.
  ...['-o', 'snapdir=hidden'],
  ...['-o', `refquota=${quota(size)}`],
];

/** Formats a quota. ZFS reports no quota as 0, but requires `none` to set it. */
const quota = (size: number): string => (size === 0 ? 'none' : String(size));

/**
 * How long to retry removing, renaming or unmounting a busy volume, in ms. udev probes new devices, and QEMU's devices are closed
 * shortly after it exits.
 */
const busyTimeoutMs = 5000;
const linkRemoval = { intervalMs: 20, timeoutMs: 10_000 };

async function retryWhileBusy(work: () => Promise<unknown>): Promise<void> {
  const isBusy = (error: unknown) => failedWith(error, /is busy/i);
  await retryWhile(isBusy, work, { intervalMs: 200, timeoutMs: busyTimeoutMs });
}

class ZfsPool implements FlatBackend {
  readonly capabilities: FlatBackend['capabilities'];
  readonly snapshots: FlatSnapshots;
  readonly streams: FlatStreams;
  readonly snapshotStreams = zfsSnapshotStreams(
    (file) => this.nameOf(file),
    (file, point) => this.snapshots.rollback(file, point),
  );
  private readonly pool: string;
  private readonly blockSize: string | undefined;
  private readonly sparse: boolean;
  private readonly poolImport: PoolImport;
  private mountPoint: string;

  constructor({ properties }: StorageConfig, stateFolder: string | undefined) {
    const { pool = '', blocksize, sparse, mountpoint } = properties;
    this.pool = pool;
    this.poolImport = new PoolImport(pool.replace(/\/.*/, ''), stateFolder);
    this.blockSize = blocksize;
    this.sparse = isOn(sparse);
    this.mountPoint = mountpoint ?? `/${pool}`;
    this.snapshots = new ZfsSnapshots(this);
    this.streams = zfsStreams(this);
    const formats = ['raw', 'subvol'] as const;
    this.capabilities = {
      imageFormats: formats,
      localPath: true,
      shared: false,
      snapshot: formats,
      liveSnapshot: 'storage',
      rollbackToNewestOnly: true,
      linkedClone: formats,
      snapshotClone: [],
      independentClones: [],
      resize: true,
      directIo: true,
      thin: this.sparse,
      incrementalSend: true,
    };
  }

  async activate(): Promise<void> {
    await this.poolImport.ensureImported();
    this.mountPoint = (await mountWithParents(this.pool)) ?? this.mountPoint;
  }

  async status(): Promise<StorageStatus> {
    const datasets = await this.datasets();
    const pool = datasets.find((row) => row.name === this.pool);
    const used = Number(pool?.used);
    const available = Number(pool?.available);
    const sizes = datasets.map((row) => Number(row.volsize === '-' ? row.refquota : row.volsize));
    const provisioned = sizes.reduce((sum, size) => sum + (size || 0), 0);
    return {
      total: used + available,
      used,
      available,
      active: true,
      ...(pool?.readonly === 'on' ? { readOnly: true } : {}),
      ...(this.sparse ? { provisioned } : {}),
    };
  }

  async list(): Promise<FlatVolume[]> {
    return (await this.datasets())
      .filter((row) => row.name !== this.pool)
      .map((row) => {
        const base = row.origin.endsWith(`@${baseSnapshot}`) ? this.fileOf(row.origin) : undefined;
        return {
          file: this.fileOf(row.name),
          size: Number(row.volsize === '-' ? row.refquota : row.volsize),
          used: Number(row.used),
          ctime: Number(row.creation),
          ...(base === undefined ? {} : { base }),
        };
      });
  }

  /** Lists the snapshots of killed sends, which keep the space of all data that has been overwritten since. */
  async leftovers(): Promise<Leftover[]> {
    const rows = await zfsRows('zfs', ['name', 'used', 'creation'], ['-d', '2', '-t', 'snapshot', this.pool]);
    return rows.flatMap((row) => {
      const name = row.name.slice(this.pool.length + 1);
      const vmid = /^(?:vm|base|subvol|basevol)-(\d+)-/.exec(name)?.[1];
      if (vmid === undefined || !name.endsWith(`@${sentSnapshot}`)) return [];
      const used = Number(row.used);
      return { name, kind: 'temporary', size: used, used, time: Number(row.creation), vmid: Number(vmid) };
    });
  }

  /** Lists the pool dataset and its direct children. */
  private datasets() {
    const fields = [
      'name',
      'volsize',
      'refquota',
      'used',
      'available',
      'origin',
      'creation',
      'readonly',
    ] as const;
    return zfsRows('zfs', fields, ['-d', '1', '-t', 'volume,filesystem', this.pool]);
  }

  create(file: string, size: number): Promise<boolean> {
    const options = isFileSystem(file)
      ? fileSystemOptions(size)
      : [
          ...(this.sparse ? ['-s'] : []),
          ...(this.blockSize === undefined ? [] : ['-b', this.blockSize]),
          ...['-V', String(volumeSize(size))],
        ];
    return unlessTaken(zfs('zfs', ['create', ...options, this.nameOf(file)]));
  }

  remove(file: string): Promise<void> {
    return retryWhileBusy(() => zfs('zfs', ['destroy', '-r', this.nameOf(file)]));
  }

  async resize(file: string, size: number): Promise<void> {
    const value = isFileSystem(file) ? `refquota=${quota(size)}` : `volsize=${volumeSize(size)}`;
    await zfs('zfs', ['set', value, this.nameOf(file)]);
  }

  async rename(file: string, to: string): Promise<boolean> {
    if (isFileSystem(file)) await dropSyncPoints(this.nameOf(file));
    const rename = () => zfs('zfs', ['rename', this.nameOf(file), this.nameOf(to)]);
    if (!(await unlessTaken(retryWhileBusy(rename)))) return false;
    // Until udev has moved the link, a new volume with the former name would open the renamed one.
    if (!isFileSystem(file)) await waitUntil(async () => !(await deviceExists(this.path(file))), linkRemoval);
    return true;
  }

  /** ZFS itself refuses to rename a file system that is busy. */
  async isOpen(file: string): Promise<boolean> {
    const path = this.path(file);
    if (isFileSystem(file) || !(await deviceExists(path))) return false;
    return (await isHeldExclusively(path)) || (await (await indexLocalHolders())(path)).length > 0;
  }

  async prepare(file: string): Promise<void> {
    if (isFileSystem(file)) await mountVolume(this.nameOf(file), this.path(file));
    else await grantDeviceToGuestUser(this.path(file));
  }

  path(file: string): string {
    return isFileSystem(file) ? join(this.mountPoint, file) : `/dev/zvol/${this.pool}/${file}`;
  }

  source(file: string): QemuBlockSource {
    return { driver: isFileSystem(file) ? 'file' : 'host_device', filename: this.path(file) };
  }

  nameOf(file: string): string {
    return `${this.pool}/${file}`;
  }

  /** Extracts the volume name from a dataset name such as `pool/vm-100-disk-0@__base__`. */
  private fileOf(dataset: string): string {
    return dataset.slice(this.pool.length + 1).replace(/@.*$/, '');
  }
}

class ZfsSnapshots implements FlatSnapshots {
  constructor(private readonly pool: ZfsPool) {}

  async list(file: string): Promise<string[]> {
    return (await this.all(file)).filter((name) => !name.startsWith('__'));
  }

  /** ZFS also refuses to roll back past bookmarks and hidden snapshots, such as those of Proxmox VE's replication. */
  async rollbackBlockers(file: string, snapshot: string): Promise<string[]> {
    const listArgs = ['-d', '1', '-t', 'snapshot,bookmark', '-s', 'createtxg', this.pool.nameOf(file)];
    const rows = await zfsRows('zfs', ['name', 'createtxg'], listArgs);
    const target = rows.find(({ name }) => name === this.snapshotOf(file, snapshot));
    return rows
      .filter(({ createtxg }) => Number(createtxg) > Number(target?.createtxg))
      .map(({ name }) => name)
      .filter((name) => !isSyncPoint(name.replace(/^.*@/, '')))
      .filter((name) => /#|@__/.test(name) && !name.endsWith(`@${sentSnapshot}`));
  }

  async hasBaseSnapshot(file: string): Promise<boolean> {
    return (await this.all(file)).includes(baseSnapshot);
  }

  private async all(file: string): Promise<string[]> {
    const listArgs = ['-d', '1', '-t', 'snapshot', '-s', 'createtxg', this.pool.nameOf(file)];
    return (await zfsRows('zfs', ['name'], listArgs)).map(({ name }) => name.slice(name.indexOf('@') + 1));
  }

  async create(file: string, snapshot: string): Promise<void> {
    const [row] = await zfsRows('zfs', ['refquota'], [this.pool.nameOf(file)]);
    const quotaArgs = isFileSystem(file) ? ['-o', `${quotaProperty}=${row?.refquota ?? 0}`] : [];
    await zfs('zfs', ['snapshot', ...quotaArgs, this.snapshotOf(file, snapshot)]);
  }

  async delete(file: string, snapshot: string): Promise<void> {
    await zfs('zfs', ['destroy', this.snapshotOf(file, snapshot)]);
  }

  async rollback(file: string, snapshot: string): Promise<void> {
    await dropSentSnapshot(this.pool.nameOf(file));
    if (isFileSystem(file)) await dropSyncPoints(this.pool.nameOf(file), snapshot);
    await zfs('zfs', ['rollback', this.snapshotOf(file, snapshot)]);
    if (!isFileSystem(file)) return;
    const fields = [quotaProperty] as const;
    const [row] = await zfsRows('zfs', fields, ['-t', 'snapshot', this.snapshotOf(file, snapshot)]);
    const size = Number(row?.[quotaProperty]);
    if (!Number.isNaN(size)) await this.pool.resize(file, size);
    // A file system that stays mounted can serve stale cached data after a rollback
    // (https://github.com/openzfs/zfs/issues/10931). `prepare` mounts it again.
    await retryWhileBusy(() => unmountVolume(this.pool.nameOf(file)));
  }

  async source(file: string, snapshot: string): Promise<QemuBlockSource> {
    if (isFileSystem(file)) {
      await this.pool.prepare(file);
      const folder = join(this.pool.path(file), '.zfs/snapshot', snapshot);
      await assertSnapshotMounted(this.snapshotOf(file, snapshot), folder);
      return { driver: 'file', filename: folder };
    }
    await zfs('zfs', ['set', 'snapdev=visible', this.pool.nameOf(file)]);
    const filename = `${this.pool.path(file)}@${snapshot}`;
    await grantDeviceToGuestUser(filename);
    return { driver: 'host_device', filename };
  }

  async sealBase(file: string): Promise<void> {
    if (!(await this.hasBaseSnapshot(file)))
      await unlessTaken(zfs('zfs', ['snapshot', this.snapshotOf(file, baseSnapshot)]));
  }

  async clone(base: string, snapshot = baseSnapshot, to: string): Promise<boolean> {
    const [row] = isFileSystem(base) ? await zfsRows('zfs', ['refquota'], [this.pool.nameOf(base)]) : [];
    const options = row ? fileSystemOptions(Number(row.refquota)) : [];
    const names = [this.snapshotOf(base, snapshot), this.pool.nameOf(to)];
    return unlessTaken(zfs('zfs', ['clone', ...options, ...names]));
  }

  private snapshotOf(file: string, snapshot: string): string {
    return `${this.pool.nameOf(file)}@${snapshot}`;
  }
}

/**
 * Temporary snapshot used to send the current state. It is hidden from snapshot lists because it starts with
 * `__`.
 */
const sentSnapshot = '__sent__';

/**
 * Destroys the snapshot that a killed send has left, which would block rollbacks and further sends. ZFS refuses
 * while a send is reading the snapshot.
 */
const dropSentSnapshot = (dataset: string): Promise<unknown> =>
  zfs('zfs', ['destroy', `${dataset}@${sentSnapshot}`]).catch(() => {});

const zfsStreams = (pool: ZfsPool): FlatStreams => ({
  format: 'zfs',
  async send(file, { snapshot = sentSnapshot, base, withSnapshots }, sink, signal) {
    const state = `${pool.nameOf(file)}@${snapshot}`;
    const from = base === undefined ? [] : [withSnapshots ? '-I' : '-i', `@${base}`];
    if (snapshot === sentSnapshot) {
      await dropSentSnapshot(pool.nameOf(file));
      await zfs('zfs', ['snapshot', state]);
    }
    try {
      const args = ['send', '-p', ...(withSnapshots ? ['-R'] : []), ...from, state];
      await runTool('zfs', args, { onData: sink, signal });
    } finally {
      if (snapshot === sentSnapshot) await zfs('zfs', ['destroy', state]);
    }
  },
  async receive(file, base, input, signal) {
    // Override the mount properties in the stream, because they are specific to the sending node.
    const mountArgs = isFileSystem(file) ? ['-x', 'mountpoint', '-o', 'canmount=on'] : [];
    const args = ['receive', ...(base === undefined ? mountArgs : ['-F']), pool.nameOf(file)];
    const work = runTool('zfs', args, { inputFrom: input, signal });
    // For an incremental stream, "exists" refers to a snapshot, and means that the changes were not applied.
    if (base !== undefined) await work;
    const received = await unlessTaken(work, /exists/i);
    if (received) await dropSentSnapshot(pool.nameOf(file));
    return received;
  },
});
