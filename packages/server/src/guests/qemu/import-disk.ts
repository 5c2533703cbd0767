/**
 * Creates a disk from an existing image, as in `scsi0:
 * local:0,import-from=local:import/debian.qcow2`. The image may also be inside an OVA, as in `import-from=local:import/web.ova/disk1.vmdk`.
 * User-supplied images are untrusted and are read only in a sandbox. See storage/sources/import/foreign-image.ts.
 */

import { constants } from 'node:fs';
import { access, open, readdir, stat } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  type ImportableFormat,
  isDiskImageName,
  parseVolumeId,
  tryParseArchiveMember,
  vmwareFileFormat,
} from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorCode } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';
import type { ImageSource, VolumeFormat } from '../../storage/core/driver.ts';
import { staysSparse } from '../../storage/core/volumes.ts';
import { readsAsZeros } from '../../storage/images/new-image.ts';
import { fillImage } from '../../storage/images/qemu-img.ts';
import {
  type ForeignImage,
  type ForeignImageSize,
  inspectImage,
  withImageServer,
} from '../../storage/sources/import/foreign-image.ts';
import { inspectArchive } from '../../storage/sources/import/parser-process.ts';
import {
  type OpenOptions,
  type PublishedFile,
  withPublishedImage,
} from '../../storage/sources/import/published-image.ts';
import { usableBytes } from '../../storage/sources/uploads/sparse-output.ts';
import { stagingPath } from '../../storage/sources/uploads/staging.ts';
import { stagedFileUndo } from '../../storage/sources/uploads/undos.ts';
import type { VsphereClient } from '../../storage/sources/vmware/client.ts';
import { openEsxiDisk } from '../../storage/sources/vmware/served-disk.ts';
import { bandwidthLimit } from '../core/copy/bandwidth.ts';
import { bytesToCopy } from '../core/copy/volume-copy.ts';
import { assertStorageFreeSpace } from '../core/free-space.ts';
import type { ChangeContext, GuestServices } from '../core/guest-services.ts';
import { allocateWithinQuota } from '../core/quota/reserve.ts';

export interface ImportRequest {
  /** Config key of the disk, used in messages. */
  readonly key: string;
  /** A volume ID, a file inside an OVA, or the path of a file or block device (root only). */
  readonly source: string;
  /** Format of the source, if the user states it. */
  readonly sourceFormat?: ImportableFormat | undefined;
  readonly storage: string;
  readonly format: VolumeFormat;
  readonly onStaged: (path: string) => void;
  /** Called once the new volume exists. */
  readonly onPlaced: (volid: string) => void;
}

interface Origin {
  readonly size: ForeignImageSize;
  /** Calls `work` with an image source that is safe to read. */
  read(work: (source: ImageSource) => Promise<void>): Promise<void>;
}

/** Allocates a volume of the same size as the source and copies the source into it. */
export async function importVolume(
  services: GuestServices,
  vmid: number,
  request: ImportRequest,
  context: ChangeContext,
): Promise<{ volid: string; size: number }> {
  const source = await resolveSource(services, request, context);
  if ('read' in source) return copyToNewVolume(services, vmid, request, source, context);
  await warnOfVmwareSnapshots(source, context);
  const options: OpenOptions = {
    signal: context.signal,
    log: (line) => context.log(line),
    warn: (line) => context.warn(line),
    progress: (fraction, note) => context.progress?.(fraction, note),
    makeRoomIn: services.storage.reservations?.makeRoomIn,
    async scratchPath() {
      const path = stagingPath(await scratchFolder(services, request));
      context.undo(stagedFileUndo, { path });
      return path;
    },
  };
  return withPublishedImage({ ...source, format: request.sourceFormat }, options, async (image) =>
    copyToNewVolume(services, vmid, request, await untrustedOrigin(services, image, context), context),
  );
}

