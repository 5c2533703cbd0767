/**
 * Reads files from a guest's file system by running 7-Zip in a sandbox, so that the host kernel never mounts
 * data written by a guest.
 */

import { isDeepStrictEqual } from 'node:util';
import { sevenZip } from '../../../storage/sources/uploads/seven-zip.ts';
import { decodeName } from '../../../util/file-name.ts';
import { FolderIndex } from './folder-index.ts';
import type { FileMetadata, FoundFile, MetadataLookup } from './found-file.ts';
import { extractByGrub, listByGrub, needsGrub } from './grub-files.ts';
import { runOnImage } from './image-program.ts';

/** Without this option, the alternate data streams of NTFS are appended to the content of a file. */
const noStreams = '-sns-';

/**
 * Without this option, 7-Zip searches a file system that it cannot read for any archive, and presents the files of
 * that archive as those of the file system.
 */
const noSearch = '-t*:s0';

/** Lists a directory of the file system in `image`, such as `etc/ssh`, or '' for the root. */
export async function listFolder(image: string, folder: string, signal: AbortSignal): Promise<FoundFile[]> {
  return (await scanFolders(image, signal))?.list(folder) ?? listByGrub(image, folder, signal);
}

/**
 * Lists all directories, because 7-Zip reads all of them in any case. Returns undefined for a file system that GRUB
 * reads, one directory at a time.
 */
export async function scanFolders(image: string, signal: AbortSignal): Promise<FolderIndex | undefined> {
  if (await needsGrub(image)) return undefined;
  const index = new FolderIndex();
  await forEachListed(image, ['--', '/image'], signal, ({ path, metadata: _metadata, ...file }) =>
    index.add(path, file),
  );
  return index;
}

async function forEachListed(
  image: string,
  args: readonly string[],
  signal: AbortSignal,
  visit: (file: Listed) => void,
): Promise<void> {
  const take = (blocks: Buffer) => {
    for (const file of parseListing(decodeName(blocks))) visit(file);
  };
  // Parse the listing as it arrives, because it is many times larger than the result.
  let rest: Buffer = Buffer.alloc(0);
  const onData = async (bytes: Buffer) => {
    const pending = Buffer.concat([rest, bytes]);
    const end = pending.lastIndexOf('\n\n') + 1;
    take(pending.subarray(0, end));
    rest = pending.subarray(end);
  };
  const command = [sevenZip(), 'l', '-slt', '-ba', '-sccUTF-8', noStreams, noSearch];
  await runOnImage(image, command, args, { signal, onData });
  take(rest);
}

async function readMetadata(image: string, folder: string, signal: AbortSignal): Promise<MetadataLookup> {
  const found = new Map<string, FileMetadata | undefined>();
  await forEachListed(image, ['-spd', '--', '/image', folder], signal, ({ path, metadata }) => {
    // A line break is listed as `_`, so two files can have the same listed path. Use only what is true for both.
    const isAmbiguous = found.has(path) && !isDeepStrictEqual(found.get(path), metadata);
    found.set(path, isAmbiguous ? undefined : metadata);
  });
  return (path) => found.get(`${folder}${path}`.replaceAll('\n', '_'));
}

/**
 * Writes a file's content to the file descriptor `target.file`, or extracts a directory recursively into
 * `target.folder`. For a directory, returns the metadata that the extracted files lack, if it is available.
 */
export async function extract(
  image: string,
  path: string,
  target: { readonly file: number } | { readonly folder: string },
  signal: AbortSignal,
): Promise<MetadataLookup | undefined> {
  if (await needsGrub(image)) {
    await extractByGrub(image, path, target, signal);
    return undefined;
  }
  const [args, output] =
    'file' in target
      ? [['-so'], { stdout: target.file }]
      : // `-aou` renames a file instead of overwriting another. On NTFS, `a\b` is also extracted as `a_b`.
        [['-y', '-aou', '-snld20', '-o/out'], { out: target.folder }];
  const command = [sevenZip(), 'x', '-spd', noStreams, noSearch, ...args, '--', '/image'];
  await runOnImage(image, command, [path], { signal, ...output });
  return 'folder' in target ? readMetadata(image, path, signal) : undefined;
}

interface Listed extends Omit<FoundFile, 'name'> {
  readonly path: string;
  readonly metadata?: FileMetadata;
}

function metadataIn(values: ReadonlyMap<string, string>): Pick<Listed, 'metadata'> {
  const [, type = '', permissions] = /^([-dlbcps])([-rwxsStT]{9})$/.exec(values.get('Mode') ?? '') ?? [];
  if (permissions === undefined) return {};
  const mode = Number.parseInt(permissions.replace(/[-ST]/g, '0').replace(/[^0]/g, '1'), 2);
  const id = (key: string) => Number(values.get(key)) >>> 0;
  return {
    metadata: { uid: id('User ID'), gid: id('Group ID'), mode, isPlaceholder: 'bcps'.includes(type) },
  };
}

/**
 * Recognizes the entries of NTFS whose data stream is not their content. 7-Zip returns that stream without an error:
 * zeros for a file that is deduplicated, compressed by CompactOS or only in the cloud, and ciphertext for EFS.
 */
function ntfsOverrides(values: ReadonlyMap<string, string>): Partial<Listed> {
  if (!values.has('Alternate Stream') || values.has('Mode')) return {};
  // One letter per flag: D is a directory, E encrypted, L a reparse point, O offline and s sparse.
  const flags = values.get('Attributes') ?? '';
  // The target of a link, or the tag and length of any other reparse point, such as `WOF:16 0100…`.
  const reparse = values.get('Link') ?? '';
  if (reparse !== '' && !/^[A-Z_\d]{3,}(?::[\dA-F]{8})?:\d+(?: |$)/.test(reparse))
    return { type: 'link', isUnreadable: true };
  const isLocalCloudFile = /^REPARSE:9000.01A:/.test(reparse) && !/[sO]/.test(flags);
  const isStub = (reparse !== '' || flags.includes('L')) && !isLocalCloudFile;
  if (flags.includes('D') || !(isStub || flags.includes('E'))) return {};
  return { isUnreadable: true, metadata: { isPlaceholder: true } };
}

/** Parses a 7-Zip listing, which consists of blocks of `Key = value` lines separated by empty lines. */
export function parseListing(text: string): Listed[] {
  return text.split(/\n\n+/).flatMap((block) => {
    const values = new Map<string, string>();
    for (const line of block.split('\n')) {
      const end = line.indexOf(' =');
      if (end > 0) values.set(line.slice(0, end), line.slice(end + 3));
    }
    const path = values.get('Path');
    if (!path) return [];
    const mode = values.get('Mode') ?? '';
    const type = values.get('Symbolic Link')
      ? ('link' as const)
      : values.get('Folder') === '+' || mode.startsWith('d')
        ? ('folder' as const)
        : /^[bcps]/.test(mode)
          ? ('other' as const)
          : ('file' as const);
    // The sandbox has no time zone configured, so timestamps are in UTC.
    const time = Date.parse(`${values.get('Modified')?.slice(0, 19).replace(' ', 'T')}Z`);
    return [
      {
        path,
        type,
        size: Number(values.get('Size') || 0),
        ...metadataIn(values),
        ...ntfsOverrides(values),
        ...(Number.isNaN(time) ? {} : { time: Math.floor(time / 1000) }),
      },
    ];
  });
}
