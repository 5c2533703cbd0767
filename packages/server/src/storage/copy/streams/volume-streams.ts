/**
 * Sends and receives volumes as streams on any storage. Full streams use only operations that every driver
 * supports. Incremental streams and streams with snapshots come from the backend itself. Used for copies
 * between nodes, `pvesm export` and `pvesm import`.
 */
import { createWriteStream } from 'node:fs';
import { open, rename, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { type FileContent, fileContents, parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { syncFolder } from '../../../host/files.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { pausableInput } from '../../../host/process/pause-when-full.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import type { ReceiveRequest, VolumeFormat } from '../../core/driver.ts';
import type { StorageManager, Volume } from '../../core/manager.ts';
import { readImageHeader } from '../../images/image-header.ts';
import { isHeldSnapshot } from '../../images/image-names.ts';
import { type ServeOptions, withImage } from '../../images/image-server.ts';
import { canUnlockImage } from '../../images/luks.ts';
import { readsAsZeros } from '../../images/new-image.ts';
import { imageDetails, imageSnapshot } from '../../images/qemu-img.ts';
import { stagingPath } from '../../sources/uploads/staging.ts';
import { stagedFileUndo } from '../../sources/uploads/undos.ts';
import { archiveTree, extractTree } from '../files/tar/tree-stream.ts';
import {
  type ByteSink,
  readSizeHeader,
  type SentState,
  type StreamFormat,
  sizeHeader,
  streamTruncatedError,
} from './format.ts';
import { receiveDisk, sendDisk } from './image-stream.ts';

export interface StreamServices {
  readonly storage: StorageManager;
  readonly paths: Pick<DataPaths, 'run' | 'spool'>;
}

type StreamTask = Pick<TaskContext, 'signal' | 'undo' | 'progress'>;

/** Returns the formats in which a volume can be sent, in order of preference. */
export async function sendFormats(
  { storage }: Pick<StreamServices, 'storage'>,
  volume: Pick<Volume, 'volid' | 'content' | 'format' | 'parent'>,
  state: SentState = {},
): Promise<StreamFormat[]> {
  const { capabilities, streams } = await storage.driver(parseVolumeId(volume.volid).storage);
  const { format, parent } = volume;
  // A native stream contains an encrypted disk unchanged, so the copy could be opened only with the current
  // owner's key.
  const isTiedToOwnerKey = format === 'luks' && state.base === undefined && !state.withSnapshots;
  const own = streams && !isTiedToOwnerKey ? [streams.format] : [];
  if (state.base !== undefined) return own;
  const isStandaloneQcow2 =
    format === 'qcow2' && parent === undefined && capabilities.liveSnapshot === 'qemu';
  const file: StreamFormat[] = isStandaloneQcow2 && state.snapshot === undefined ? ['qcow2+size'] : [];
  if (state.withSnapshots) return [...own, ...file];
  return [...own, format === 'subvol' ? 'tar+size' : 'raw+size', ...file];
}

/** Returns the stream formats from which the storage can create a volume of the given format. */
export async function receiveFormats(
  { storage }: Pick<StreamServices, 'storage'>,
  target: string,
  format: VolumeFormat,
): Promise<StreamFormat[]> {
  const { capabilities, streams } = await storage.driver(target);
  const own = streams ? [streams.format] : [];
  const takesFiles = capabilities.imageFormats.includes('qcow2') && capabilities.liveSnapshot === 'qemu';
  return [
    ...own,
    format === 'subvol' ? 'tar+size' : 'raw+size',
    ...(takesFiles ? ['qcow2+size' as const] : []),
  ];
}

export interface SendRequest extends SentState {
  readonly volid: string;
  readonly format: StreamFormat;
}

/**
 * Writes a volume to `sink`. Unless a snapshot is sent, the caller must ensure that the volume does not
 * change meanwhile.
 */
export async function sendVolume(
  services: StreamServices,
  { volid, format, ...state }: SendRequest,
  sink: ByteSink,
  task: StreamTask,
): Promise<void> {
  const { storage } = services;
  const volume = await storage.info(volid);
  if (!(await sendFormats(services, volume, state)).includes(format))
    throw unsupportedFormatError(volid, format);
  const { name, storage: storageId } = parseVolumeId(volid);
  if (format === 'zfs') {
    const { streams } = await storage.driver(storageId);
    await streams?.send(name, state, sink, task.signal);
    return;
  }
  if (format === 'tar+size') return sendTree(services, volume, state, sink, task);
  if (format === 'qcow2+size' || fileContents.some((content) => content === volume.content))
    return sendFile(await storage.path(volid), sink, task);
  const image = await storage.imageSource(volid, state.snapshot);
  await withImage(image, serveOptions(services, volid, task), async (disk) => {
    await sink(sizeHeader(disk.size));
    await sendDisk(disk, sink, { signal: task.signal, onBytes: progressOf(task, disk.size) });
  });
}

async function sendFile(path: string, sink: ByteSink, task: StreamTask): Promise<void> {
  const file = await open(path, 'r');
  try {
    const { size } = await file.stat();
    await sink(sizeHeader(size));
    const onBytes = progressOf(task, size);
    for await (const chunk of file.createReadStream({ highWaterMark: 1024 ** 2, autoClose: false })) {
      task.signal.throwIfAborted();
      await sink(chunk as Buffer);
      onBytes((chunk as Buffer).length);
    }
  } finally {
    await file.close();
  }
}

async function sendTree(
  { storage }: StreamServices,
  { volid, size }: Volume,
  { snapshot }: SentState,
  sink: ByteSink,
  { signal }: StreamTask,
): Promise<void> {
  const folder =
    snapshot === undefined
      ? await storage.path(volid)
      : String((await storage.imageSource(volid, snapshot)).source.filename);
  await sink(sizeHeader(size));
  await archiveTree(folder, sink, signal);
}

export interface NewVolumeRequest extends Pick<ReceiveRequest, 'vmid' | 'name' | 'base'> {
  readonly storage: string;
  readonly format: StreamFormat;
  /** Format of the new volume. `content` is set if the volume is a plain file. */
  readonly volume: VolumeFormat;
  readonly content?: FileContent;
  /** True if the input must end with the disk. */
  readonly expectsEnd?: boolean;
}

/**
 * Creates a volume from a stream and returns its volume ID. Registers undo steps for everything it creates.
 */
export async function receiveVolume(
  services: StreamServices,
  request: NewVolumeRequest,
  input: AsyncIterable<Buffer>,
  task: StreamTask,
): Promise<string> {
  const { storage } = services;
  const { format, vmid, name, base, expectsEnd } = request;
  const storageId = request.storage;
  if (!(await receiveFormats(services, storageId, request.volume)).includes(format))
    throw unsupportedFormatError(storageId, format);
  const bytes = new ByteReader(input);
  const mustWait = () => storage.mustWait(storageId);
  const onPlaced = (volid: string) => task.undo('volume.remove', { volid });
  if (request.content !== undefined) return receiveFile(services, request, request.content, bytes, task);
  if (format === 'zfs') {
    const { streams } = await storage.driver(storageId);
    await storage.beforeCreate(storageId, vmid);
    const placed = (own: string) => (base === undefined ? onPlaced(`${storageId}:${own}`) : undefined);
    const wanted = { vmid, format: request.volume, onPlaced: placed };
    const named = { ...(name === undefined ? {} : { name }), ...(base === undefined ? {} : { base }) };
    // Throttle the input instead of pausing the process, because the kernel treats a stopped `zfs receive` as
    // interrupted.
    const throttled = pausableInput(input, mustWait, task.signal);
    const volid = `${storageId}:${await streams?.receive({ ...wanted, ...named }, throttled, task.signal)}`;
    if (request.volume === 'luks' && !(await canUnlockImage(await storage.imageSource(volid))))
      throw foreignKeyError(volid);
    return volid;
  }
  const size = await readSizeHeader(bytes);
  const wanted = { vmid, onPlaced, ...(name === undefined ? {} : { name }) };
  if (format === 'qcow2+size') return receiveImageFile(services, storageId, wanted, size, bytes, task);
  const volid = await storage.allocate(storageId, {
    ...wanted,
    format: request.volume,
    size,
    isOverwritten: true,
  });
  if (format === 'tar+size') {
    await extractTree(bytes.rest(), await storage.path(volid), { signal: task.signal, mustWait });
    return volid;
  }
  const image = await storage.imageSource(volid);
  const zeroed = await readsAsZeros(storage, volid);
  await withImage(image, { ...serveOptions(services, volid, task), writable: true }, (disk) =>
    receiveDisk(bytes, disk, {
      size,
      zeroed,
      expectsEnd,
      signal: task.signal,
      onBytes: progressOf(task, size),
    }),
  );
  return volid;
}

/** Receives a file into the node's spool directory and adds it to the storage once it is complete. */
async function receiveFile(
  services: StreamServices,
  { storage, name }: NewVolumeRequest,
  content: FileContent,
  bytes: ByteReader,
  task: StreamTask,
): Promise<string> {
  const size = await readSizeHeader(bytes);
  const staged = stagingPath(services.paths.spool);
  task.undo(stagedFileUndo, { path: staged });
  await writeExactly(staged, size, bytes, task);
  return services.storage.adopt(storage, content, name ?? '', staged);
}

/**
 * Receives a qcow2 file including its snapshots. Allocates an empty image and then replaces it with the
 * received file.
 */
async function receiveImageFile(
  { storage }: StreamServices,
  storageId: string,
  wanted: { readonly vmid: number; readonly name?: string; readonly onPlaced: (volid: string) => void },
  size: number,
  bytes: ByteReader,
  task: StreamTask,
): Promise<string> {
  const volid = await storage.allocate(storageId, { ...wanted, format: 'qcow2', size: 1024 ** 2 });
  const path = await storage.path(volid);
  const staged = stagingPath(dirname(path), '.qcow2');
  task.undo(stagedFileUndo, { path: staged });
  try {
    await writeExactly(staged, size, bytes, task);
    const header = await readImageHeader(staged, 'qcow2');
    const { dataFile, snapshots } = await imageDetails(staged, 'qcow2');
    if (!header || header.backingFile !== undefined || dataFile !== undefined) {
      throw new RyokanError(
        'failed',
        msg`[storage.foreignReferences] the received image is damaged, or refers to other files`,
      );
    }
    // The trash of the sender owns these, so nothing here would ever delete them.
    for (const snapshot of snapshots.filter(isHeldSnapshot)) await imageSnapshot('delete', staged, snapshot);
    const { uid, gid, mode } = await stat(path);
    await using file = await open(staged, 'r+');
    await file.chown(uid, gid);
    await file.chmod(mode & 0o777);
    await file.sync();
    await file.close();
    await rename(staged, path);
    // Otherwise a power failure could bring back the empty image.
    await syncFolder(dirname(path));
    return volid;
  } finally {
    await rm(staged, { force: true });
  }
}

async function writeExactly(path: string, size: number, bytes: ByteReader, task: StreamTask): Promise<void> {
  const onBytes = progressOf(task, size);
  let done = 0;
  await pipeline(
    async function* () {
      for await (const chunk of bytes.rest()) {
        done += chunk.length;
        onBytes(chunk.length);
        yield chunk;
      }
    },
    createWriteStream(path, { flags: 'wx', mode: 0o600, flush: true }),
    { signal: task.signal },
  );
  if (done !== size) throw streamTruncatedError();
}

const serveOptions = ({ paths }: StreamServices, name: string, task: StreamTask): ServeOptions => ({
  name,
  run: paths.run,
  signal: task.signal,
  undo: (undo, args) => task.undo(undo, args),
});

function progressOf(task: StreamTask, size: number): (bytes: number) => void {
  let done = 0;
  return (bytes) => {
    done += bytes;
    task.progress(size === 0 ? 1 : done / size, msg`[storage.copyingVolume] copying`);
  };
}

const foreignKeyError = (volid: string): RyokanError =>
  new RyokanError(
    'unsupported',
    msg`[storage.foreignKey] '${volid}' cannot be opened: it was encrypted for another guest. Import it with the VMID that it had, or export it without its snapshots, as raw+size`,
  );

const unsupportedFormatError = (what: string, format: StreamFormat): RyokanError =>
  new RyokanError(
    'unsupported',
    msg`[storage.streamFormat] '${what}' does not support the stream format '${format}' for this volume`,
  );
