/**
 * Keeps a folder storage offline unless it is on its own file system. `is_mountpoint` states the mount point for all
 * nodes. In addition, each node records where it has found the storage; see file-system-record.ts.
 */
import { readdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { errorCode } from '../../../host/files.ts';
import { type Mount, readMounts } from '../../../host/mount-table.ts';
import { resolveRealPath } from '../config/allowed-directories.ts';
import { isWithin } from '../config/relative-paths.ts';
import { contentOf } from '../config/storage-config.ts';
import type { ContentType, DriverHost, StorageConfig } from '../driver.ts';
import { findUnmountedPoint } from './declared-mounts.ts';
import {
  createMarker,
  type FileSystemRecord,
  isMarkerOf,
  readMarker,
  readRecord,
  writeRecord,
} from './file-system-record.ts';
import { assertStorageMounted, isMountPoint, requiredMountPoint } from './mount-point.ts';

/** Without these folders, only `is_mountpoint` is checked. That suffices for a share that Ryokan mounts itself. */
export interface NodeFolders extends Pick<DriverHost, 'stateFolder' | 'dataFolder'> {
  /** Replaces `dataFolder` as the place of the index of backups, and enables no check. */
  readonly indexFolder?: string | undefined;
}

type Place = keyof NonNullable<FileSystemRecord['mounts']>;

/** Returns true if the error reports an unmounted or foreign file system. */
export const lacksFileSystem = (error: unknown): error is RyokanError =>
  error instanceof RyokanError && error.context.expectedMount !== undefined;

/** Like `lacksFileSystem`, but also true if the mount that `is_mountpoint` requires is absent. */
export const isDiskAbsent = (error: unknown): boolean =>
  (error instanceof RyokanError && error.context.requiredMount !== undefined) || lacksFileSystem(error);

export class OwnFileSystem {
  private readonly storage: string;
  private readonly required: string | undefined;
  private readonly holdsDisks: boolean;

  constructor(
    private readonly config: StorageConfig,
    private readonly layout: { readonly root: string; folder(content: ContentType): string },
    private readonly node: NodeFolders = {},
  ) {
    const { path = '', is_mountpoint: mount } = config.properties;
    this.storage = config.storage;
    this.required = requiredMountPoint(path, mount);
    this.holdsDisks = contentOf(config, ['images']).some((type) => type === 'images' || type === 'rootdir');
  }

  /**
   * Throws 'state' unless the storage is on its file system. A disk that is mounted on the backup folder is required
   * only for that `content`, so that guests can start without it.
   */
  async assertPresent(content?: ContentType): Promise<void> {
    await this.check(content);
  }

  /** Like `assertPresent`. Returns the marker of the disk that has passed, if it was read. */
  private async check(content?: ContentType): Promise<string | undefined> {
    await this.assertRequiredMount();
    if (this.node.stateFolder === undefined) return undefined;
    const places: Place[] = content === 'backup' ? ['root', 'images', 'backup'] : ['root', 'images'];
    const record = this.record();
    if (!record) await this.assertNoMountExpected(places);
    const points = places.flatMap((place) => record?.mounts?.[place] ?? []);
    if (!record || points.length === 0) return undefined;
    // This access comes first, because it triggers an automounter.
    const marker = await readMarker(this.layout.root);
    const mounts = await readMounts();
    const absent = points.find((point) => !mounts.some((mount) => mount.point === point));
    if (absent !== undefined) throw this.notMounted(absent);
    if (record.marker === undefined || marker === record.marker) return marker;
    if (await this.isRotatedDisk(record, marker)) return marker;
    const point = record.mounts?.root ?? this.layout.root;
    throw offline(
      point,
      msg`[storage.foreignFileSystem] storage '${this.storage}' is offline: the file system at ${point} is not the one that it has used. Mount the right disk. To use this one from now on, run 'pvesm accept-disk ${this.storage}' on the node`,
    );
  }

  /** Checks like `assertPresent`, lets `prepareRoot` create the storage's folder, and records the file system. */
  async activate(prepareRoot: () => Promise<unknown>): Promise<void> {
    const checkedMarker = await this.check();
    await prepareRoot();
    await this.remember(checkedMarker);
  }

  /** Reading the marker again would accept any disk that has been swapped in since the check. */
  private async remember(checkedMarker: string | undefined): Promise<void> {
    const { stateFolder, dataFolder } = this.node;
    if (stateFolder === undefined || dataFolder === undefined) return;
    const before = this.record();
    const [table, system] = [await readMounts(), await resolveRealPath(dataFolder)];
    const separateMountOf = async (place: Place) => {
      const mount = mountOf(await resolveRealPath(this.folder(place)), table);
      // A RAM disk on top of a storage in use is temporary, so the storage has not moved there.
      return !mount || isWithin(system, mount.point) || (before?.mounts && isRamDisk(mount))
        ? undefined
        : mount;
    };
    const root = await separateMountOf('root');
    // Only the administrator removes a mount from the record. It may have been unmounted since the check.
    const mounts = { ...before?.mounts, ...(root ? { root: root.point } : {}) };
    for (const place of ['images', 'backup'] as const) {
      const point = (await separateMountOf(place))?.point;
      const isNested = point !== undefined && !isWithin(await resolveRealPath(this.layout.root), point);
      const declared = before ? undefined : await findUnmountedPoint(this.folder(place), dataFolder);
      if (isNested || declared) mounts[place] = declared ?? point;
    }
    if (before?.mounts?.root && !table.some(({ point }) => point === before.mounts?.root)) return;
    const path = this.layout.root;
    const marker =
      root && !isRamDisk(root)
        ? (checkedMarker ?? (await readMarker(path)) ?? (await createMarker(path, this.storage)))
        : undefined;
    const formerMarkers = markersOf(before).filter((former) => former !== marker);
    const record = { path, mounts, ...(marker ? { marker } : {}), formerMarkers };
    // A full system disk must not take the storage offline. The next activation tries again.
    if (!isDeepStrictEqual(record, before)) await writeRecord(stateFolder, record).catch(() => {});
  }

  /** Makes the next activation use the file system that it finds, even if that is the system disk. */
  async acceptPresent(): Promise<void> {
    await this.assertRequiredMount();
    if (this.node.stateFolder === undefined) return;
    const formerMarkers = markersOf(this.record());
    await writeRecord(this.node.stateFolder, { path: this.layout.root, formerMarkers });
  }

  private record(): FileSystemRecord | undefined {
    const { stateFolder } = this.node;
    return stateFolder === undefined ? undefined : readRecord(stateFolder, this.layout.root);
  }

  private folder(place: Place): string {
    return place === 'root' ? this.layout.root : this.layout.folder(place);
  }

  private async assertRequiredMount(): Promise<void> {
    const { required, storage } = this;
    if (this.node.stateFolder === undefined)
      return assertStorageMounted(storage, this.layout.root, this.config.properties.is_mountpoint);
    if (required === undefined || (await isMountPoint(required))) return;
    throw new RyokanError(
      'state',
      msg`[storage.requiredMountAbsent] storage '${storage}' is offline: nothing is mounted at ${required}. Mount its disk there. If it has no disk of its own, remove the option 'is_mountpoint'`,
      { context: { requiredMount: required } },
    );
  }

  /** Checks a storage that this node has never used, such as one that was added on another node. */
  private async assertNoMountExpected(places: readonly Place[]): Promise<void> {
    const { dataFolder } = this.node;
    if (dataFolder === undefined) return;
    for (const place of places) {
      const point = await findUnmountedPoint(this.folder(place), dataFolder);
      if (point !== undefined) throw this.notMounted(point);
    }
    // A disk that is mounted by hand leaves an empty folder in /mnt or /media.
    const root = await resolveRealPath(this.layout.root);
    const { folder, names } = await nearestFolder(root);
    const looksUnmounted = folder !== root && names.length === 0 && /^\/(mnt|media)\/./.test(folder);
    if (looksUnmounted && !(await isMountPoint(folder))) throw this.notMounted(folder);
  }

  /**
   * Returns true if the disk is one of several that take turns: it has served this storage, or has been prepared for
   * it. Guests' disks never rotate, because they would be missing or outdated on the other disk.
   */
  private async isRotatedDisk(record: FileSystemRecord, marker: string | undefined): Promise<boolean> {
    if (this.holdsDisks) return false;
    if (marker !== undefined)
      return record.formerMarkers.includes(marker) || isMarkerOf(this.storage, marker);
    for (const content of contentOf(this.config)) {
      const folder = this.layout.folder(content);
      if ((await nearestFolder(folder)).folder === folder && folder !== this.layout.root) return true;
    }
    const { folder, names } = await nearestFolder(this.layout.root);
    const isBlank = names.every((name) => name === 'lost+found');
    return isBlank && (folder === this.layout.root || this.required !== undefined);
  }

  private notMounted(point: string): RyokanError {
    return offline(
      point,
      msg`[storage.ownMountAbsent] storage '${this.storage}' is offline: nothing is mounted at ${point}. Mount its disk there. To use the folder without that disk from now on, run 'pvesm accept-disk ${this.storage}' on the node`,
    );
  }
}

const offline = (expectedMount: string, text: Text): RyokanError =>
  new RyokanError('state', text, { context: { expectedMount } });

const markersOf = (record: FileSystemRecord | undefined): string[] => [
  ...(record?.formerMarkers ?? []),
  ...(record?.marker ? [record.marker] : []),
];

/** A RAM disk is empty after each boot, so it cannot keep a marker. */
const isRamDisk = ({ type, root }: Mount): boolean => ['tmpfs', 'ramfs'].includes(type) && root === '/';

/** Returns the innermost mount that holds a real path. Of several at one mount point, the last one is on top. */
const mountOf = (path: string, table: readonly Mount[]): Mount | undefined =>
  table
    .filter(({ point }) => isWithin(path, point))
    .sort((a, b) => a.point.length - b.point.length)
    .at(-1);

/** Returns `path` or its nearest parent that exists, with the names in it. */
async function nearestFolder(path: string): Promise<{ folder: string; names: string[] }> {
  try {
    return { folder: path, names: await readdir(path) };
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error;
    return nearestFolder(dirname(path));
  }
}
