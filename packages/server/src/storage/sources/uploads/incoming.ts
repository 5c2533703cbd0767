/** Preflight checks and tasks for uploads and downloads. */

import { chown, lstat, realpath, rename, rm, statfs } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { storageDownload, storageUpload } from '@ryokan/api/methods/storage/uploads.ts';
import {
  type FileContent,
  formatVolumeId,
  importableFormat,
  uploadFileName,
} from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { EgressPolicy } from '../../../host/net/egress-policy.ts';
import type { DataPaths } from '../../../host/paths.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { StorageManager, Volume } from '../../core/manager.ts';
import { noSpace } from '../../images/image-names.ts';
import { isoProblem } from '../../images/iso-image.ts';
import { assertImportable } from '../import/importable.ts';
import { assertDigestMatches, assertFileChecksum, expectedChecksum, startHash } from './checksum.ts';
import { download, withoutPassword } from './download.ts';
import { replaceFile } from './replace.ts';
import { moveIntoStaging, stagingPath } from './staging.ts';
import { stagedFileUndo } from './undos.ts';
import { type Packing, unpack } from './unpack.ts';

export type UploadParams = ParamsOf<typeof storageUpload>;
export type DownloadParams = Omit<ParamsOf<typeof storageDownload>, 'node'>;

/** Services needed for uploads and downloads. */
export interface IncomingServices {
  readonly store: ConfigStore;
  readonly storage: StorageManager;
  readonly paths: DataPaths;
}

/**
 * Validates an upload before it starts. Checks that:
 * - the content type, file name and checksum format are valid
 * - the name is unused, unless `mayReplace` is set and the name identifies the file
 * - `length` bytes fit, if the length is known
 * - `tmpfilename`, if set, is a file in the spool directory
 */
export async function checkUpload(
  { storage, paths }: IncomingServices,
  params: UploadParams,
  length: number | undefined,
  mayReplace: boolean,
): Promise<void> {
  const volid = checkTarget(storage, params);
  if (!mayReplace && (await volumeIfPresent(storage, volid)))
    throw new RyokanError(
      'exists',
      msg`[upload.mayNotReplace] volume '${volid}' already exists. Replacing it requires Datastore.Allocate on /storage/${params.storage}. Choose another name`,
    );
  if (isAmbiguousName(params.filename) && (await volumeIfPresent(storage, volid)))
    throw new RyokanError(
      'exists',
      msg`[upload.ambiguousName] '${params.filename}' would be stored as '${volid}', which already exists and may be another file. Choose a name with only ASCII characters`,
    );
  if (params.tmpfilename !== undefined) await spooledFile(paths, params.tmpfilename);
  if (length === undefined || params.tmpfilename !== undefined) return;
  const available = await storage.availableBytes(params.storage, length);
  if (length > available) throw noSpace('the file', params.storage, length, available);
  await storage.reservations?.makeRoomIn(paths.spool, length);
  const { bavail, bsize } = await statfs(paths.spool);
  if (length > bavail * bsize) {
    throw new RyokanError(
      'no-space',
      msg`[storage.uploadTooLarge] the file is ${readableSize(length)} in size, but the node has only ${readableSize(bavail * bsize)} free for uploads`,
    );
  }
}

/** Non-ASCII characters are stored as `_`, so all Japanese names of the same length become the same name. */
const isAmbiguousName = (filename: string): boolean => /\P{ASCII}/u.test(basename(filename));

/** Validates a download before it starts. With a checksum, the task decides whether an existing file is the wanted one. */
export async function checkDownload({ storage }: IncomingServices, params: DownloadParams): Promise<void> {
  const volid = checkTarget(storage, params);
  if (!expectedChecksum(params) || params.compression) await assertVolumeAbsent(storage, volid);
}

/** Returns the ID of the volume that the request creates. */
function checkTarget(storage: StorageManager, params: UploadParams | DownloadParams): string {
  storage.assertContentAllowed(params.storage, params.content);
  const file = uploadFileName(params.content, params.filename);
  expectedChecksum(params);
  return formatVolumeId(params.storage, `${params.content}/${file}`);
}

/** Throws 'exists' if the volume already exists. */
export async function assertVolumeAbsent(storage: StorageManager, volid: string): Promise<void> {
  if (await volumeIfPresent(storage, volid)) throw fileExistsError(volid);
}

/** The Terraform provider of bpg matches the first words. */
const fileExistsError = (volid: string): RyokanError =>
  new RyokanError(
    'exists',
    msg`[storage.fileExists] refusing to override existing file: volume '${volid}' already exists. Remove it first, or choose another name`,
  );