async function copyToNewVolume(
  services: GuestServices,
  vmid: number,
  request: ImportRequest,
  origin: Origin,
  context: ChangeContext,
): Promise<{ volid: string; size: number }> {
  const { key, source, storage, format, onStaged, onPlaced } = request;
  const { virtual } = origin.size;
  const isSparse = await staysSparse(
    await services.storage.driver(storage),
    services.storage.config(storage),
  );
  await assertStorageFreeSpace(services, storage, 'the imported disk', isSparse ? origin.size.data : virtual);
  const volid = await allocateWithinQuota(services, storage, {
    vmid,
    format,
    size: virtual,
    onStaged,
    onPlaced,
  });
  // Terraform takes the new volume from the only output line of `qm disk import` that contains `unused0`.
  const label = key.replace(/^unused\d+$/, 'disk');
  context.log(msg`[qemu.copyingSource] ${label}: copying '${source}' (${readableSize(virtual)})`);
  const to = await services.storage.imageSource(volid);
  const zeroed = await readsAsZeros(services.storage, volid);
  const rateLimit = bandwidthLimit(services, { operation: 'clone', storages: storagesOf(request) });
  await origin.read((from) =>
    fillImage({
      from,
      to,
      zeroed,
      ...(rateLimit === undefined ? {} : { rateLimit }),
      signal: context.signal,
      onProgress: (fraction) => context.progress?.(fraction, label),
    }),
  );
  return { volid, size: (await services.storage.info(volid)).size };
}

/** Returns the target storage and, unless the source is a host path, the source storage. */
function storagesOf({ source, storage }: ImportRequest): string[] {
  return source.startsWith('/') ? [storage] : [storage, source.slice(0, source.indexOf(':'))];
}

/** Returns the directory with the most free space among the node's own and those of the storages involved. */
async function scratchFolder(services: GuestServices, request: ImportRequest): Promise<string> {
  let best = services.paths.run;
  for (const storage of storagesOf(request)) {
    const driver = await services.storage.driver(storage);
    try {
      const folder = await driver.stagingFolder('import');
      if (folder === undefined) continue;
      await access(folder, constants.W_OK);
      if ((await usableBytes(folder)) > (await usableBytes(best))) best = folder;
    } catch {
      // The storage of the source may be read-only.
    }
  }
  return best;
}

/** Returns an `Origin` for a guest volume or block device. Their content is never probed, as a guest controls it. */
async function resolveSource(
  services: GuestServices,
  request: ImportRequest,
  context: ChangeContext,
): Promise<Origin | PublishedFile> {
  const { source } = request;
  if (source.startsWith('/')) return hostSource(request, context);
  const { vsphere } = await services.storage.driver(parseVolumeId(source).storage);
  if (vsphere) return esxiOrigin(services, vsphere, request, context);
  const inside = tryParseArchiveMember(source);
  const volume = await services.storage.info(inside?.archive ?? source);
  if (inside) return memberOf(await services.storage.path(inside.archive), inside.member, source, context);
  if (volume.content === 'images') {
    const size = { virtual: volume.size, data: await bytesToCopy(services, volume) };
    return directOrigin(request, await services.storage.imageSource(source), size);
  }
  // Terraform providers download cloud images into the ISO folder, as .img files.
  if (!['import', 'iso'].includes(volume.content) || !isDiskImageName(source))
    throw notImportableError(request);
  return { name: source, path: await services.storage.path(source) };
}

const notImportableError = ({ key, source }: ImportRequest): RyokanError =>
  new RyokanError(
    'parameter',
    msg`[qemu.notImportable] ${key}: '${source}' is not a disk image that can be imported`,
  );

function directOrigin(
  { key, source, sourceFormat }: ImportRequest,
  from: ImageSource,
  size: ForeignImageSize,
): Origin {
  if (sourceFormat !== undefined && sourceFormat !== from.format)
    throw new RyokanError(
      'parameter',
      msg`[qemu.importFormatFixed] ${key}: '${source}' can only be read as ${from.format}. Omit import-format, or copy its content to a file first`,
    );
  return { size, read: (work) => work(from) };
}

/** After a snapshot, ESXi writes to files such as `web-000001-sesparse.vmdk` and leaves the flat file unchanged. */
async function warnOfVmwareSnapshots({ name, path }: PublishedFile, context: ChangeContext): Promise<void> {
  const disk = /^(.+)-flat\.vmdk$/i.exec(basename(path))?.[1];
  if (disk === undefined) return;
  const snapshot = (await readdir(dirname(path))).find(
    (file) => /^(.+)-\d{6}(?:-delta|-sesparse)?\.vmdk$/i.exec(file)?.[1] === disk,
  );
  if (snapshot === undefined) return;
  context.warn(
    msg`[qemu.importFlatSnapshot] '${name}' lacks the newer data in the snapshot file '${snapshot}'. To get the current data, delete the snapshots in VMware, and copy and import the disk again`,
  );
}

