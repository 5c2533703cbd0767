/**
 * Reads files from a guest's file system by running 7-Zip in a sandbox, so that the host kernel never mounts
 * data written by a guest.
 */
import { existsSync } from 'node:fs';
import { decodeName } from '../../util/file-name.ts';
import { extractByGrub, listByGrub, needsGrub } from './grub-files.ts';
import { runOnImage } from './image-program.ts';

export interface FoundFile {
  /** May contain any bytes; see util/file-name.ts. */
  readonly name: string;
  readonly type: 'file' | 'folder' | 'link' | 'other';
  readonly size: number;
  /** Modification time in seconds since the epoch. */
  readonly time?: number;
}

/** Debian 13 has no `7zz`, and its /usr/bin/7z is a shell script, which cannot run in the sandbox. */
export const sevenZip = (): string => (existsSync('/usr/lib/7zip/7z') ? '/usr/lib/7zip/7z' : '/usr/bin/7zz');

/** Without this option, the alternate data streams of NTFS are appended to the content of a file. */
const noStreams = '-sns-';

/**
 * Without this option, 7-Zip searches a file system that it cannot read for any archive, and presents the files of
 * that archive as those of the file system.
 */
const noSearch = '-t*:s0';

/** Lists a directory of the file system in `image`, such as `etc/ssh`, or '' for the root. */
export async function listFolder(image: string, folder: string, signal: AbortSignal): Promise<FoundFile[]> {
  if (await needsGrub(image)) return listByGrub(image, folder, signal);
  const prefix = folder === '' ? '' : `${folder}/`;
  // 7-Zip prints a line break in a name as `_`, but matches patterns against the real name.
  const pattern = prefix.replaceAll('_', '?');
  const includeArgs = folder === '' ? [] : [`-i!${pattern}*`];
  const found: FoundFile[] = [];
  const take = (blocks: Buffer) => {
    for (const { path, ...file } of parseListing(decodeName(blocks))) {
      const name = path.slice(prefix.length);
      if (path.startsWith(prefix) && name !== '' && !name.includes('/')) found.push({ ...file, name });
    }
  };
  // Parse the listing as it arrives, because it is many times larger than the result.
  let rest: Buffer = Buffer.alloc(0);
  const onData = async (bytes: Buffer) => {
    const pending = Buffer.concat([rest, bytes]);
    const end = pending.lastIndexOf('\n\n') + 1;
    take(pending.subarray(0, end));
    rest = pending.subarray(end);
  };
  const args = [noSearch, ...includeArgs, `-x!${pattern}*/*`, '--', '/image'];
  await runOnImage(image, [sevenZip(), 'l', '-slt', '-ba', '-sccUTF-8', noStreams], args, { signal, onData });
  take(rest);
  return found;
}

/**
 * Writes a file's content to the file descriptor `target.file`, or extracts a directory recursively into
 * `target.folder`.
 */
export async function extract(
  image: string,
  path: string,
  target: { readonly file: number } | { readonly folder: string },
  signal: AbortSignal,
): Promise<void> {
  if (await needsGrub(image)) return extractByGrub(image, path, target, signal);
  const [args, output] =
    'file' in target
      ? [['-so'], { stdout: target.file }]
      : [['-y', '-snld20', '-o/out'], { out: target.folder }];
  const command = [sevenZip(), 'x', '-spd', noStreams, noSearch, ...args, '--', '/image'];
  await runOnImage(image, command, [path], { signal, ...output });
}

interface Listed extends Omit<FoundFile, 'name'> {
  readonly path: string;
}

/** Parses a 7-Zip listing, which consists of blocks of `Key = value` lines separated by empty lines. */
export function parseListing(text: string): Listed[] {
  return text.split(/\n\n+/).flatMap((block) => {
    const values = new Map(
      block.split('\n').flatMap((line) => {
        const [, key, value] = /^([\w ]+) = ?(.*)$/s.exec(line) ?? [];
        return key === undefined ? [] : [[key, value ?? ''] as const];
      }),
    );
    const path = values.get('Path');
    if (!path) return [];
    const mode = values.get('Mode') ?? values.get('Attributes') ?? '';
    const type = values.get('Symbolic Link')
      ? ('link' as const)
      : values.get('Folder') === '+' || /^D|^d/.test(mode)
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
        ...(Number.isNaN(time) ? {} : { time: Math.floor(time / 1000) }),
      },
    ];
  });
}
