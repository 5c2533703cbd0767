/** Copies volumes within a node. Images are copied with qemu-img, and other files byte for byte. */

import { rm } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  type ImageName,
  isDeduplicated,
  parseVolumeId,
  parseVolumeName,
  type VolumeName,
} from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { StorageManager, Volume } from '../core/manager.ts';
import { keepsSnapshots, staysSparse } from '../core/volumes.ts';
import { isHeldSnapshot, noSpace } from '../images/image-names.ts';
import { readsAsZeros } from '../images/new-image.ts';
import { fillImage } from '../images/qemu-img.ts';
import { copyFile, stagingPath } from '../sources/uploads/staging.ts';
import { stagedFileUndo } from '../sources/uploads/undos.ts';

export interface CopyServices {
  readonly storage: StorageManager;
  readonly paths: DataPaths;
}

export interface CopyRequest {
  /** Source and target volume IDs. */
  readonly source: string;
  readonly target: string;
}

interface Plan {
  readonly source: Volume;
  readonly storage: string;
  readonly target: VolumeName;
}

/**
 * Throws if the source is missing, the content types differ, the target storage lacks free space, or the
 * target already exists.
 */
export async function checkCopy(services: CopyServices, request: CopyRequest): Promise<void> {
  await plan(services.storage, request);
}

/** Throws for a deduplicated backup, whose data is spread over the chunks of its storage. */
export function assertNotDeduplicated(volid: string): void {
  if (!isDeduplicated(volid)) return;
  throw new RyokanError(
    'unsupported',
    msg`[storage.deduplicatedNotCopied] '${volid}' is a deduplicated backup and cannot be copied or exported as a file. Copy it to another storage with 'vzdump copy'`,
  );
}

/** Throws if removing the source of a copy would destroy snapshots, which a copy does not include. */
export async function assertNoSnapshotsLost(manager: StorageManager, volid: string): Promise<void> {
  const { storage, name } = parseVolumeId(volid);
  const volume = parseVolumeName(name);
  const driver = await manager.driver(storage);
  if (volume.kind !== 'image' || !keepsSnapshots(driver.capabilities, volume.format)) return;
  const snapshots = (await driver.snapshotList(name)).filter(
    (snapshot) => snapshot !== '__base__' && !isHeldSnapshot(snapshot),
  );
  if (snapshots.length === 0) return;
  throw new RyokanError(
    'state',
    msg`[storage.copyLosesSnapshots] '${volid}' has snapshots that a copy does not include: ${snapshots.join(', ')}. Copy it without 'delete', and remove it once you no longer need them`,
  );
}

async function plan(manager: StorageManager, request: CopyRequest): Promise<Plan> {
  const { storage, name } = parseVolumeId(request.target);
  const target = parseVolumeName(name);
  const source = await manager.info(request.source);
  assertNotDeduplicated(source.volid);
  const kind = source.content === 'images' || source.content === 'rootdir' ? 'image' : source.content;
  if (kind !== (target.kind === 'image' ? 'image' : target.content)) {
    throw new RyokanError(
      'parameter',
      msg`[storage.wrongTarget] '${request.target}' cannot store content of type '${source.content}'`,
    );
  }
  manager.assertContentAllowed(storage, target.kind === 'image' ? 'images' : target.content);
  const existing = await manager.info(request.target).catch((error: unknown) => {
    if (error instanceof RyokanError && error.code === 'not-found') return undefined;
    throw error;
  });
  if (existing)
    throw new RyokanError('exists', msg`[storage.volumeExists] volume '${request.target}' already exists`);
  const driver = await manager.driver(storage);
  // On thin storage, holes in the source take no space.
  const isSparse = await staysSparse(driver, manager.config(storage), source.format);
  const needed = isSparse ? Math.min(source.used, source.size) : source.size;
  const available = await manager.availableBytes(storage, needed);
  if (needed > available) throw noSpace('the copy', storage, needed, available);
  return { source, storage, target };
}

/** Writes the content of the source image into the new volume `volid`. */
export type ImageFiller = (volid: string) => Promise<void>;

/** Copies a volume. Runs as a task. `fill` replaces qemu-img. */
export async function copyVolume(
  services: CopyServices,
  request: CopyRequest,
  task: TaskContext,
  fill?: ImageFiller,
): Promise<void> {
  const work = await plan(services.storage, request);
  const { target } = work;
  const volid =
    target.kind === 'image'
      ? await copyImage(services.storage, work, target, task, fill)
      : await copyPlainFile(services, work, task);
  task.log(msg`[storage.volumeCreated] created volume '${volid}'`);
}

async function copyImage(
  manager: StorageManager,
  { source, storage }: Plan,
  target: ImageName,
  task: TaskContext,
  fill: ImageFiller | undefined,
): Promise<string> {
  const { vmid, format, file } = target;
  const volid = await manager.allocate(storage, {
    vmid,
    format,
    size: source.size,
    name: file,
    isOverwritten: true,
  });
  task.undo('volume.remove', { volid });
  if (fill) await fill(volid);
  else
    await fillImage({
      from: await manager.imageSource(source.volid),
      to: await manager.imageSource(volid),
      zeroed: await readsAsZeros(manager, volid),
      signal: task.signal,
      onProgress: (fraction) => task.progress(fraction, msg`[task.copying] copying`),
    });
  return volid;
}

async function copyPlainFile(
  { storage: manager, paths }: CopyServices,
  { source, storage, target }: Plan,
  task: TaskContext,
): Promise<string> {
  if (target.kind !== 'file') throw new Error('copyPlainFile is for files');
  const driver = await manager.driver(storage);
  const staged = stagingPath((await driver.stagingFolder(target.content)) ?? paths.spool);
  task.undo(stagedFileUndo, { path: staged });
  try {
    await copyFile(await manager.path(source.volid), staged, {
      signal: task.signal,
      onProgress: (fraction) => task.progress(fraction, msg`[task.copying] copying`),
    });
    const volid = await manager.adopt(storage, target.content, target.file, staged, task);
    if (source.notes !== undefined) await manager.setAttributes(volid, { notes: source.notes });
    return volid;
  } finally {
    await rm(staged, { force: true });
  }
}
