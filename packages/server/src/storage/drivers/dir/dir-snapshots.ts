/** Internal qcow2 snapshots, which keep a guest's disk in a single file. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ImageSource, RollbackOptions } from '../../core/driver.ts';
import { imageDetails, imageSnapshot } from '../../images/qemu-img.ts';

/** A resolved image on a `dir` storage. */
export interface SnapshotImage {
  /** Volume name, used in messages. */
  readonly name: string;
  readonly path: string;
}

/**
 * Snapshot strategy of a `dir` storage. The image must not be in use, and snapshot names
 * must already be validated.
 */
export interface DirSnapshots {
  list(image: SnapshotImage): Promise<string[]>;
  create(image: SnapshotImage, snapshot: string, draft?: string): Promise<void>;
  delete(image: SnapshotImage, snapshot: string): Promise<void>;
  rollback(image: SnapshotImage, snapshot: string, options?: RollbackOptions): Promise<void>;
  source(image: SnapshotImage, snapshot: string): Promise<ImageSource>;
  /** Returns the files that must be removed together with the image. */
  companions(image: SnapshotImage): Promise<string[]>;
  /** Called after an image with companions has been renamed. */
  followRename?(from: SnapshotImage, to: SnapshotImage): Promise<void>;
}

export function noSnapshot(snapshot: string): RyokanError {
  return new RyokanError('not-found', msg`[storage.snapshotMissing] snapshot '${snapshot}' does not exist`);
}

export function snapshotExists(image: SnapshotImage, snapshot: string): RyokanError {
  return new RyokanError(
    'exists',
    msg`[storage.snapshotExists] snapshot '${snapshot}' of '${image.name}' already exists`,
  );
}

export class InternalSnapshots implements DirSnapshots {
  async list(image: SnapshotImage): Promise<string[]> {
    return [...(await imageDetails(image.path, 'qcow2')).snapshots];
  }

  async create(image: SnapshotImage, snapshot: string): Promise<void> {
    if ((await this.list(image)).includes(snapshot)) throw snapshotExists(image, snapshot);
    await imageSnapshot('create', image.path, snapshot);
  }

  async delete(image: SnapshotImage, snapshot: string): Promise<void> {
    await this.assertSnapshotExists(image, snapshot);
    await imageSnapshot('delete', image.path, snapshot);
  }

  async rollback(image: SnapshotImage, snapshot: string): Promise<void> {
    await this.assertSnapshotExists(image, snapshot);
    await imageSnapshot('apply', image.path, snapshot);
  }

  async source(image: SnapshotImage, snapshot: string): Promise<ImageSource> {
    await this.assertSnapshotExists(image, snapshot);
    return { source: { driver: 'file', filename: image.path }, format: 'qcow2', snapshot };
  }

  async companions(): Promise<string[]> {
    return [];
  }

  private async assertSnapshotExists(image: SnapshotImage, snapshot: string): Promise<void> {
    if (!(await this.list(image)).includes(snapshot)) throw noSnapshot(snapshot);
  }
}
