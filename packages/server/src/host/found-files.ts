/**
 * Gets the stats of all files in a directory with a single `find` process. Calling stat on each file is
 * several times slower. All file I/O in this process also shares a few threads, and on a hung mount each stat
 * call would block one of them.
 */
import type { Stats } from 'node:fs';
import { lstat, opendir } from 'node:fs/promises';
import { StringDecoder } from 'node:string_decoder';
import { errorCode } from './files.ts';
import { run } from './process/exec.ts';

/** File stats needed for a volume listing. */
export type FileStats = Pick<Stats, 'ino' | 'size' | 'blocks' | 'ctimeMs' | 'mtimeMs'>;

export interface FoundFile {
  /** Path relative to the searched directory. */
  readonly name: string;
  /** True for a regular file. */
  readonly isFile: boolean;
  readonly isFolder: boolean;
  readonly facts: FileStats;
}

/**
 * Returns the files and symlinks that are exactly `depth` levels below `folder`, or an empty list if `folder`
 * does not exist.
 */
export const findFiles = (folder: string, depth: number): Promise<FoundFile[]> =>
  findMatching(folder, ['-mindepth', String(depth), '-maxdepth', String(depth), '-type', 'f,l']);

/** Like `findFiles`, for any expression of find(1). */
export async function findMatching(folder: string, wanted: readonly string[]): Promise<FoundFile[]> {
  try {
    return await find(['-H', folder, '-ignore_readdir_race', ...wanted], '%P');
  } catch (error) {
    if (!['ENOENT', 'ENOTDIR'].includes(await lstat(folder).then(() => '', errorCode))) throw error;
    return [];
  }
}

/** Returns false for a missing folder too. Asking first saves the start of a program, which blocks the daemon for several ms. */
export async function hasEntries(folder: string): Promise<boolean> {
  try {
    await using entries = await opendir(folder, { bufferSize: 1 });
    return (await entries.read()) !== null;
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(errorCode(error) ?? '')) return false;
    throw error;
  }
}

/** Returns the stats of files, named by their paths. Omits those that are missing or cannot be inspected. */
export const statFiles = async (paths: readonly string[]): Promise<FoundFile[]> =>
  paths.length === 0
    ? []
    : find(['-files0-from', '-', '-maxdepth', '0'], '%p', { input: paths.join('\0'), okCodes: [0, 1] });

async function find(
  args: readonly string[],
  nameFormat: string,
  options: { readonly input?: string; readonly okCodes?: number[] } = {},
): Promise<FoundFile[]> {
  const decoder = new StringDecoder('utf8');
  const found: FoundFile[] = [];
  let rest = '';
  const onData = async (bytes: Buffer) => {
    const lines = (rest + decoder.write(bytes)).split('\0');
    rest = lines.pop() ?? '';
    for (const line of lines) found.push(parseFindLine(line));
  };
  await run('find', [...args, '-printf', `%y %i %s %b %C@ %T@ ${nameFormat}\\0`], { ...options, onData });
  return found;
}

/** Matches one line of `find` output. Timestamps can be negative on file systems whose clock was wrong. */
const line = /^(\w) (\d+) (\d+) (\d+) (-?\d+)\.(\d{9})\d* (-?\d+)\.(\d{9})\d* (.+)$/s;

function parseFindLine(text: string): FoundFile {
  const [, type, ino, size, blocks, changed, changedNs, written, writtenNs, name] = line.exec(text) ?? [];
  if (name === undefined) throw new Error(`find gave '${text}'`);
  const facts = {
    ino: Number(ino),
    size: Number(size),
    blocks: Number(blocks),
    ctimeMs: milliseconds(changed, changedNs),
    mtimeMs: milliseconds(written, writtenNs),
  };
  return { name, isFile: type === 'f', isFolder: type === 'd', facts };
}

/**
 * Converts a timestamp to ms with exactly the same result as `Stats`, because caches compare the two values.
 */
const milliseconds = (seconds: string | undefined, nanoseconds: string | undefined): number =>
  Number(seconds) * 1000 + Number(nanoseconds) / 1_000_000;
