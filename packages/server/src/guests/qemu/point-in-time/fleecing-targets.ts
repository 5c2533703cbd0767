/** Provides the places to which QEMU copies the blocks that a guest overwrites: an image, or else a buffer in memory. */

import { stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { errorCode } from '../../../host/files.ts';
import { volumeSizeFor } from '../../../storage/images/luks.ts';
import { NbdServer } from '../../../storage/images/nbd/server.ts';
import { isEncrypted } from '../../../storage/images/volume-ids.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { GuestDisk } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { keylessSource } from '../confinement/keyless-source.ts';
import type { JsonObject } from '../qmp/client.ts';
import { OverwriteBuffer } from './overwrite-buffer.ts';
import { FileSpaceCheck, PoolSpaceCheck, type SpaceCheck } from './space-checks.ts';

/** Initial size of a file-based fleecing image. The file grows as data is written to it. */
const initialImageBytes = 1024 ** 2;
const imageTimeoutSeconds = 45;
/** The guest keeps filling the storage while the trash gives up its space. */
const evictionTimeoutMs = 1000;
/** Memory for the buffers of all disks of a VM. */
const bufferBytes = 128 * 1024 ** 2;
/** Well below the 30 seconds after which Linux guests give up on a disk request. */
const bufferWaitSeconds = 10;

export interface FleecingPlaces {
  /** Storage for the temporary images. */
  readonly scratch: string;
  /** Uses `scratch` only for a disk whose own storage has no space for the image. For tasks without `--fleecing`. */
  readonly prefersOwnStorage?: boolean | undefined;
  /**
   * Yields the storages to try for a disk's fleecing image, instead of `scratch`. If none takes the image, the disk is
   * not fleeced, and the reader must follow its `ChunkOrder`.
   */
  readonly fleecingStorages?: ((disk: GuestDisk) => AsyncIterable<string>) | undefined;
}

export interface FleecingTarget {
  /** Options for `blockdev-add`. */
  readonly source: JsonObject;
  /** The image, whose key QEMU needs if it is encrypted. */
  readonly volid?: string;
  /** Maximum time that a guest write waits for the old data to be copied. After that, the backup fails. */
  readonly timeoutSeconds: number;
}

export class FleecingTargets {
  /** The buffers of the disks without an image, by disk key. */
  readonly buffers = new Map<string, OverwriteBuffer>();
  hasStalled = false;
  private readonly images: string[] = [];
  private readonly fileChecks: [storage: string, check: SpaceCheck][] = [];
  private readonly poolChecks = new Map<string, PoolSpaceCheck>();
  private readonly lowStorages = new Set<string>();
  private isOnOwnStorage = false;
  private server: NbdServer | undefined;

  constructor(
    private readonly services: GuestServices,
    private readonly vmid: number,
    private readonly diskCount: number,
    private readonly task: TaskContext,
  ) {}

  async add(
    disk: GuestDisk,
    { scratch, prefersOwnStorage, fleecingStorages }: FleecingPlaces,
  ): Promise<FleecingTarget> {
    if (prefersOwnStorage) return this.addOwnImage(disk, scratch);
    if (!fleecingStorages) return this.addImage(disk, scratch);
    const { task } = this;
    for await (const storage of fleecingStorages(disk)) {
      try {
        const target = await this.addImage(disk, storage);
        task.log(msg`[backup.fleecingOn] ${disk.key}: the fleecing image is on storage '${storage}'`);
        return target;
      } catch (error) {
        task.signal.throwIfAborted();
        task.log(
          msg`[backup.fleecingRefused] ${disk.key}: storage '${storage}' cannot hold the fleecing image: ${textOf(error)}`,
        );
      }
    }
    task.log(
      msg`[backup.withoutFleecing] ${disk.key}: backing up without fleecing. A slow backup storage can slow down the guest's writes, and a stalled one fails the backup`,
    );
    return this.addBuffer(disk);
  }

  /** Explains why QEMU has invalidated the point-in-time view. */
  get failure(): Text {
    if (this.hasStalled || this.images.length === 0)
      return msg`[backup.targetTooSlow] the backup was given up so that the guest can keep writing, because the backup storage did not keep up. Check that storage, or use a fleecing image: --fleecing 1,storage=NAME`;
    const all = new Set(this.images.map((volid) => parseVolumeId(volid).storage));
    const storages = [...(this.lowStorages.size > 0 ? this.lowStorages : all)].join("', '");
    if (this.isOnOwnStorage)
      return msg`[replication.sourceFull] storage '${storages}' on node '${this.services.settings.node}' could not hold what the guest overwrote during the run. Free up space there`;
    return msg`[backup.momentLost] the temporary image on storage '${storages}' could not hold what the guest overwrites. Choose another storage for it: --fleecing storage=NAME`;
  }

  get spaceChecks(): SpaceCheck[] {
    const checks: [string, SpaceCheck][] = [...this.fileChecks, ...this.poolChecks];
    return checks.map(([storage, check]) => ({
      intervalMs: check.intervalMs,
      isLow: async () => {
        if (!(await check.isLow())) return false;
        const eviction = this.services.storage.makeRoom(storage, check.wantedBytes).catch(() => {});
        await Promise.race([eviction, sleep(evictionTimeoutMs, undefined, { ref: false })]);
        const isLow = await check.isLow();
        if (isLow) this.lowStorages.add(storage);
        return isLow;
      },
    }));
  }

  /** Lets all waiting guest writes continue. The disks cannot be read afterward. */
  closeBuffers(): void {
    for (const buffer of this.buffers.values()) buffer.close();
  }

  closeServer(): void {
    this.server?.close();
  }

  /** QEMU must have closed the images. */
  async removeImages(): Promise<void> {
    for (const volid of this.images.splice(0))
      await this.services.storage
        .remove(volid, 'created-by-task')
        .catch((error) => this.task.warn(textOf(error)));
  }

  private addOwnImage(disk: GuestDisk, fallback: string): Promise<FleecingTarget> {
    this.isOnOwnStorage = true;
    const own = parseVolumeId(disk.volid).storage;
    return this.addImage(disk, own).catch((error: unknown) => {
      if (own === fallback || !(error instanceof RyokanError) || error.code !== 'no-space') throw error;
      return this.addImage(disk, fallback);
    });
  }

  private async addImage({ volid }: GuestDisk, storageId: string): Promise<FleecingTarget> {
    const { storage } = this.services;
    const { size } = await storage.info(volid);
    const driver = await storage.driver(storageId);
    const { capabilities } = driver;
    const grows = capabilities.thin && capabilities.localPath;
    // The image holds the disk's data as the guest sees it.
    const format = isEncrypted(volid) ? 'luks' : 'raw';
    const allocated = await this.allocate(
      storageId,
      format,
      grows ? Math.min(size, initialImageBytes) : size,
    );
    const path = grows ? await storage.path(allocated) : undefined;
    if (path !== undefined && (await stat(path)).isFile()) {
      try {
        await truncate(path, volumeSizeFor(format, size));
      } catch (error) {
        const canUseQcow2 = format === 'raw' && capabilities.imageFormats.includes('qcow2');
        if (errorCode(error) !== 'EFBIG' || !canUseQcow2) throw error;
        return this.addQcow2Image(storageId, size);
      }
      this.fileChecks.push([storageId, new FileSpaceCheck(path, size)]);
    } else if (capabilities.thin) {
      if (grows && size > initialImageBytes) await storage.resize(allocated, size);
      const check = this.poolChecks.get(storageId) ?? new PoolSpaceCheck(driver, await driver.status());
      check.imageBytes += size;
      this.poolChecks.set(storageId, check);
    }
    const { source: toolSource, key } = await storage.imageSource(allocated);
    const source = await keylessSource(this.services, allocated, toolSource);
    const node = key ? { driver: 'luks', 'key-secret': key.id, file: { ...source } } : { ...source };
    return { source: node, volid: allocated, timeoutSeconds: imageTimeoutSeconds };
  }

  /** For a disk that exceeds the maximum file size, which is just below 16 TiB on ext4. */
  private async addQcow2Image(storageId: string, size: number): Promise<FleecingTarget> {
    const { storage } = this.services;
    // A resize does not preallocate, whatever the storage is set to.
    const volid = await this.allocate(storageId, 'qcow2', initialImageBytes);
    await storage.resize(volid, size);
    this.fileChecks.push([storageId, new FileSpaceCheck(await storage.path(volid), size)]);
    const { source } = await storage.imageSource(volid);
    return { source: { driver: 'qcow2', file: { ...source } }, timeoutSeconds: imageTimeoutSeconds };
  }

  private async allocate(storageId: string, format: 'raw' | 'qcow2' | 'luks', size: number): Promise<string> {
    const { task } = this;
    const volid = await this.services.storage.allocate(storageId, {
      vmid: this.vmid,
      format,
      size,
      isOverwritten: true,
      onStaged: (path) => task.undo(stagedFileUndo, { path }),
      onPlaced: (placed) => task.undo('volume.remove', { volid: placed }),
    });
    this.images.push(volid);
    return volid;
  }

  private async addBuffer({ key, volid }: GuestDisk): Promise<FleecingTarget> {
    const { size } = await this.services.storage.info(volid);
    const onStall = () => {
      this.hasStalled = true;
      this.closeBuffers();
      this.task.warn(this.failure);
    };
    const limits = { maxBytes: bufferBytes / this.diskCount, maxWaitMs: bufferWaitSeconds * 1000, onStall };
    this.buffers.set(key, new OverwriteBuffer(size, limits));
    const path = join(this.services.paths.qemuRun, `${this.vmid}.overwritten`);
    this.server ??= await NbdServer.listen(path, this.buffers);
    const source = { driver: 'nbd', export: key, server: { type: 'unix', path } };
    // QEMU's own timeout protects the guest if this process hangs.
    return { source, timeoutSeconds: bufferWaitSeconds + 5 };
  }
}
