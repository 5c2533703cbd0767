/**
 * Driver for the `lvmthin` storage type. Images are thin volumes in one pool, named and tagged as in Proxmox
 * VE. Snapshots are volumes named `snap_<image>_<snapshot>` in the same pool.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { QemuBlockSource } from '../../core/block-layers.ts';
import type { DriverHost, Leftover, StorageConfig, StorageDriver, StorageStatus } from '../../core/driver.ts';
import { lvm } from '../../tools/lvm.ts';
import { createFlatDriver } from '../block-base.ts';
import { exists } from '../dir/dir-files.ts';
import type { FlatBackend, FlatSnapshots, FlatVolume } from '../flat-backend.ts';
import { type LogicalVolume, logicalVolumeInfo, tagOf, VolumeGroup } from './lvm.ts';
import { leftoversIn } from './lvm-leftovers.ts';
import { snapshotNameIn } from './lvm-snapshot-names.ts';

export const createLvmThinDriver = (config: StorageConfig, host: DriverHost): StorageDriver =>
  createFlatDriver(config, new ThinPool(config, host));

/**
 * Prefix of the volume that a rollback creates next to the image. If the rollback is interrupted after the
 * image was removed, this volume takes its place. If it is interrupted earlier, the volume is an unused copy
 * of a snapshot.
 */
const restoredPrefix = 'restored_';

/** An administrator's volume can have the prefix too, but not the tag. */
const isRollbackCopy = ({ lv_name: name, lv_tags: tags }: LogicalVolume): boolean =>
  name.startsWith(restoredPrefix) && tags.split(',').includes(tagOf(name));

class ThinPool extends VolumeGroup {
  override readonly capabilities: FlatBackend['capabilities'];
  override readonly snapshots: FlatSnapshots;
  private readonly pool: string;

  constructor(config: StorageConfig, host: DriverHost) {
    super(config, host);
    this.pool = config.properties.thinpool ?? '';
    this.snapshots = new ThinSnapshots(this);
    this.capabilities = {
      imageFormats: ['raw'],
      localPath: true,
      shared: false,
      snapshot: ['raw'],
      liveSnapshot: 'storage',
      rollbackToNewestOnly: false,
      linkedClone: ['raw'],
      snapshotClone: ['raw'],
      independentClones: ['raw'],
      resize: true,
      directIo: true,
      thin: true,
      incrementalSend: false,
    };
  }

  override async status(): Promise<StorageStatus> {
    const rows = await super.volumes();
    const pool = rows.find((row) => row.lv_name === this.pool);
    if (!pool?.lv_attr.startsWith('t')) {
      throw new RyokanError(
        'state',
        msg`[storage.noThinPool] the volume group '${this.group}' has no thin pool '${this.pool}'`,
      );
    }
    const total = Number(pool.lv_size);
    const used = usedBytes(pool);
    const disks = rows.filter((row) => row.pool_lv === this.pool && !row.lv_name.startsWith('snap_'));
    const provisioned = disks.reduce((sum, row) => sum + Number(row.lv_size), 0);
    const metadata = Number(pool.metadata_percent || 0) / 100;
    return { total, used, available: total - used, active: true, provisioned, metadata };
  }

  /** The eighth attribute is `z` unless the pool has the setting `--zero n`. */
  async zeroesNewBlocks(): Promise<boolean> {
    return (await super.volumes()).find((row) => row.lv_name === this.pool)?.lv_attr[7] === 'z';
  }

  /** Returns the volumes in this thin pool, including snapshots. */
  override async volumes(): Promise<LogicalVolume[]> {
    return (await super.volumes()).filter((row) => row.pool_lv === this.pool);
  }

  override async list(): Promise<FlatVolume[]> {
    const rows = await this.volumes();
    const names = new Set(rows.map((row) => row.lv_name));
    const leftover = rows.find(
      (row) => isRollbackCopy(row) && !names.has(row.lv_name.slice(restoredPrefix.length)),
    );
    if (!leftover) return rows.map((row) => ({ ...logicalVolumeInfo(row), used: usedBytes(row) }));
    await this.completeRollback(leftover.lv_name.slice(restoredPrefix.length));
    return this.list();
  }

