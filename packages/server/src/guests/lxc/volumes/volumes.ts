/**
 * Creates, validates and mounts container volumes. A `storage:size` value allocates a new volume with a file
 * system.
 */

import { statSync } from 'node:fs';
import { chmod, chown } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { type IdRange, rootOwner } from '../../../host/process/user-namespace.ts';
import {
  grantGuestFolder,
  requireAllowedGuestFolder,
} from '../../../storage/core/config/allowed-directories.ts';
import type { StorageCapabilities } from '../../../storage/core/driver.ts';
import { assertAttachable } from '../../../storage/deletion/foreign-volumes.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import { formatSize } from '../../core/config/disk-size.ts';
import { explainingFullStorage } from '../../core/free-space.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { allocateWithinQuota, recordVolumeSize } from '../../core/quota/reserve.ts';
import type { ContainerTree } from '../setup/tree.ts';
import { fileSystemOf, makeFileSystem, mountOptions } from './file-system.ts';
import { assertNotMountedByOtherNode } from './foreign-use.ts';
import { rootOnDisk } from './idmapped-mounts.ts';
import { clearInterruptedCheck, isOnSharedStorage } from './mount-protection.ts';
import { formatVolume, newVolumeRequest, parseVolume, type VolumeValue, volumeKind } from './volume-value.ts';

/** The container that owns the volumes. */
export interface VolumeOwner {
  readonly services: GuestServices;
  readonly vmid: number;
  readonly ids: readonly IdRange[];
}

/**
 * Allocates the volume that a value requests, or validates the existing one. Returns the value to store in
 * the config.
 */
export async function prepareVolume(
  owner: VolumeOwner,
  key: string,
  text: string,
  context: ChangeContext,
): Promise<string> {
  const value = parseVolume(key, text);
  const request = newVolumeRequest(value);
  if (
    request &&
    skipInDryRun(`makes a volume of ${request.gib} GiB on storage '${request.storage}' (${key})`)
  )
    return text;
  // Unused disks cannot have options.
  const format = (prepared: VolumeValue) =>
    key.startsWith('unused') ? prepared.volume : formatVolume(key, prepared);
  if (request) return format(await makeVolume(owner, key, value, request, context));
  if (volumeKind(value) === 'bind') {
    // Permissions have already been checked, and only root@pam may specify host directories.
    await grantGuestFolder(owner.services, value.volume, 'root@pam');
    return formatVolume(key, requireBindMountValue(key, value));
  }
  if (volumeKind(value) === 'device') return formatVolume(key, value);
  return format(await checkVolume(owner, key, value));
}

function requireBindMountValue(key: string, value: VolumeValue): VolumeValue {
  const { volume, size: _size, ...rest } = value;
  if (value.quota) throw noQuota(key, 'a directory of the node');
  return { volume, ...rest };
}

const noQuota = (key: string, where: string) =>
  new RyokanError(
    'parameter',
    msg`[lxc.noQuota] ${key}: user quotas are not supported on ${where}. Remove the option 'quota'`,
  );

/** Returns the format and the size in bytes of a new volume. Throws if its storage does not support it. */
export async function planVolume(
  { storage }: GuestServices,
  key: string,
  value: VolumeValue,
  request: { storage: string; gib: number },
): Promise<{ format: 'subvol' | 'raw'; size: number }> {
  storage.assertContentAllowed(request.storage, 'rootdir');
  const { capabilities } = await storage.driver(request.storage);
  const format = containerFormat(capabilities);
  if (format === undefined) {
    throw new RyokanError(
      'unsupported',
      msg`[lxc.storageNotMountable] ${key}: volumes of the storage '${request.storage}' cannot be mounted on this node. Choose another storage. A Ceph storage needs the option 'krbd' for containers`,
    );
  }
  // Round up to whole MiB to keep the size in the config readable.
  const size = Math.ceil(request.gib * 1024) * 1024 ** 2;
  if (size <= 0 && format === 'raw') {
    throw new RyokanError(
      'parameter',
      msg`[lxc.sizeMissing] ${key}: specify the size of the new volume in GiB. Example: ${request.storage}:8`,
    );
  }
  if (value.quota && format === 'subvol') throw noQuota(key, 'a subvolume');
  return { format, size };
}

async function makeVolume(
  { services, vmid, ids }: VolumeOwner,
  key: string,
  value: VolumeValue,
  request: { storage: string; gib: number },
  context: ChangeContext,
): Promise<VolumeValue> {
  const { storage } = services;
  const { format, size } = await planVolume(services, key, value, request);
  const volid = await allocateWithinQuota(services, request.storage, {
    vmid,
    format,
    size,
    onStaged: (path) => context.undo(stagedFileUndo, { path }),
    onPlaced: (placed) => {
      context.undo('volume.remove', { volid: placed });
      context.log(msg`[storage.volumeCreated] created volume '${placed}'`);
    },
  });
  await initEmptyVolume(services, volid, format, rootOnDisk(ids, value.idmap));
  // Without quota support, a subvolume has no size limit, regardless of the requested size.
  const allocated = await storage.info(volid);
  if (allocated.size < size)
    context.log(
      msg`[lxc.sizeNotLimited] ${key}: storage '${request.storage}' does not support quotas; the size of the volume is not limited`,
    );
  return { ...value, volume: volid, size: formatSize(allocated.size) };
}

