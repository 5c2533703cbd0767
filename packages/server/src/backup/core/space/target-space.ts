/**
 * Stops a backup before it fills a file system that guests or the node need, and names the storage that is full. The
 * size of a backup is not estimated, so every backup that fits succeeds.
 */
import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { isNoSpace } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import { reserveOf, spareInodes } from '../../../storage/core/free-space-reserve.ts';
import { ignoreMissing } from '../../../storage/datastore/damage.ts';
import type { WriteGuard } from '../../../storage/datastore/datastore.ts';
import { isDefaultJob } from '../default-job.ts';
import {
  guestGrowthBytes,
  isSharedFileSystem,
  makeRoomIn,
  type SpaceServices,
} from './shared-file-system.ts';

/** The fraction of an overcommitted file system that the default job leaves to the guests. */
const overcommittedReserve = 0.25;

export class TargetSpace {
  private pendingBytes = 0;
  private isShared: Promise<boolean> | undefined;
  private growthBytes: Promise<number> | undefined;

  /**
   * `name` is the storage ID, or the directory of `vzdump --dumpdir`. The default job, which the user has not asked
   * for, also leaves the space into which the disks of guests can still grow.
   */
  constructor(
    private readonly services: SpaceServices,
    readonly name: string,
    private readonly folder: string,
    private readonly job?: string,
  ) {}

  readonly guard: WriteGuard = async (bytes, write) => {
    this.pendingBytes += bytes;
    try {
      // A backup without new data is worth its few small files even inside the reserve.
      if (bytes > 0) await this.assertFits(this.pendingBytes);
      return await write();
    } catch (error) {
      throw isNoSpace(error) ? storageFull(this.name, error) : error;
    } finally {
      this.pendingBytes -= bytes;
    }
  };

  /** Returns true if writing `bytes` leaves the reserve untouched, or if the file system needs none. */
  async fits(bytes: number): Promise<boolean> {
    const usage = await statfs(this.folder).catch(ignoreMissing);
    // Some FUSE file systems report no size.
    if (!usage || usage.blocks === 0) return true;
    const { bavail, bsize } = usage;
    // QEMU is unprivileged, so the blocks that are reserved for root are of no use to it.
    if (spareInodes(usage) >= 0 && bavail * bsize - bytes >= (await this.reserveBytes(usage))) return true;
    this.isShared ??= isSharedFileSystem(this.services, this.folder);
    return !(await this.isShared);
  }

  async assertFits(bytes: number): Promise<void> {
    if (await this.fits(bytes)) return;
    const reserveBytes = await this.reserveBytes(await statfs(this.folder));
    await makeRoomIn(this.services, this.folder, bytes + reserveBytes);
    // btrfs and XFS report the space of deleted files with a delay.
    await run('sync', ['--file-system', this.folder]).catch(() => {});
    if (await this.fits(Math.min(bytes, this.pendingBytes))) return;
    const reserve = readableSize(reserveBytes);
    throw new RyokanError(
      'no-space',
      msg`[backup.storageReserve] the backup storage '${this.name}' is almost full. The backup was stopped to leave ${reserve} of space and some inodes to the guests or the node on the same file system. Remove old backups or choose another storage`,
    );
  }

  private async reserveBytes(usage: StatsFs): Promise<number> {
    if (!isDefaultJob(this.job)) return reserveOf(usage);
    // Disks that could outgrow the file system anyway would prevent every backup.
    this.growthBytes ??= guestGrowthBytes(this.services, this.folder).then((bytes) =>
      bytes <= usage.bavail * usage.bsize ? bytes : usage.blocks * usage.bsize * overcommittedReserve,
    );
    return reserveOf(usage) + (await this.growthBytes);
  }
}

export const storageFull = (name: string, cause: unknown): RyokanError =>
  new RyokanError(
    'no-space',
    msg`[backup.namedStorageFull] the backup storage '${name}' is full. Remove old backups or choose another storage`,
    { cause },
  );