  override async leftovers(): Promise<Leftover[]> {
    return leftoversIn(await this.volumes());
  }

  override create(file: string, size: number): Promise<boolean> {
    return this.lvcreate(file, ['--virtualsize', `${size}b`, '--thinpool', this.nameOf(this.pool)]);
  }

  override async remove(file: string): Promise<void> {
    await this.abandonRollback(file);
    const snapshots = await this.snapshots.list(file);
    // The image goes first and alone. lvremove would skip an image that is in use, and still remove its snapshots.
    await this.removeVolumes(file);
    await this.removeVolumes(...snapshots.map((name) => snapshotOf(file, name)));
  }

  override async rename(file: string, to: string): Promise<boolean> {
    await this.abandonRollback(file);
    return super.rename(file, to);
  }

  /**
   * Removes the copy that an unfinished rollback left next to the image. Otherwise the copy would take the
   * place of the image as soon as the image is removed or renamed.
   */
  async abandonRollback(file: string): Promise<void> {
    const rows = await this.volumes();
    const copy = rows.find((row) => row.lv_name === restoredPrefix + file && isRollbackCopy(row));
    if (copy && rows.some((row) => row.lv_name === file)) await this.removeVolumes(copy.lv_name);
  }

  clone(file: string, args: readonly string[]): Promise<boolean> {
    return this.lvcreate(file, args);
  }

  /**
   * Completes a rollback by renaming the restored volume. Tolerates another process completing the same
   * rollback first.
   */
  async completeRollback(file: string): Promise<void> {
    await lvm('lvrename', [this.group, restoredPrefix + file, file]).catch(async (error: unknown) => {
      if (!(await this.volumes()).some((row) => row.lv_name === file)) throw error;
    });
  }
}

/** Snapshots in a thin pool. Each is an independent volume that can outlive its origin. */
export class ThinSnapshots implements FlatSnapshots {
  constructor(private readonly pool: ThinPool) {}

  async list(file: string): Promise<string[]> {
    const rows = await this.pool.volumes();
    const images = rows.map(({ lv_name: name }) =>
      name.startsWith(restoredPrefix) ? name.slice(restoredPrefix.length) : name,
    );
    return rows
      .sort((a, b) => Number(a.thin_id) - Number(b.thin_id))
      .flatMap((row) => snapshotNameIn(row.lv_name, file, images) ?? []);
  }

  async create(file: string, snapshot: string): Promise<void> {
    if (!(await this.copy(file, snapshotOf(file, snapshot), 'r'))) throw exists(snapshotOf(file, snapshot));
  }

  async delete(file: string, snapshot: string): Promise<void> {
    await this.pool.removeVolumes(snapshotOf(file, snapshot));
  }

  async rollback(file: string, snapshot: string): Promise<void> {
    const restored = restoredPrefix + file;
    await this.pool.abandonRollback(file);
    if (!(await this.copy(snapshotOf(file, snapshot), restored, 'rw'))) throw exists(restored);
    await this.pool.removeVolumes(file);
    await this.pool.completeRollback(file);
  }

  async followRename(file: string, to: string): Promise<void> {
    for (const name of await this.list(file))
      await this.pool.renameVolume(snapshotOf(file, name), snapshotOf(to, name));
  }

  async source(file: string, snapshot: string): Promise<QemuBlockSource> {
    await this.pool.prepare(snapshotOf(file, snapshot));
    return this.pool.source(snapshotOf(file, snapshot));
  }

  clone(base: string, snapshot: string | undefined, to: string): Promise<boolean> {
    return this.copy(snapshot === undefined ? base : snapshotOf(base, snapshot), to, 'rw');
  }

  private copy(file: string, to: string, permission: 'r' | 'rw'): Promise<boolean> {
    const options = ['--snapshot', '--setactivationskip', 'n', '--permission', permission];
    return this.pool.clone(to, [...options, this.pool.nameOf(file)]);
  }
}

const snapshotOf = (file: string, snapshot: string): string => `snap_${file}_${snapshot}`;

/** Returns the bytes allocated by a thin volume or pool. */
const usedBytes = (row: LogicalVolume): number =>
  Math.round((Number(row.lv_size) * Number(row.data_percent || 0)) / 100);
