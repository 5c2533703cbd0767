/** Detects that a growing fleecing image is about to fill its storage, on which guests would then fail to write. */
import { stat, statfs } from 'node:fs/promises';
import type { StorageDriver, StorageStatus } from '../../../storage/core/driver.ts';

export interface SpaceCheck {
  readonly intervalMs: number;
  /** Returns true once most of the space that was left is gone, and fleecing could take the rest. */
  isLow(): Promise<boolean>;
  /** The free space that the last call of `isLow` has asked for. Absent if the margin of the trash is wider. */
  readonly wantedBytes?: number;
}

/** Free space that lasts a busy guest until fleecing has been stopped. */
const lowFileSystemBytes = 1024 ** 3;
/** A pool needs a wider margin, because each query starts a program, and ZFS and Ceph report usage seconds late. */
const lowPoolFraction = 0.05;

/** `size` is the virtual size of the image, in bytes. */
export class FileSpaceCheck implements SpaceCheck {
  readonly intervalMs = 250;
  wantedBytes = 0;

  constructor(
    private readonly path: string,
    private readonly size: number,
  ) {}

  async isLow(): Promise<boolean> {
    const { path, size } = this;
    const [image, { blocks, bavail, bsize }] = await Promise.all([stat(path), statfs(path)]);
    const used = image.blocks * 512;
    this.wantedBytes = Math.min(lowFileSystemBytes, used, size - used);
    // Some FUSE file systems report no size.
    return blocks > 0 && bavail * bsize < this.wantedBytes;
  }
}

/** Watches the whole pool, because not every driver reports how much space an image uses. */
export class PoolSpaceCheck implements SpaceCheck {
  readonly intervalMs = 2000;
  /** Total virtual size of the fleecing images in the pool. */
  imageBytes = 0;

  constructor(
    private readonly driver: Pick<StorageDriver, 'status'>,
    private readonly initial: StorageStatus,
  ) {}

  async isLow(): Promise<boolean> {
    const { total, available, metadata = 0 } = await this.driver.status();
    return (
      available < Math.min(total * lowPoolFraction, this.initial.available / 2, this.imageBytes) ||
      1 - metadata < Math.min(lowPoolFraction, (1 - (this.initial.metadata ?? 0)) / 2)
    );
  }
}
