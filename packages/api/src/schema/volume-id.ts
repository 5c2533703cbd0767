/**
 * Parses volume IDs (`<storage>:<volume name>`). No other module parses volume names, so this grammar is also
 * the defense against path traversal out of a storage.
 *
 * Forms of volume names:
 * - `100/vm-100-disk-0.qcow2`: image in its owner's directory (file-based storages)
 * - `100/base-100-disk-0.qcow2/101/vm-101-disk-0.qcow2`: linked clone, prefixed with its base image
 * - `vm-100-disk-0`, `base-100-disk-0/vm-101-disk-0`: the same on storages with flat names (LVM, ZFS, RBD)
 * - `lun1`, `0.0.1.scsi-3600140…`, `nvme-uuid.…`: LUN of a SAN, which no guest owns
 * - `iso/x.iso`, `vztmpl/x.tar.zst`, `backup/vzdump-…`, `snippets/x.yaml`, `import/x.qcow2`: plain files
 * - `backup/vm/100/2026-01-31T23:59:59Z`: deduplicated backup, with the time in UTC
 *
 * Source: the volume IDs of the public API of Proxmox VE.
 */

import { ParameterError, RyokanError } from '../errors.ts';
import { msg } from '../text.ts';

export const fileContents = ['iso', 'vztmpl', 'backup', 'snippets', 'import'] as const;
/** Content types whose volumes are plain files with user-chosen names. */
export type FileContent = (typeof fileContents)[number];

/** `luks` is an encrypted raw disk. */
export const imageFormats = ['raw', 'qcow2', 'vmdk', 'subvol', 'luks'] as const;
export type ImageFormat = (typeof imageFormats)[number];

/** Disk formats that can be imported. */
export const importableFormats = ['raw', 'qcow2', 'vmdk', 'vdi', 'vhd', 'vhdx'] as const;
export type ImportableFormat = (typeof importableFormats)[number];
/** Compression and archive formats in which disk images are published. */
export const packedFormats = ['gz', 'xz', 'zst', 'bz2', 'zip', 'tar'] as const;
export type PackedFormat = (typeof packedFormats)[number];
/** Formats of the content type `import`: single disks and complete VMs. */
export type ImportFormat = ImportableFormat | PackedFormat | 'ova' | 'ovf';

type Compression = 'gz' | 'lzo' | 'zst' | 'bz2';
/** Formats of file volumes, as named by the public API. */
export type FileFormat =
  | 'iso'
  | 'snippet'
  | 'vmx'
  | ImportFormat
  | 'tgz'
  | 'txz'
  | 'tzst'
  | 'tbz2'
  | 'tar'
  | 'vma'
  | `tar.${Compression}`
  | `vma.${Compression}`
  | 'pbs-vm'
  | 'pbs-ct';

/** Location of a disk image within its storage: the owner and the file name. */
export interface ImageLocation {
  /** VMID of the guest that owns the image. */
  readonly vmid: number;
  /** File name, such as `vm-100-disk-0.qcow2`. Flat names usually have no extension. */
  readonly file: string;
  readonly format: ImageFormat;
  /** True if the image is in a directory named after the VMID, false for a flat name. */
  readonly folder: boolean;
}

export interface ImageName extends ImageLocation {
  readonly kind: 'image';
  /** Whether this is a template image, which can back linked clones. */
  readonly isBase: boolean;
  /** Base image, if this image is a linked clone. */
  readonly base?: ImageLocation;
}

export interface FileName {
  readonly kind: 'file';
  readonly content: FileContent;
  readonly file: string;
  readonly format: FileFormat;
  /** Owner of a backup, parsed from its name. */
  readonly vmid?: number;
  /**
   * Creation time of a backup in seconds since the epoch, parsed from its name. The timestamp in a vzdump
   * file name is local time.
   */
  readonly ctime?: number;
}