export async function volumeIfPresent(storage: StorageManager, volid: string): Promise<Volume | undefined> {
  return storage.info(volid).catch((error: unknown) => {
    if (error instanceof RyokanError && error.code === 'not-found') return undefined;
    throw error;
  });
}

/**
 * Runs the upload task, which moves the received file out of the spool directory, verifies it and adds it as
 * a volume.
 */
export async function receiveUpload(
  { storage, paths }: IncomingServices,
  params: UploadParams,
  mayReplace: boolean,
  task: TaskContext,
): Promise<void> {
  if (params.tmpfilename === undefined)
    throw new ParameterError({ tmpfilename: msg`[storage.noUpload] no file was uploaded` });
  const received = await spooledFile(paths, params.tmpfilename);
  const staged = await newStagingPath(storage, paths, params);
  task.undo(stagedFileUndo, { path: staged });
  try {
    await moveIntoStaging(received, staged, {
      signal: task.signal,
      onProgress: (fraction) => task.progress(fraction * 0.4, msg`[task.copying] copying`),
    });
    const { size } = await lstat(staged);
    task.log(msg`[upload.received] received '${params.filename}' (${readableSize(size)})`);
    const expected = expectedChecksum(params);
    if (expected) {
      task.log(msg`[upload.comparing] verifying the ${expected.algorithm} checksum`);
      await assertFileChecksum(staged, expected, {
        signal: task.signal,
        onProgress: (fraction) => task.progress(0.4 + fraction * 0.5, msg`[task.checksum] checksum`),
      });
      task.log(msg`[upload.checksumMatches] the checksum matches`);
    }
    await finalizeIncomingFile(
      storage,
      params,
      staged,
      task,
      mayReplace && !isAmbiguousName(params.filename),
    );
  } finally {
    await rm(staged, { force: true });
    await rm(received, { force: true });
  }
}

/** Runs the download task. */
export async function fetchUrl(
  { storage, paths, store }: IncomingServices,
  params: DownloadParams,
  reach: EgressPolicy,
  task: TaskContext,
  maxBytes = Infinity,
): Promise<void> {
  if (await isAlreadyDownloaded(storage, params, task)) return;
  // The cleanup of the trash frees its space as the file grows.
  const { available } = await storage.usage(params.storage);
  const unpacked = await newStagingPath(storage, paths, params);
  const { compression, url } = params;
  const fetched = compression ? `${unpacked}.${compression}` : unpacked;
  for (const path of new Set([unpacked, fetched])) task.undo(stagedFileUndo, { path });
  const expected = expectedChecksum(params);
  const hash = expected && startHash(expected);
  try {
    task.log(msg`[upload.downloading] downloading ${withoutPassword(url)}`);
    const size = await download(url, {
      target: fetched,
      maxBytes: Math.min(available, maxBytes),
      signal: task.signal,
      reach,
      proxy: datacenterOption(store, 'http_proxy'),
      verifyCertificates: params['verify-certificates'] ?? true,
      ...(hash ? { hash } : {}),
      onStart: (finalUrl, total) => logStart(task, url, finalUrl, total),
      onProgress: (done, total) => task.progress(total ? (done / total) * 0.9 : 0, readableSize(done)),
    });
    task.log(msg`[upload.receivedSize] received ${readableSize(size)}`);
    if (expected && hash) {
      assertDigestMatches(expected, hash.digest('hex'));
      task.log(msg`[upload.checksumOfKindMatches] the ${expected.algorithm} checksum matches`);
    }
    for (const [index, packing] of layersOf(params).entries()) {
      if (index > 0) await rename(unpacked, fetched);
      task.log(msg`[upload.decompressing] decompressing (${packing})`);
      await unpack(packing, fetched, unpacked, {
        maxBytes: Math.min(available - size, maxBytes),
        makeRoomIn: storage.reservations?.makeRoomIn,
        signal: task.signal,
        onProgress: (fraction, bytes) => task.progress(0.9 + fraction * 0.1, readableSize(bytes)),
      });
    }
    await finalizeIncomingFile(storage, params, unpacked, task);
  } finally {
    await rm(fetched, { force: true });
    await rm(unpacked, { force: true });
  }
}

