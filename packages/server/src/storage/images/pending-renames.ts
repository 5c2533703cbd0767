/**
 * Some backends rename an image and each of its snapshots in separate steps. Such a rename is recorded before it
 * starts. If it is interrupted, it is finished before either name is used again, so that the snapshots neither
 * vanish from the image nor become part of a later image with the old name.
 */
import { createHash } from 'node:crypto';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { formatImageName, type ImageName, tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { withClusterLock } from '../../cluster/cluster-lock.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { isInDryRun } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { backendId, isShared } from '../core/config/storage-config.ts';
import type { RenameOptions, StorageConfig, StorageDriver } from '../core/driver.ts';
import { freeDiskNumber, imageExtension, imagePrefix } from './image-names.ts';

interface PendingRename {
  /** Path of the record in the config store. */
  readonly path: string;
  readonly from: ImageName;
  readonly to: ImageName;
}

/** The recorded renames of one storage. */
export class PendingRenames {
  constructor(
    private readonly context: { readonly store: ConfigStore; readonly node: string },
    private readonly config: StorageConfig,
    private readonly driver: StorageDriver,
  ) {}

  /** Like `StorageDriver.rename`, with a record if the driver needs several steps. */
  async rename(name: string, vmid: number, options: RenameOptions): Promise<string> {
    const { driver } = this;
    const from = imageNamed(name);
    if (!from || !options.withSnapshots || !driver.finishRename) return driver.rename(name, vmid, options);
    const file = options.name ?? (await this.freeName(from, vmid, options.reserved));
    const names = { from: formatImageName(from), to: formatImageName({ ...from, vmid, file }) };
    const path = `${this.folder()}${createHash('sha256').update(names.from).digest('hex').slice(0, 32)}.json`;
    return this.exclusive(path, async () => {
      await this.write(path, `${JSON.stringify(names)}\n`);
      const renamed = await driver.rename(name, vmid, { ...options, name: file });
      await this.write(path, null);
      return renamed;
    });
  }

  /** Finishes the interrupted renames from or to this volume. Waits for one that is still running. */
  async finishVolume(name: string): Promise<void> {
    const image = imageNamed(name);
    if (image) await this.finish(({ vmid, file }) => vmid === image.vmid && file === image.file);
  }

  /** Like `finishVolume`, for all volumes whose old or new name matches. */
  async finish(matches: (image: ImageName) => boolean): Promise<void> {
    if (isInDryRun()) return;
    for (const { path } of this.records().filter(({ from, to }) => matches(from) || matches(to)))
      await this.exclusive(path, async () => {
        // The holder of the lock may have completed the rename.
        const record = this.records().find((candidate) => candidate.path === path);
        if (record) await this.finishRecord(record);
      });
  }

  /** Returns the owners of the old names. Snapshots under these names are not orphans. */
  owners(): number[] {
    return this.records().map(({ from }) => from.vmid);
  }

  private async finishRecord(record: PendingRename): Promise<void> {
    const [from, to] = [formatImageName(record.from), formatImageName(record.to)];
    try {
      // The image is renamed first, so no snapshot has moved as long as the old name exists.
      if (!(await this.exists(from)) && (await this.exists(to))) await this.driver.finishRename?.(from, to);
    } catch (cause) {
      throw new RyokanError(
        'state',
        msg`[storage.renameUnfinished] the rename of '${from}' to '${to}' on storage '${this.config.storage}' was interrupted, and its snapshots cannot be moved: ${textOf(cause)}. Repair the storage, or remove the renamed volume`,
        { cause },
      );
    }
    await this.write(record.path, null);
  }

  private exists(name: string): Promise<boolean> {
    return this.driver.info(name).then(
      () => true,
      (error: unknown) => {
        if (error instanceof RyokanError && error.code === 'not-found') return false;
        throw error;
      },
    );
  }

  private async freeName(
    { format, file }: ImageName,
    vmid: number,
    reserved: readonly string[] = [],
  ): Promise<string> {
    const volumes = await this.driver.list({ content: 'images', vmid });
    const taken = volumes.flatMap(({ name }) => imageNamed(name)?.file ?? []);
    return `${imagePrefix(format)}-${vmid}-disk-${freeDiskNumber(vmid, [...taken, ...reserved])}${imageExtension(file)}`;
  }

  private records(): PendingRename[] {
    if (!this.driver.finishRename) return [];
    return this.context.store.list(this.folder()).flatMap(({ path, text }) => {
      const names = catalog.sharedRename.inspect(text).value;
      // A damaged record names no volume, and must not make the storage unusable. A health check reports it.
      if (!names) return [];
      const [from, to] = [imageNamed(names.from), imageNamed(names.to)];
      return from && to ? [{ path, from, to }] : [];
    });
  }

  /** The records of a local storage belong to the node's documents, so they move with it when it joins a cluster. */
  private folder(): string {
    const { node } = this.context;
    return `${isShared(this.config) ? '' : `nodes/${node}/`}renames/${backendId(this.config, node)}/`;
  }

  private exclusive<T>(path: string, work: () => Promise<T>): Promise<T> {
    const { store, node } = this.context;
    const id = createHash('sha256').update(path).digest('hex').slice(0, 32);
    return withClusterLock(store, `storage-rename-${id}`, work, { node });
  }

  private async write(path: string, text: string | null): Promise<void> {
    await this.context.store.commit([], [{ path, text }], { author: this.context.node });
  }
}

function imageNamed(name: string): ImageName | undefined {
  const volume = tryParseVolumeName(name);
  return volume?.kind === 'image' ? volume : undefined;
}
