/** Naming rules for new images. Every storage type uses `vm-<vmid>-disk-<n>`. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { StorageStatus, VolumeFormat } from '../core/driver.ts';

/** The requested name of a new image, or else the names that count as taken. */
export interface Naming {
  readonly name?: string | undefined;
  readonly reserved?: readonly string[] | undefined;
}

/** Returns the lowest free disk number of a guest, given the file names that are in use. */
export function freeDiskNumber(vmid: number, taken: Iterable<string>): number {
  // A new disk would take over the orphaned snapshot files of its name, which would then no longer be listed.
  const pattern = new RegExp(`^(?:snap-.+-|snap_)?(?:vm|base|subvol|basevol)-${vmid}-disk-(\\d+)(?:[._@]|$)`);
  const numbers = new Set<number>();
  for (const name of taken) {
    const match = pattern.exec(name);
    if (match) numbers.add(Number(match[1]));
  }
  let number = 0;
  while (numbers.has(number)) number++;
  return number;
}

/** Returns the name prefix for an image, which is `subvol` for subvolumes and `vm` otherwise. */
export function imagePrefix(format: VolumeFormat): 'vm' | 'subvol' {
  return format === 'subvol' ? 'subvol' : 'vm';
}

/**
 * Throws 'parameter' unless a requested image name has the form `vm-<vmid>-<anything>` followed by
 * `extension`. The extension is, for example, `.qcow2`, or empty on storages with flat names.
 */
export function assertImageName(
  name: string,
  vmid: number,
  extension: string,
  prefix: ReturnType<typeof imagePrefix> = 'vm',
): void {
  const stem = name.endsWith(extension) ? name.slice(0, name.length - extension.length) : '';
  if (
    !new RegExp(`^${prefix}-${vmid}-[A-Za-z0-9_](?:[A-Za-z0-9_.+-]*[A-Za-z0-9_])?$`).test(stem) ||
    name.length > 200
  )
    throw illegalName(name, vmid, extension, prefix);
}

export const illegalName = (name: string, vmid: number, extension = '', prefix = 'vm'): RyokanError =>
  new RyokanError(
    'parameter',
    msg`[storage.illegalName] illegal name '${name.slice(0, 200)}' - should be '${prefix}-${vmid}-*${extension}'`,
  );

/**
 * Rounds an image size up to whole KiB, which every format can represent exactly. Throws 'parameter' if the
 * size is invalid.
 */
export function imageSize(size: number): number {
  if (!Number.isInteger(size) || size <= 0) {
    throw new RyokanError(
      'parameter',
      msg`[storage.noSize] the size of a disk must be at least 1 byte, not ${size}`,
    );
  }
  if (size > Number.MAX_SAFE_INTEGER - 1024) {
    throw new RyokanError(
      'parameter',
      msg`[storage.impossibleSize] a disk of ${readableSize(size)} is too large`,
    );
  }
  return Math.ceil(size / 1024) * 1024;
}

/**
 * Throws 'parameter' unless the snapshot name matches the API format `pve-configid` and has at most 40
 * characters.
 */
export function assertSnapshotName(snapshot: string): void {
  if (!/^[a-zA-Z][a-zA-Z0-9_-]{0,39}$/.test(snapshot) && !isHeldSnapshot(snapshot)) {
    throw new RyokanError(
      'parameter',
      msg`[storage.snapshotName] '${snapshot.slice(0, 60)}' is not a valid snapshot name`,
    );
  }
}

/** Returns true for a snapshot that belongs to an entry of the trash. See trash/held.ts. */
export const isHeldSnapshot = (name: string): boolean => /^__trash_[0-9a-f]{8}__$/.test(name);

/**
 * Returns true if a storage can hold a disk of `size` bytes. `present` is the number of bytes that the disk
 * already occupies. Thin storage may be overcommitted, because copied and restored disks are mostly empty. A
 * size above 100 times the storage's capacity is assumed to be a typo.
 */
export const canFitDisk = (
  { total, available }: Pick<StorageStatus, 'total' | 'available'>,
  isThin: boolean,
  size: number,
  present = 0,
): boolean => (isThin ? size <= 100 * total : size - present <= available);

/** Creates the error for insufficient free space. */
export function noSpace(what: string, storage: string, needed: number, available: number): RyokanError {
  return new RyokanError(
    'no-space',
    msg`[storage.noSpace] ${what} needs ${readableSize(needed)}, but storage '${storage}' has only ${readableSize(available)} free`,
    { context: { storage, needed, available } },
  );
}

/** Returns the format extension of an image's name. Raw images on block storages have none. */
export const imageExtension = (file: string): string =>
  /\.(?:raw|qcow2|vmdk|subvol|luks)$/.exec(file)?.[0] ?? '';