/** Returns the layers to unpack. A `.tar.xz` that is stored under the name of a disk image has two. */
function layersOf({ compression, url, filename }: DownloadParams): Packing[] {
  if (!compression) return [];
  const isArchivedDisk =
    importableFormat(filename) !== undefined && /\.tar\.\w+$/.test(new URL(url).pathname);
  return isArchivedDisk ? [compression, 'tar'] : [compression];
}

/** Returns true if the file exists and has the requested checksum. Throws 'exists' if another file has the name. */
async function isAlreadyDownloaded(
  storage: StorageManager,
  params: DownloadParams,
  task: TaskContext,
): Promise<boolean> {
  const volid = checkTarget(storage, params);
  const expected = expectedChecksum(params);
  if (!expected || !(await volumeIfPresent(storage, volid))) return false;
  try {
    await assertFileChecksum(await storage.path(volid), expected, { signal: task.signal });
  } catch (error) {
    if (!(error instanceof RyokanError)) throw error;
    task.log(textOf(error));
    throw fileExistsError(volid);
  }
  task.log(msg`[upload.alreadyPresent] '${volid}' already exists and has the requested checksum`);
  return true;
}

function logStart(task: TaskContext, requestedUrl: string, finalUrl: string, size: number | undefined): void {
  if (finalUrl !== withoutPassword(requestedUrl))
    task.log(msg`[upload.redirected] redirected to ${finalUrl}`);
  task.log(
    size === undefined
      ? msg`[upload.sizeUnknown] the server does not report the size of the file`
      : msg`[upload.size] size: ${readableSize(size)}`,
  );
}

/**
 * Checks the file type and adds the file to the storage. This is the final step of both uploads and
 * downloads.
 */
async function finalizeIncomingFile(
  storage: StorageManager,
  params: UploadParams | DownloadParams,
  staged: string,
  task: TaskContext,
  mayReplace = false,
): Promise<void> {
  const { content } = params;
  const file = uploadFileName(content, params.filename);
  if (content === 'import') {
    // Change the owner to root. Uploaded files belong to the gateway user, and the inspection sandbox can
    // read them only if root owns them.
    if (process.getuid?.() === 0) await chown(staged, 0, 0);
    await assertImportable(file, staged, task);
  }
  if (content === 'iso' && /\.iso$/i.test(file)) {
    const problem = await isoProblem(staged);
    if (problem) task.log(msg`[upload.notIso] '${file}' does not look like an ISO image: ${problem}`);
  }
  task.signal.throwIfAborted();
  try {
    const volid = await storage.adopt(params.storage, content, file, staged, task);
    task.log(msg`[storage.volumeCreated] created volume '${volid}'`);
  } catch (error) {
    if (!mayReplace || !(error instanceof RyokanError) || error.code !== 'exists') throw error;
    await replaceFile(storage, { storage: params.storage, content, file }, staged, task);
    task.log(msg`[upload.replaced] replaced the existing file '${file}'`);
  }
  task.progress(1);
}

/**
 * Returns a staging path. It is in the volume's final directory if the storage allows, so that the last step
 * is a rename. Otherwise it is in the spool directory, unless the sandbox, which cannot enter that
 * directory, has to open the file.
 */
export async function newStagingPath(
  storage: StorageManager,
  paths: DataPaths,
  params: {
    readonly storage: string;
    readonly content: FileContent;
    readonly compression?: string | undefined;
  },
): Promise<string> {
  const driver = await storage.driver(params.storage);
  const fallback = params.content === 'import' || params.compression === 'zip' ? paths.run : paths.spool;
  return stagingPath((await driver.stagingFolder(params.content)) ?? fallback);
}

/**
 * Returns the path of an uploaded file. Throws 'forbidden' unless it is a regular file directly in the spool
 * directory.
 */
async function spooledFile(paths: DataPaths, requestedPath: string): Promise<string> {
  const refused = new RyokanError(
    'forbidden',
    msg`[storage.foreignUpload] the uploaded file is not in the upload directory of this node`,
  );
  const name = basename(requestedPath);
  if (!requestedPath.startsWith('/') || !/^[A-Za-z0-9][A-Za-z0-9_.-]*$/.test(name)) throw refused;
  const [spool, folder] = await Promise.all([
    realpath(paths.spool),
    realpath(dirname(requestedPath)).catch(() => undefined),
  ]);
  if (folder !== spool) throw refused;
  const path = join(spool, name);
  const stats = await lstat(path).catch(() => undefined);
  if (!stats)
    throw new RyokanError(
      'not-found',
      msg`[storage.uploadGone] the uploaded file no longer exists. Upload it again`,
    );
  if (!stats.isFile()) throw refused;
  return path;
}