/**
 * Returns the format for new container volumes on a storage, or undefined if the storage has no format that
 * this node can mount.
 */
export function containerFormat({
  imageFormats,
  localPath,
}: Pick<StorageCapabilities, 'imageFormats' | 'localPath'>): 'subvol' | 'raw' | undefined {
  return localPath ? (['subvol', 'raw'] as const).find((format) => imageFormats.includes(format)) : undefined;
}

/** Initializes an empty volume whose root directory belongs to the container's root user. */
export async function initEmptyVolume(
  services: Pick<GuestServices, 'storage'>,
  volid: string,
  format: 'raw' | 'subvol',
  ids: readonly IdRange[],
): Promise<void> {
  const path = await services.storage.path(volid);
  const root = rootOwner(ids) ?? { uid: 0, gid: 0 };
  if (format === 'raw')
    return explainingFullStorage(services, [volid], () =>
      makeFileSystem(path, root, isOnSharedStorage(services, volid)),
    );
  await chmod(path, 0o755);
  await chown(path, root.uid, root.gid);
}

/**
 * Implements `keepattrs`. If the directory that a volume is mounted on already exists, the volume's root gets
 * that directory's owner and mode.
 */
export async function keepAttributes(tree: ContainerTree, directory: string, mounted: string): Promise<void> {
  const covered = tree.attributes(directory);
  if (!covered) return;
  await chown(mounted, covered.uid, covered.gid);
  await chmod(mounted, covered.mode);
}

async function checkVolume(
  { services, vmid }: VolumeOwner,
  key: string,
  value: VolumeValue,
): Promise<VolumeValue> {
  const volume = await services.storage.info(value.volume);
  if (volume.content !== 'rootdir' && volume.content !== 'images') {
    throw new RyokanError(
      'parameter',
      msg`[lxc.wrongContent] ${key}: '${value.volume}' has the content type '${volume.content}' and cannot be used as a disk of a container`,
    );
  }
  if (volume.format !== 'raw' && volume.format !== 'subvol') {
    throw new RyokanError(
      'parameter',
      msg`[lxc.wrongFormat] ${key}: '${value.volume}' is a ${volume.format} image. Containers support raw images and subvolumes only`,
    );
  }
  if (volume.vmid === undefined) {
    throw new RyokanError(
      'parameter',
      msg`[lxc.volumeWithoutOwner] ${key}: '${value.volume}' belongs to no guest`,
    );
  }
  assertAttachable(services, key, volume, vmid);
  if (value.quota && volume.format === 'subvol') throw noQuota(key, 'a subvolume');
  if (key.startsWith('unused')) await recordVolumeSize(services, vmid, value.volume);
  return { ...value, size: formatSize(volume.size) };
}

/**
 * Returns the mount(8) arguments that mount a value on `target`. Device nodes on a volume are not usable,
 * except on the root file system of a privileged container.
 */
export async function mountArguments(
  { services }: Pick<VolumeOwner, 'services'>,
  key: string,
  value: VolumeValue,
  target: string,
): Promise<string[]> {
  const kind = volumeKind(value);
  const path =
    kind === 'volume'
      ? await services.storage.path(value.volume)
      : kind === 'bind'
        ? await requireAllowedGuestFolder(services, value.volume)
        : value.volume;
  const stats = statSync(path, { throwIfNoEntry: false });
  if (!stats)
    throw new RyokanError('not-found', msg`[lxc.volumeMissing] ${key}: '${value.volume}' does not exist`, {
      context: { key },
    });
  const options = (value.mountoptions ?? '').split(';').filter(Boolean);
  if (stats.isDirectory()) {
    if (value.ro) options.push('ro');
    // Bind host directories recursively to include their submounts.
    const bind = kind === 'bind' ? '--rbind' : '--bind';
    return [bind, ...(options.length > 0 ? ['-o', options.join(',')] : []), path, target];
  }
  options.push(...mountOptions(await fileSystemOf(path), value));
  if (value.ro) options.push('ro');
  else if (kind === 'volume') await clearInterruptedCheck(path);
  if (stats.isFile()) {
    await assertNotMountedByOtherNode(path, services.paths.lxcRun);
    options.push('loop');
  }
  return [...(options.length > 0 ? ['-o', options.join(',')] : []), path, target];
}
