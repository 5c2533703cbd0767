/**
 * Follows the backing files that a qcow2 image names. The QEMU of a VM can rewrite the headers of its own images, so the
 * names are untrusted: they must not lead the next process that opens the image to the data of someone else.
 */
import { realpath, stat } from 'node:fs/promises';
import { basename, dirname, resolve } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readImageHeader } from './image-header.ts';

/** The backing file of a live restore (backup/vm/overlays.ts). The group is the VMID. */
const servedBackup =
  /^json:\{"driver":"raw","file":\{"driver":"nbd","export":"[\w.-]+","server":\{"type":"unix","path":"[^"\\]*\/(\d+)\.restore"\}\}\}$/;

/**
 * Returns the paths of the files below `image`. Throws 'forbidden' if the image refers to a file that is not one of its
 * own layers, a template's disk on the same storage, or a file that every user of the node can read.
 */
export async function requireOwnBackingChain(image: string): Promise<string[]> {
  const chain: string[] = [];
  for (let layer = image; ; ) {
    // The program that opens the image reports a file that is missing or damaged.
    const header = await readImageHeader(layer, 'qcow2').catch(() => undefined);
    if (header?.hasDataFile) throw foreignFileError(layer, 'data-file');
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

async function mayBack(layer: string, below: string): Promise<boolean> {
  const folder = dirname(layer);
  // The devices of all guests are in one folder, while the files of each guest have their own.
  if (folder.startsWith('/dev/'))
    return dirname(below) === folder && vmidIn(below) === vmidIn(layer) && isLayer(below);
  if (dirname(below) === folder) return !/\/\d+$/.test(folder) || isLayer(below);
  if (dirname(dirname(below)) === dirname(folder) && basename(below).startsWith('base-')) return true;
  return isPublicFile(below).catch(() => false);
}

/** A guest could fill one of its raw disks with a VMDK descriptor, which names further files. */
const isLayer = (path: string): Promise<boolean> =>
  readImageHeader(path, 'qcow2').then(
    (header) => header !== undefined,
    () => true,
  );

const vmidIn = (path: string): string => /(?:vm|base)-(\d+)-/.exec(basename(path))?.[1] ?? path;

async function isPublicFile(path: string): Promise<boolean> {
  const real = await realpath(path);
  const file = await stat(real);
  // A guest's disk that has been copied in by hand may be readable, but is not public.
  if (!file.isFile() || (file.mode & 0o004) === 0 || /^\/(?:proc|sys)\/|\/images\/\d+\//.test(real))
    return false;
  for (let folder = dirname(real); folder !== '/'; folder = dirname(folder))
    if (((await stat(folder)).mode & 0o001) === 0) return false;
  return true;
}

const foreignFileError = (image: string, name: string): RyokanError =>
  new RyokanError(
    'forbidden',
    msg`[storage.foreignBackingFile] the image '${image}' refers to '${JSON.stringify(name).slice(1, -1)}', which is not part of this disk. If you have set that up yourself, merge the files with 'qemu-img convert'. Otherwise, restore the disk from a backup`,
  );
