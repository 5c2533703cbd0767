/** Names of new images: `vm-<vmid>-disk-<n>`, the same on every kind of storage. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { StorageStatus, VolumeFormat } from '../driver.ts';

/** Smallest free disk number of a guest, given the last parts of all names in use. */
export function freeDiskNumber(vmid: number, taken: Iterable<string>): number {
  const pattern = new RegExp(`^(?:vm|base|subvol|basevol)-${vmid}-disk-(\\d+)(?:\\.|$)`);
  const numbers = new Set<number>();
  for (const name of taken) {
    const match = pattern.exec(name);
    if (match) numbers.add(Number(match[1]));
  }
  let number = 0;
  while (numbers.has(number)) number++;
  return number;
}

/** How names of images begin: those of subvolumes `subvol`, all others `vm`. */
export function imagePrefix(format: VolumeFormat): 'vm' | 'subvol' {
  return format === 'subvol' ? 'subvol' : 'vm';
}

/**
 * Checks a name that a caller wants for a new image: `vm-<vmid>-<anything>`, with `extension` (`.qcow2`, or '' on
 * storages with flat names). Throws 'parameter'.
 */
export function demandImageName(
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
    msg(
      'storage.illegalName',
    )`illegal name '${name.slice(0, 200)}' - should be '${prefix}-${vmid}-*${extension}'`,
  );

/** Sizes of images: whole KiB, so that every format holds them exactly. Throws 'parameter' for what is no size. */
export function imageSize(size: number): number {
  if (!Number.isInteger(size) || size <= 0) {
    throw new RyokanError(
      'parameter',
      msg('storage.noSize')`The size of a disk must be at least 1 byte, not ${size}.`,
    );
  }
  if (size > Number.MAX_SAFE_INTEGER - 1024) {
    throw new RyokanError(
      'parameter',
      msg('storage.impossibleSize')`A disk of ${readableSize(size)} is too large.`,
    );
  }
  return Math.ceil(size / 1024) * 1024;
}

/** Names of snapshots: `pve-configid` of the public API, at most 40 characters. Throws 'parameter'. */
export function demandSnapshotName(snapshot: string): void {
  if (!/^[a-zA-Z][a-zA-Z0-9_-]{0,39}$/.test(snapshot)) {
    throw new RyokanError(
      'parameter',
      msg('storage.snapshotName')`'${snapshot.slice(0, 60)}' is not a valid snapshot name.`,
    );
  }
}

/** Bytes as people write them: `1.50 GiB`. */
export function readableSize(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let value = bytes;
  let unit = 0;
  while (Math.abs(value) >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  return `${unit === 0 ? value : value.toFixed(2)} ${units[unit]}`;
}

/**
 * Whether a storage takes a disk of `size` bytes, of which it holds `present` already. A thin one takes more than it has room for: copies and
 * restored disks are mostly empty. A hundred times as much as it can hold is a mistake in typing.
 */
export const takesDisk = (
  { total, available }: Pick<StorageStatus, 'total' | 'available'>,
  isThin: boolean,
  size: number,
  present = 0,
): boolean => (isThin ? size <= 100 * total : size - present <= available);

/** The error for something that does not fit. */
export function noSpace(what: string, storage: string, needed: number, available: number): RyokanError {
  return new RyokanError(
    'no-space',
    msg(
      'storage.noSpace',
    )`${what} needs ${readableSize(needed)}, but storage '${storage}' has only ${readableSize(available)} free`,
    { context: { storage, needed, available } },
  );
}