async function untrustedOrigin(
  { paths }: GuestServices,
  image: ForeignImage,
  context: ChangeContext,
): Promise<Origin> {
  const size = await inspectImage(image, context.signal);
  return {
    size,
    async read(work) {
      // The spool directory cannot be used because it belongs to the gateway and is not accessible from the
      // sandbox.
      const folder = stagingPath(paths.run);
      context.undo(stagedFileUndo, { path: folder });
      await withImageServer(image, folder, context.signal, work);
    },
  };
}

async function esxiOrigin(
  { paths }: GuestServices,
  client: VsphereClient,
  request: ImportRequest,
  context: ChangeContext,
): Promise<Origin> {
  const { name } = parseVolumeId(request.source);
  if (vmwareFileFormat(name) !== 'vmdk' || (request.sourceFormat ?? 'vmdk') !== 'vmdk')
    throw notImportableError(request);
  const disk = await openEsxiDisk(client, name, context.signal);
  if (disk.currentLayer !== undefined)
    context.warn(
      msg`[vmware.olderLayer] '${name}' lacks everything that was written after a snapshot. For the current data, import '${disk.currentLayer}'`,
    );
  if (disk.runningVm !== undefined)
    context.warn(
      msg`[vmware.running] The VM '${disk.runningVm}' is not shut down at the source, so the copy may be inconsistent. Shut it down and import it again`,
    );
  return {
    // ESXi does not tell which parts of a file are allocated, and a thin disk may be larger than the whole storage.
    size: { virtual: disk.size, data: 0 },
    async read(work) {
      const folder = stagingPath(paths.run);
      context.undo(stagedFileUndo, { path: folder });
      await disk.serve(folder, work);
    },
  };
}

/** Locates a disk inside the OVA at `path` and verifies it against the manifest. */
async function memberOf(
  path: string,
  member: string,
  name: string,
  context: ChangeContext,
): Promise<PublishedFile> {
  const { size } = await stat(path);
  const members = await inspectArchive(path, size, {
    only: member,
    signal: context.signal,
    onProgress: (fraction) => context.progress?.(fraction, 'checksum'),
  });
  const range = members.find((entry) => entry.name === member);
  if (!range)
    throw new RyokanError(
      'not-found',
      msg`[qemu.noSuchMember] '${name}' does not contain a disk '${member}'`,
    );
  return { name, path, range };
}

/** Resolves a host path, which only root may import (see permissions.ts). */
async function hostSource(request: ImportRequest, context: ChangeContext): Promise<Origin | PublishedFile> {
  const { key, source } = request;
  const [, archive, member] = /^(.+\.ova)\/([^/]+)$/i.exec(source) ?? [];
  const path = archive ?? source;
  const stats = await stat(path).catch((error: unknown) => {
    if (!['ENOENT', 'ENOTDIR'].includes(errorCode(error))) throw error;
    throw new RyokanError(
      'not-found',
      msg`[qemu.importFileMissing] ${key}: the file '${path}' does not exist`,
    );
  });
  if (stats.isBlockDevice()) return deviceOrigin(request, context);
  if (!stats.isFile() || /\.ov[af]$/i.test(source)) throw notImportableError(request);
  return member === undefined ? { name: source, path } : memberOf(path, member, source, context);
}

async function deviceOrigin(request: ImportRequest, context: ChangeContext): Promise<Origin> {
  const { source } = request;
  const size = Number((await run('blockdev', ['--getsize64', source], { signal: context.signal })).stdout);
  if (size === 0) throw notImportableError(request);
  try {
    // An exclusive open fails if the device or one of its partitions is mounted, or belongs to an array or pool.
    await (await open(source, constants.O_RDONLY | constants.O_EXCL)).close();
  } catch (error) {
    if (errorCode(error) !== 'EBUSY') throw error;
    context.warn(
      msg`[qemu.importDeviceInUse] '${source}' is in use on this node, so the copy may be inconsistent. Unless it is only being read, unmount it and import it again`,
    );
  }
  const device: ImageSource = { source: { driver: 'host_device', filename: source }, format: 'raw' };
  return directOrigin(request, device, { virtual: size, data: size });
}
