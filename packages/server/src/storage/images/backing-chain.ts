/**
 * Checks the other files that an image names. The QEMU of a VM can rewrite the headers of its own images, so the names
 * are untrusted: they must not lead the next process that opens the image to the data of someone else.
 */
import { realpath, stat } from 'node:fs/promises';
import { basename, dirname, resolve } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { createAttribute, readAttribute, removeAttribute } from '../../host/native/extended-attributes.ts';
import type { QemuBlockSource } from '../core/block-layers.ts';
import { readImageHeader } from './image-header.ts';
import { foreignVmdkReference } from './vmdk-references.ts';

/** The backing file of a live restore (backup/vm/overlays.ts). The group is the VMID. */
const servedBackup =
  /^json:\{"driver":"raw","file":\{"driver":"nbd","export":"[\w.-]+","server":\{"type":"unix","path":"[^"\\]*\/(\d+)\.restore"\}\}\}$/;

/**
 * Names the template below an image. Only a process with CAP_SYS_ADMIN can change a `trusted` attribute, and it stays
 * with the file through renames. NFS and SMB do not store it.
 */
const baseAttribute = 'trusted.ryokan.base';
const noBase = 'none';

type BackingRule = (layer: string, below: string) => boolean | Promise<boolean>;

/**
 * Returns the paths of the files below a volume, or below one of its snapshots. Throws 'forbidden' unless they are the
 * volume's own snapshot layers and the base that its ID names. If it names none, or with 'any-base', that may be any
 * template on the storage. In both cases, it must be the one that `recordBase` has recorded, if there is a record.
 */
export async function requireVolumeChain(
  volid: string,
  { source: { filename }, format }: { readonly source: QemuBlockSource; readonly format: string },
  bases: 'named-base' | 'any-base' = 'named-base',
): Promise<string[]> {
  if (typeof filename !== 'string') return [];
  if (format === 'vmdk') await assertOwnExtents(filename);
  if (format !== 'qcow2') return [];
  const volume = parseVolumeName(parseVolumeId(volid).name);
  if (volume.kind !== 'image') return requireFileChain(filename);
  const folder = dirname(filename);
  const base = volume.base && resolve(folder, '..', String(volume.base.vmid), volume.base.file);
  // A linked clone may be attached by its ID without the base.
  const acceptsAnyBase = volume.folder && (bases === 'any-base' || !base);
  const chain = await followChain(filename, (layer, below) => {
    // No QEMU can write to the disk of a template, which may itself be a linked clone.
    if (dirname(layer) !== folder) return layer.endsWith('.qcow2') && isSiblingBase(layer, below);
    if (below === base || (acceptsAnyBase && isSiblingBase(layer, below))) return true;
    return dirname(below) === folder && isLayerName(basename(below), volume.file) && isQcow2(below);
  });
  await assertRecordedBases([filename, ...chain]);
  return chain;
}

/** Records the template below a qcow2 volume, or that it has none. Call this before a QEMU may write to the file. */
export async function recordBase(image: string): Promise<void> {
  const folder = dirname(image);
  if (!/\/\d+$/.test(folder) || (await readAttribute(image, baseAttribute)) !== undefined) return;
  const files = [image, ...(await followChain(image, () => true))];
  const base = baseOf(files, 0) ?? noBase;
  // The chain also ends at a file that could not be read, which may have a base.
  if (base === noBase && !(await isBottom(files.at(-1) ?? image))) return;
  // A merge makes lower layers writable too. The top comes last, because its record makes later calls skip them.
  for (const layer of files.filter((file) => dirname(file) === folder).reverse())
    await createAttribute(layer, baseAttribute, base);
}

async function isBottom(layer: string): Promise<boolean> {
  const header = await readImageHeader(layer, 'qcow2').catch(() => undefined);
  return header !== undefined && (header.backingFile === undefined || servedBackup.test(header.backingFile));
}

/** Call this before a linked clone is pointed to the new name of its base. Its next start records that name. */
export async function forgetBase(layer: string): Promise<void> {
  if (((await readAttribute(layer, baseAttribute)) ?? noBase) !== noBase)
    await removeAttribute(Buffer.from(layer), baseAttribute);
}

/** Returns the first file below `files[index]` that is in another guest's folder, as `VMID/NAME`. */
function baseOf(files: readonly string[], index: number): string | undefined {
  const base = files.slice(index).find((file) => dirname(file) !== dirname(files[index] ?? ''));
  return base?.split('/').slice(-2).join('/');
}

/** Also checks the templates in the chain, whose headers may have been rewritten before they became templates. */
async function assertRecordedBases(files: readonly string[]): Promise<void> {
  for (const [index, file] of files.entries()) {
    const base = baseOf(files, index);
    if (base === undefined) return;
    if (((await readAttribute(file, baseAttribute)) ?? base) !== base) throw foreignFileError(file, base);
  }
}

/**
 * Like `requireVolumeChain`, for an image that has no volume ID or has been checked by it already. Accepts files in the
 * same folder, the disks of templates on the same storage, and files that every user of the node can read.
 */
export const requireFileChain = (image: string): Promise<string[]> => followChain(image, mayBackFile);

async function followChain(image: string, mayBack: BackingRule): Promise<string[]> {
  const chain: string[] = [];
  for (let layer = image; ;) {
    // The program that opens the image reports a file that is missing or damaged.
    const header = await readImageHeader(layer, 'qcow2').catch(() => undefined);
    if (header?.hasDataFile) throw foreignFileError(layer, 'data-file');
    if (layer !== image && layer.endsWith('.vmdk')) await assertOwnExtents(layer);
    const name = header?.backingFile;
    if (name === undefined || servedBackup.exec(name)?.[1] === basename(dirname(image))) break;
    const below = resolve(dirname(layer), name);
    // QEMU takes a name with a colon for a protocol, and resolves `..` after symlinks, unlike `resolve`.
    const isPlain = !/^[^/]*:/.test(name) && !name.includes('/../');
    if (!isPlain || chain.includes(below) || !(await mayBack(layer, below)))
      throw foreignFileError(layer, name);
    chain.push(below);
    layer = below;
  }
  return chain;
}

async function assertOwnExtents(image: string): Promise<void> {
  const name = await foreignVmdkReference(image).catch(() => undefined);
  if (name !== undefined) throw foreignFileError(image, name);
}

/** The names of snapshot layers in a folder and on LVM. */
const isLayerName = (name: string, image: string): boolean =>
  (name.startsWith('snap-') && name.endsWith(`-${image}`)) ||
  name.startsWith(`snap_${basename(image, '.qcow2')}_`);

const isSiblingBase = (layer: string, below: string): boolean =>
  dirname(dirname(below)) === dirname(dirname(layer)) && basename(below).startsWith('base-');

async function mayBackFile(layer: string, below: string): Promise<boolean> {
  const folder = dirname(layer);
  // The devices of all guests are in one folder, while the files of each guest have their own.
  if (folder.startsWith('/dev/'))
    return dirname(below) === folder && vmidIn(below) === vmidIn(layer) && isQcow2(below);
  if (dirname(below) === folder) return !/\/\d+$/.test(folder) || isQcow2(below);
  return isSiblingBase(layer, below) || isPublicFile(below).catch(() => false);
}

/** A guest could fill one of its files with a VMDK descriptor, which names further files. */
const isQcow2 = (path: string): Promise<boolean> =>
  readImageHeader(path, 'qcow2').then(
    (header) => header !== undefined,
    () => true,
  );

const vmidIn = (path: string): string => /(?:vm|base)-(\d+)-/.exec(basename(path))?.[1] ?? path;

async function isPublicFile(path: string): Promise<boolean> {
  const real = await realpath(path);
  const file = await stat(real);
  // A guest's disk or backup that has been copied in by hand may be readable, but is not public.
  const isPrivate = /^\/(?:proc|sys)\/|\/images\/\d+\/|\/vzdump-[^/]+$/.test(real);
  if (!file.isFile() || (file.mode & 0o004) === 0 || isPrivate) return false;
  for (let folder = dirname(real); folder !== '/'; folder = dirname(folder))
    if (((await stat(folder)).mode & 0o001) === 0) return false;
  return true;
}

const foreignFileError = (image: string, name: string): RyokanError =>
  new RyokanError(
    'forbidden',
    msg`[storage.foreignBackingFile] the image '${image}' refers to '${JSON.stringify(name).slice(1, -1)}', which is not part of this disk. If you have set up the reference yourself, merge the files with 'qemu-img convert'. Otherwise, restore the disk from a backup`,
  );