/** A LUN that a storage server exports. It has no owner, and Ryokan neither creates nor removes it. */
export interface LunName {
  readonly kind: 'lun';
  readonly content: 'images';
  readonly file: string;
  readonly format: 'raw';
  readonly vmid?: undefined;
}

export type VolumeName = ImageName | FileName | LunName;

export interface VolumeId {
  readonly storage: string;
  readonly name: string;
}

const storageId = /^[a-zA-Z][a-zA-Z0-9\-_.]*[a-zA-Z0-9]$/;

/**
 * Splits a volume ID such as `local:iso/x.iso`. Throws `RyokanError` if the storage ID is invalid or the name
 * is empty. Use `parseVolumeName` to validate the name.
 */
export function parseVolumeId(volid: string): VolumeId {
  const colon = volid.indexOf(':');
  const storage = volid.slice(0, Math.max(colon, 0));
  const name = volid.slice(colon + 1);
  if (!storageId.test(storage) || name === '') {
    throw new RyokanError(
      'parameter',
      msg`[storage.invalidVolumeId] unable to parse volume ID '${printable(volid)}'`,
    );
  }
  return { storage, name };
}

export function formatVolumeId(storage: string, name: string): string {
  return `${storage}:${name}`;
}

/** Parses a volume name. Throws a `RyokanError` of kind 'parameter' if the name is invalid. */
export function parseVolumeName(name: string): VolumeName {
  const parsed = tryParseVolumeName(name);
  if (!parsed) {
    throw new RyokanError(
      'parameter',
      msg`[storage.invalidVolumeName] unable to parse volume name '${printable(name)}'`,
      {
        context: { volume: printable(name) },
      },
    );
  }
  return parsed;
}

/** Like `parseVolumeName`, but returns undefined for an invalid name. */
export function tryParseVolumeName(name: string): VolumeName | undefined {
  if (name.length > 1024) return undefined;
  const parts = name.split('/');
  const [first, second, third, fourth] = parts as [string, string?, string?, string?];
  if (parts.length === 4 && first === 'backup') return tryParseFileName('backup', name.slice(7));
  if (parts.length === 4)
    return cloneName(parseDirectoryImage(second, first), parseDirectoryImage(fourth, third));
  if (parts.length === 2 && second !== undefined) {
    if ((fileContents as readonly string[]).includes(first)) {
      return tryParseFileName(first as FileContent, second);
    }
    if (/^\d/.test(first)) return imageName(parseDirectoryImage(second, first));
    return cloneName(parseFlatImage(first), parseFlatImage(second));
  }
  if (parts.length !== 1) return undefined;
  return lunPattern.test(first)
    ? { kind: 'lun', content: 'images', file: first, format: 'raw' }
    : imageName(parseFlatImage(first));
}

/**
 * Matches `lun1`, `nvme-WWID` and `0.0.1.scsi-3600140…`. The last form consists of the SCSI channel, target ID and LUN,
 * followed by the disk's persistent device name.
 */
const lunPattern =
  /^(?:lun\d{1,5}|(?:\d{1,5}\.\d{1,5}\.\d{1,5}\.|nvme-)[A-Za-z0-9][A-Za-z0-9_.:+=-]{0,200})$/;

/** Formats the volume name of an image. This is the inverse of `parseVolumeName`. */
export function formatImageName(image: ImageLocation, base?: ImageLocation): string {
  const own = image.folder ? `${image.vmid}/${image.file}` : image.file;
  return base ? `${formatImageName(base)}/${own}` : own;
}

/**
 * Strips the base image prefix from the volume ID of a linked clone. The result still identifies the clone.
 * Other volume IDs are returned unchanged.
 */
export function withoutBase(volid: string): string {
  const { storage, name } = parseVolumeId(volid);
  const image = tryParseVolumeName(name);
  return image?.kind === 'image' && image.base ? formatVolumeId(storage, formatImageName(image)) : volid;
}

