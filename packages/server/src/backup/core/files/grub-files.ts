/**
 * Reads files from XFS and btrfs, which 7-Zip does not support, by running GRUB's file system drivers in the
 * same sandbox.
 */
import { fstat, write } from 'node:fs';
import { mkdir, open, stat, utimes, writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { messageOf } from '@ryokan/api/errors.ts';
import { decodeName, displayName, encodeName } from '../../../util/file-name.ts';
import { notExtractedFile } from './folder-archive.ts';
import type { FoundFile } from './found-file.ts';
import { filesUnreadable, runOnImage } from './image-program.ts';
import type { Slice } from './sliced-disk.ts';
import { XfsImage } from './xfs-unwritten.ts';

const program = '/usr/bin/grub-fstest';

/** Magic strings of XFS and btrfs, with their offsets. */
const signatures = [
  { offset: 0, text: 'XFSB' },
  { offset: 0x1_00_40, text: '_BHRfS_M' },
] as const;

export async function needsGrub(image: string): Promise<boolean> {
  const file = await open(image, 'r');
  try {
    for (const { offset, text } of signatures) {
      const { buffer } = await file.read(Buffer.alloc(text.length), 0, text.length, offset);
      if (buffer.toString('latin1') === text) return true;
    }
    return false;
  } finally {
    await file.close();
  }
}

/** Returns the GRUB path of a file or directory in the image. */
const grubPath = (path: string): string => `(loop0)/${path}`;

export async function listByGrub(image: string, folder: string, signal: AbortSignal): Promise<FoundFile[]> {
  const place = grubPath(folder === '' ? '' : `${folder}/`);
  const list = async (...options: string[]) => {
    const output: Buffer[] = [];
    const onData = async (bytes: Buffer) => void output.push(bytes);
    await runOnImage(image, [program, '/image', 'ls', '--', '-a', ...options], [place], { signal, onData });
    return decodeName(Buffer.concat(output));
  };
  const found = parseGrubListings(await list('-l'), await list());
  if (!found) throw filesUnreadable(`the directory '/${displayName(folder)}' is missing or damaged`);
  return withAllNames(image, folder, found, signal);
}

/**
 * Reads the directory on XFS, to repair the names that `parseGrubListings` has split at spaces and to add the entries
 * that GRUB skips because it cannot read their inodes. On btrfs there is no second source for the names.
 */
async function withAllNames(
  image: string,
  folder: string,
  found: FoundFile[],
  signal: AbortSignal,
): Promise<FoundFile[]> {
  // Only the entries of the long listing have a time.
  const exact = found.filter(({ time }) => time !== undefined);
  const file = await open(image, 'r');
  try {
    const names = await (await XfsImage.open(file, signal))?.namesIn(folder);
    if (!names) return found;
    const known = new Set(exact.map(({ name }) => name));
    const links = names.filter((name) => !known.has(name) && isPlainName(name));
    return [...exact, ...links.map((name) => ({ name, type: 'link' as const, size: 0 }))];
  } catch (cause) {
    signal.throwIfAborted();
    throw filesUnreadable(`'/${displayName(folder)}': ${messageOf(cause)}`, cause);
  } finally {
    await file.close();
  }
}

/** A corrupt or malicious file system can contain arbitrary names. */
const isPlainName = (name: string): boolean => name !== '.' && name !== '..' && !name.includes('/');

/**
 * Combines the two listings of GRUB, neither of which is sufficient. Returns undefined if one is incomplete:
 * `grub-fstest ls` always exits with 0, but prints a final newline only if it has read the whole directory.
 *
 * `long` has entries such as `300000       20261224094006 name`. A directory has `DIR` instead of a size, and
 * a slash after its name. Symbolic links to files are listed as their targets. GRUB 2.06 leaves out all
 * other links, and GRUB 2.12 gives them question marks as their size.
 * `short` has all names in the same order, but only separates them with spaces.
 */
export function parseGrubListings(long: string, short: string): FoundFile[] | undefined {
  if (!/(?:^|\n)\n$/.test(long) || !/(?:^| )\n$/.test(short)) return undefined;
  const found: FoundFile[] = [];
  const names = ` ${short.slice(0, -1)}`;
  let position = 0;
  const addLinksUpTo = (end: number) => {
    for (const name of names.slice(position, end).split(' ').filter(Boolean))
      found.push({ name, type: 'link', size: 0 });
  };
  // A name may contain newlines, so split only where the next entry starts.
  for (const line of long === '\n' ? [] : long.slice(0, -2).split(/\n(?=(?:DIR|\d+|\?+) +\d{14} )/)) {
    const [, size, year, month, day, hour, minute, second, name = '', slash] =
      /^(DIR|\d+|\?+) +(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d) (.+?)(\/?)$/s.exec(line) ?? [];
    const start = names.indexOf(` ${name}${slash} `, position);
    if (size === undefined || start < 0) return undefined;
    addLinksUpTo(start);
    position = start + ` ${name}${slash}`.length;
    const parts = [Number(month) - 1, day, hour, minute, second].map(Number) as [number, number, number];
    const time = Date.UTC(Number(year), ...parts) / 1000;
    const type = slash ? 'folder' : size.startsWith('?') ? 'link' : 'file';
    found.push({ name, type, size: Number(size) || 0, time });
  }
  addLinksUpTo(names.length);
  return found.filter(({ name }) => isPlainName(name));
}

export async function extractByGrub(
  image: string,
  path: string,
  target: { readonly file: number } | { readonly folder: string },
  signal: AbortSignal,
): Promise<void> {
  if ('file' in target) {
    await runOnImage(image, [program, '/image', 'cat'], [grubPath(path)], { signal, stdout: target.file });
    for await (const { ranges } of preallocatedFiles(image, [path], signal))
      await writeZeros(target.file, ranges);
    return;
  }
  const hostPath = (file: string) => encodeName(`${target.folder}/${file}`);
  const files = new Map<string, FoundFile>();
  const links: string[] = [];
  const folders = [path];
  for (const folder of folders) {
    await mkdir(hostPath(folder), { recursive: true });
    for (const file of await listByGrub(image, folder, signal)) {
      if (file.type === 'folder') folders.push(`${folder}/${file.name}`);
      else if (file.type === 'link') links.push(`/${folder}/${file.name}\n`);
      else files.set(`${folder}/${file.name}`, file);
    }
  }
  if (links.length > 0) await writeFile(hostPath(`${path}/${notExtractedFile}`), encodeName(links.join('')));
  // `grub-fstest` copies only one file per invocation.
  const names = [...files.keys()].flatMap((file) => [grubPath(file), `/out/${file}`]);
  await runOnImage(image, [program, '/image', 'cp'], names, { signal, out: target.folder, namesPerRun: 2 });
  for await (const { path: file, ranges } of preallocatedFiles(image, files.keys(), signal)) {
    const output = await open(hostPath(file), 'r+');
    await writeZeros(output.fd, ranges).finally(() => output.close());
  }
  for (const [file, { size, time = 0 }] of files) {
    if ((await stat(hostPath(file))).size !== size)
      throw filesUnreadable(`'/${displayName(file)}' is incomplete`);
    await utimes(hostPath(file), time, time);
  }
}

/** Yields the files on XFS for which GRUB returns stale data instead of zeros. On btrfs, GRUB fails for such files. */
async function* preallocatedFiles(image: string, paths: Iterable<string>, signal: AbortSignal) {
  const file = await open(image, 'r');
  try {
    const xfs = await XfsImage.open(file, signal);
    if (!xfs) return;
    for (const path of paths) {
      const ranges = await xfs.unwrittenRanges(path).catch((cause: unknown) => {
        signal.throwIfAborted();
        throw filesUnreadable(`'/${displayName(path)}': ${messageOf(cause)}`, cause);
      });
      if (ranges.length > 0) yield { path, ranges };
    }
  } finally {
    await file.close();
  }
}

/** Overwrites the ranges without extending the file. */
async function writeZeros(file: number, ranges: readonly Slice[]): Promise<void> {
  const { size } = await promisify(fstat)(file);
  const zeros = Buffer.alloc(1024 ** 2);
  for (const { offset, length } of ranges)
    for (let position = offset, end = Math.min(size, offset + length); position < end;)
      position += (await promisify(write)(file, zeros, 0, Math.min(zeros.length, end - position), position))
        .bytesWritten;
}
