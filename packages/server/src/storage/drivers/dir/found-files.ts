/**
 * Looks at all files of a folder with one program. A call for each file costs several times as much, and each that a dead
 * mount keeps would hold one of the few threads that all file access of this process shares.
 */
import type { Stats } from 'node:fs';
import { lstat } from 'node:fs/promises';
import { StringDecoder } from 'node:string_decoder';
import { run } from '../../../host/process/exec.ts';

/** What a list tells of a file. */
export type FileFacts = Pick<Stats, 'ino' | 'size' | 'blocks' | 'ctimeMs' | 'mtimeMs'>;

export interface FoundFile {
  /** Below the folder that was asked for. */
  readonly name: string;
  /** Else a symbolic link. */
  readonly isFile: boolean;
  readonly facts: FileFacts;
}

/** Files and symbolic links, `depth` levels below `folder`; none when that is not there. */
export async function findFiles(folder: string, depth: number): Promise<FoundFile[]> {
  const level = String(depth);
  const decoder = new StringDecoder('utf8');
  const found: FoundFile[] = [];
  let rest = '';
  const onData = async (bytes: Buffer) => {
    const lines = (rest + decoder.write(bytes)).split('\0');
    rest = lines.pop() ?? '';
    for (const line of lines) found.push(fileIn(line));
  };
  const wanted = ['-mindepth', level, '-maxdepth', level, '(', '-type', 'f', '-o', '-type', 'l', ')'];
  const shown = ['-printf', '%y %i %s %b %C@ %T@ %P\\0'];
  try {
    await run('find', ['-H', folder, '-ignore_readdir_race', ...wanted, ...shown], { onData });
  } catch (error) {
    if (await lstat(folder).catch(() => undefined)) throw error;
    return [];
  }
  return found;
}

/** Times before 1970 occur, on file systems whose clock was wrong. */
const line = /^(\w) (\d+) (\d+) (\d+) (-?\d+)\.(\d{9})\d* (-?\d+)\.(\d{9})\d* (.+)$/s;

function fileIn(text: string): FoundFile {
  const [, type, ino, size, blocks, changed, changedNs, written, writtenNs, name] = line.exec(text) ?? [];
  if (name === undefined) throw new Error(`find gave '${text}'`);
  const facts = {
    ino: Number(ino),
    size: Number(size),
    blocks: Number(blocks),
    ctimeMs: milliseconds(changed, changedNs),
    mtimeMs: milliseconds(written, writtenNs),
  };
  return { name, isFile: type === 'f', facts };
}

/** To the last bit as in `Stats`: who remembers a file compares the two. */
const milliseconds = (seconds: string | undefined, nanoseconds: string | undefined): number =>
  Number(seconds) * 1000 + Number(nanoseconds) / 1_000_000;