function imageName(image: ImageLocation | undefined): ImageName | undefined {
  if (!image) return undefined;
  return { kind: 'image', isBase: /^base(vol)?-/.test(image.file), ...image };
}

function cloneName(base: ImageLocation | undefined, image: ImageLocation | undefined): ImageName | undefined {
  if (!base || !image || !/^base(vol)?-/.test(base.file)) return undefined;
  const parsed = imageName(image);
  return parsed && { ...parsed, base };
}

const vmidPattern = /^[1-9][0-9]{2,8}$/;

/** Parses an image in a VMID directory. Accepts any plain file name with a disk format extension. */
function parseDirectoryImage(
  file: string | undefined,
  folder: string | undefined,
): ImageLocation | undefined {
  if (file === undefined || folder === undefined || !vmidPattern.test(folder)) return undefined;
  const match = /\.(raw|qcow2|vmdk|subvol|luks)$/.exec(file);
  if (!match || !isPlainFileName(file) || /\s/.test(file)) return undefined;
  return { vmid: Number(folder), file, format: match[1] as ImageFormat, folder: true };
}

/** Parses an image with a flat name, which contains the owner's VMID. */
function parseFlatImage(file: string): ImageLocation | undefined {
  const match = /^(vm|base|subvol|basevol)-([1-9][0-9]{2,8})-[A-Za-z0-9_][A-Za-z0-9_.+-]*$/.exec(file);
  if (!match || file.length > 255) return undefined;
  const plain = (/\.(qcow2|luks)$/.exec(file)?.[1] ?? 'raw') as ImageFormat;
  const format = match[1]?.endsWith('vol') ? 'subvol' : plain;
  return { vmid: Number(match[2]), file, format, folder: false };
}

/**
 * Checks whether `file` is a valid file name for a volume. Rejects paths, hidden files, control characters
 * and names longer than 255 bytes. Also rejects characters that would break URLs (`% ? #`), property strings
 * and lists (`, ; "`) or other tools (`\`). This is more lenient than the rule for uploads, because users
 * also copy files into a storage manually.
 */
