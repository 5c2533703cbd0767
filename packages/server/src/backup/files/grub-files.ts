/**
 * Reads files from XFS and btrfs, which 7-Zip does not support, by running GRUB's file system drivers in the
 * same sandbox.
 */
import { mkdir, open, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { type RunOptions, run } from '../../host/process/exec.ts';
import { type Sandbox, sandboxed } from '../../host/process/sandbox.ts';
import type { FoundFile } from './file-system.ts';

const program = '/usr/bin/grub-fstest';
const limits = { memory: 4 * 1024 ** 3, cpu: 600 };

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
  const { stdout } = await grub(image, program, ['/image', 'ls', '--', '-l', place], { signal });
  return parseGrubListing(stdout);
}

/**
 * Parses lines such as `300000       20261224094006 name`. A directory has `DIR` instead of a size, and a
 * slash after its name. Symbolic links are listed as their targets.
 */
export function parseGrubListing(text: string): FoundFile[] {
  return text.split('\n').flatMap((line) => {
    const [, size, year, month, day, hour, minute, second, name = '', slash] =
      /^(DIR|\d+) +(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d) (.+?)(\/?)$/.exec(line) ?? [];
    // A corrupt or malicious file system can contain arbitrary names.
    if (size === undefined || name === '.' || name === '..' || name.includes('/')) return [];
    const parts = [Number(month) - 1, day, hour, minute, second].map(Number) as [number, number, number];
    const time = Date.UTC(Number(year), ...parts) / 1000;
    return [{ name, type: slash ? 'folder' : 'file', size: Number(size) || 0, time }];
  });
}

export async function extractByGrub(
  image: string,
  path: string,
  target: { readonly file: number } | { readonly folder: string },
  signal: AbortSignal,
): Promise<void> {
  if ('file' in target) {
    await grub(image, program, ['/image', 'cat', grubPath(path)], { signal, stdout: target.file });
    return;
  }
  const files = new Map<string, number>();
  const folders = [path];
  for (const folder of folders) {
    await mkdir(join(target.folder, folder), { recursive: true });
    for (const { name, type, time = 0 } of await listByGrub(image, folder, signal)) {
      if (type === 'folder') folders.push(`${folder}/${name}`);
      else files.set(`${folder}/${name}`, time);
    }
  }
  // `grub-fstest` copies only one file per invocation.
  const xargsArgs = ['--null', '--no-run-if-empty', '--max-args=2', '--max-procs=2', program, '/image', 'cp'];
  const input = [...files.keys()].map((file) => `${grubPath(file)}\0/out/${file}\0`).join('');
  await grub(image, '/usr/bin/xargs', xargsArgs, { signal, input }, { '/out': target.folder });
  for (const [file, time] of files) await utimes(join(target.folder, file), time, time);
}

async function grub(
  image: string,
  executable: string,
  args: readonly string[],
  options: Pick<RunOptions, 'signal' | 'stdout' | 'input'>,
  write: Sandbox['write'] = {},
) {
  const command = await sandboxed({ ...limits, read: { '/image': image }, write }, executable, args);
  return run(command.program, command.args, { ...options, waitForExitOnAbort: true });
}
