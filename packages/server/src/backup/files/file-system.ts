/**
 * Reads files from a guest's file system by running 7-Zip in a sandbox, so that the host kernel never mounts
 * data written by a guest.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { sandboxed } from '../../host/process/sandbox.ts';
import { extractByGrub, listByGrub, needsGrub } from './grub-files.ts';

export interface FoundFile {
  readonly name: string;
  readonly type: 'file' | 'folder' | 'link' | 'other';
  readonly size: number;
  /** Modification time in seconds since the epoch. */
  readonly time?: number;
}

const program = '/usr/bin/7zz';
const limits = { memory: 4 * 1024 ** 3, cpu: 600 };

/** Lists a directory of the file system in `image`, such as `etc/ssh`, or '' for the root. */
export async function listFolder(image: string, folder: string, signal: AbortSignal): Promise<FoundFile[]> {
  if (await needsGrub(image)) return listByGrub(image, folder, signal);
  const prefix = folder === '' ? '' : `${folder}/`;
  const includeArgs = folder === '' ? [] : [`-i!${prefix}*`];
  const args = ['l', '-slt', '-ba', '-sccUTF-8', ...includeArgs, `-x!${prefix}*/*`, '--', '/image'];
  const { stdout } = await runOn(image, args, signal);
  return parseListing(stdout).flatMap(({ path, ...file }) => {
    const name = path.slice(prefix.length);
    return path.startsWith(prefix) && name !== '' && !name.includes('/') ? [{ ...file, name }] : [];
  });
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
  if ('file' in target) {
    await runOn(image, ['x', '-so', '-spd', '--', '/image', path], signal, { stdout: target.file });
    return;
  }
  const args = ['x', '-y', '-spd', '-snld20', '-o/out', '--', '/image', path];
  await runOn(image, args, signal, { write: { '/out': target.folder } });
}

async function runOn(
  image: string,
  args: readonly string[],
  signal: AbortSignal,
  { stdout, write }: { readonly stdout?: number; readonly write?: Readonly<Record<string, string>> } = {},
) {
  const sandbox = { ...limits, read: { '/image': image }, ...(write ? { write } : {}) };
  const command = await sandboxed(sandbox, program, args);
  const options = { signal, waitForExitOnAbort: true, ...(stdout === undefined ? {} : { stdout }) };
  // Exit code 1 is a warning, for example about a dangling symbolic link.
  return run(command.program, command.args, { ...options, okCodes: [0, 1] }).catch((cause: unknown) => {
    if (!(cause instanceof ExecError) || signal.aborted) throw cause;
    const isUnknown = /Cannot open the file as archive|Can not open/i.test(cause.stderr);
    throw new RyokanError(
      isUnknown ? 'unsupported' : 'failed',
      isUnknown
        ? msg(
            'backup.unknownFileSystem',
          )`this file system cannot be read without its system: possible are ext2 to ext4, XFS, btrfs, NTFS, FAT, APFS, HFS+ and SquashFS. Start the VM from its backup instead (live-restore)`
        : msg('backup.fileSystemFailed')`the files in the backup cannot be read: ${lastLine(cause.stderr)}`,
      { cause },
    );
  });
}

const lastLine = (text: string): string => text.trim().split('\n').at(-1) ?? '';

interface Listed extends Omit<FoundFile, 'name'> {
  readonly path: string;
}

/** Parses a 7-Zip listing, which consists of blocks of `Key = value` lines separated by empty lines. */
export function parseListing(text: string): Listed[] {
  return text.split(/\n\n+/).flatMap((block) => {
    const values = new Map(
      block.split('\n').flatMap((line) => {
        const [, key, value] = /^([\w ]+) = ?(.*)$/.exec(line) ?? [];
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