export function isPlainFileName(file: string): boolean {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern rejects control characters
  const forbidden = /[\x00-\x1f\x7f-\x9f\u2028\u2029\ufffd/\\%?#,;"<>|*]/;
  return (
    file !== '' &&
    !file.startsWith('.') &&
    file === file.trim() &&
    !forbidden.test(file) &&
    // Each code unit takes at most three bytes, and listings check thousands of names.
    (file.length <= 85 || new TextEncoder().encode(file).length <= 255)
  );
}

/** File extensions of each content type. The first capture group determines the format. */
const extensions: Readonly<Record<FileContent, RegExp>> = {
  iso: /\.(iso|img)$/i,
  // An uncompressed .tar is an OCI archive.
  vztmpl: /\.tar(?:\.(gz|xz|zst|bz2))?$/,
  backup: /\.(tgz|(?:tar|vma)(?:\.(?:gz|lzo|zst|bz2))?)$/,
  snippets: /(?:)$/,
  // A compressed ISO image, backup or OVA is not a disk image.
  import: /\.(qcow2|raw|img|vmdk|vdi|vhd|vhdx|ova|ovf|(?<!\.(?:iso|vma|ova)\.)(?:gz|xz|zst|bz2|zip|tar))$/i,
};

/** Human-readable lists of the allowed extensions, for error messages. */
export const extensionHelp: Readonly<Record<FileContent, string>> = {
  iso: '.iso or .img',
  vztmpl: '.tar.gz, .tar.xz, .tar.zst, .tar.bz2 or .tar',
  backup: '.vma or .tar, with .zst, .gz, .lzo or .bz2, or .tgz',
  snippets: 'any',
  import: '.ova, .ovf, .qcow2, .raw, .img, .vmdk, .vdi, .vhd, .vhdx, .gz, .xz, .zst, .bz2, .zip or .tar',
};

/**
 * A file inside an OVA, as referenced by `import-from`, such as `local:import/web.ova/disk1.vmdk`. It is not
 * a volume itself.
 */
export interface ArchiveMember {
  /** Volume ID of the OVA. */
  readonly archive: string;
  readonly member: string;
  /** Undefined if the extension does not reveal the format, which must then be detected from the content. */
  readonly format?: ImportableFormat;
}

/** Parses a reference to a file inside an OVA. Returns undefined for any other volume ID. */
export function tryParseArchiveMember(volid: string): ArchiveMember | undefined {
  const [, archive, member] = /^([^:/]+:import\/[^/]+\.ova)\/([^/]+)$/i.exec(volid) ?? [];
  if (archive === undefined || member === undefined || !isPlainFileName(member)) return undefined;
  const format = importableFormat(member);
  return { archive, member, ...(format ? { format } : {}) };
}

/**
 * Returns the format of a volume of an `esxi` storage, named `DATACENTER/DATASTORE/PATH`. `parseVolumeName` does not
 * accept these names, so no other storage can take one for a path.
 */
export function vmwareFileFormat(name: string): 'vmx' | 'vmdk' | undefined {
  const parts = name.split('/');
  if (name.length > 1024 || parts.length < 3 || parts.some((part) => /^\.{0,2}$|\p{Cc}/u.test(part)))
    return undefined;
  return /\.vmt?x$/i.test(name) ? 'vmx' : /\.vmdk$/i.test(name) ? 'vmdk' : undefined;
}

/** Returns the importable disk format that matches the extension of `file`, if any. */
export function importableFormat(file: string): ImportableFormat | undefined {
  const extension = /\.([a-z0-9]+)$/i.exec(file)?.[1]?.toLowerCase();
  return extension === 'img' ? 'raw' : importableFormats.find((format) => format === extension);
}

/** Returns the compression or archive format that matches the extension of `file`, if any. */
export const packedFormat = (file: string): PackedFormat | undefined =>
  packedFormats.find((format) => file.toLowerCase().endsWith(`.${format}`));

/** Returns true if the extension of `file` is that of a disk image, which may be compressed or archived. */
export const isDiskImageName = (file: string): boolean =>
  (importableFormat(file) ?? packedFormat(file)) !== undefined;

/**
 * Parses the part of a volume name after the content type. Returns undefined if it is not valid for
 * `content`.
 */
export function tryParseFileName(content: FileContent, file: string): FileName | undefined {
  if (content === 'backup' && file.includes('/')) return deduplicatedBackup(file);
  if (!isPlainFileName(file)) return undefined;
  const match = extensions[content].exec(file);
  if (!match || match.index === 0) return content === 'snippets' ? snippet(file) : undefined;
  if (content === 'iso') return { kind: 'file', content, file, format: 'iso' };
  if (content === 'vztmpl') {
    const format = match[1] === undefined ? 'tar' : (`t${match[1]}` as FileFormat);
    return { kind: 'file', content, file, format };
  }
  if (content === 'snippets') return snippet(file);
  const extension = content === 'import' ? match[1]?.toLowerCase() : match[1];
  const format = extension === 'img' ? 'raw' : (extension as FileFormat);
  return { kind: 'file', content, file, format, ...(content === 'backup' ? parseBackupFileName(file) : {}) };
}

/**
 * Parses the name of a deduplicated backup, such as `vm/100/2026-01-31T23:59:59Z`. The name is the path of
 * the directory that holds the backup's chunk indexes.
 */
function deduplicatedBackup(file: string): FileName | undefined {
  const [, type, vmid, time = ''] =
    /^(vm|ct)\/([1-9]\d{2,8})\/(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)$/.exec(file) ?? [];
  const ctime = Math.floor(Date.parse(time) / 1000);
  if (type === undefined || Number.isNaN(ctime)) return undefined;
  return {
    kind: 'file',
    content: 'backup',
    file,
    format: `pbs-${type}` as FileFormat,
    vmid: Number(vmid),
    ctime,
  };
}

/** Returns true if a volume name or path refers to a VM backup rather than a container backup. */
export function isVmBackup(name: string): boolean {
  return /\.vma(?:\.\w+)?$/.test(name) || /(?:^|\/)vm\/\d+\/[\dTZ:-]+$/.test(name);
}

/** Returns true if a volume name or path refers to a deduplicated backup. */
export function isDeduplicated(name: string): boolean {
  return /(?:^|\/)(?:vm|ct)\/\d+\/[\dTZ:-]+$/.test(name);
}

function snippet(file: string): FileName {
  return { kind: 'file', content: 'snippets', file, format: 'snippet' };
}

/**
 * Extracts the VMID and creation time from a name such as `vzdump-qemu-100-2026_01_31-23_59_59.vma.zst`. A renamed
 * archive keeps its VMID as long as the name starts in the same way.
 */
function parseBackupFileName(file: string): { vmid?: number; ctime?: number } {
  const match = archiveNameStart.exec(file);
  if (!match) return {};
  const part = (index: number) => Number(match[index]);
  if (match[2] === undefined) return { vmid: part(1) };
  const time = new Date(part(2), part(3) - 1, part(4), part(5), part(6), part(7)).getTime();
  return { vmid: part(1), ctime: Math.floor(time / 1000) };
}

const archiveNameStart =
  /^vzdump-(?:qemu|lxc)-([1-9][0-9]{2,8})-(?:(\d{4})_(\d\d)_(\d\d)-(\d\d)_(\d\d)_(\d\d))?/;

const standardArchiveName =
  /^backup\/vzdump-(?:qemu|lxc)-\d+-\d{4}_\d\d_\d\d-\d\d_\d\d_\d\d\.(?:tgz|(?:tar|vma)(?:\.(?:gz|lzo|zst|bz2))?)$/;

/** Returns true unless the volume name of a backup has exactly the form that a backup run gives it. */
export function isRenamedBackup(name: string): boolean {
  return !isDeduplicated(name) && !standardArchiveName.test(name);
}

/**
 * Converts the name of an uploaded file to a safe volume file name. Strips directories and replaces unsafe
 * characters with `_`.
 */
export function sanitizeFileName(given: string): string {
  const last = given.replace(/^.*[/\\]/s, '').trim();
  return last.replace(/[^a-zA-Z0-9_.+=-]/gu, '_').replace(/^\.+/, (dots) => '_'.repeat(dots.length));
}

/**
 * Returns the file name under which an upload or download is stored. Throws `ParameterError` for `filename`
 * if the length or extension is invalid. The extension error starts with `wrong file extension`, as in the
 * public API, and lists the allowed extensions.
 */
export function uploadFileName(content: FileContent, given: string): string {
  const file = sanitizeFileName(given);
  if (file === '' || file.length > 255) {
    throw new ParameterError({
      filename: msg`[storage.fileNameLength] invalid filename: it must have 1 to 255 characters`,
    });
  }
  if (!tryParseFileName(content, file)) {
    throw new ParameterError({
      filename: msg`[storage.wrongExtension] wrong file extension: '${file}' is not valid for '${content}' (${extensionHelp[content]})`,
    });
  }
  return file;
}

/**
 * Returns true if `file` is allowed for a new volume, meaning that `uploadFileName` would not need to
 * sanitize it.
 */
export function isSafeFileName(file: string): boolean {
  return isPlainFileName(file) && sanitizeFileName(file) === file;
}

/** Sanitizes and truncates untrusted text for use in an error message. */
function printable(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern replaces control characters
  const clean = text.replace(/[\x00-\x1f\x7f-\x9f\u2028\u2029]/g, '?');
  return clean.length > 120 ? `${clean.slice(0, 120)}…` : clean;
}
