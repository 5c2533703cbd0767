/**
 * Reads pages of lines from text files of any size, at a cost proportional to the page rather than the file.
 * The first read of a large file builds a line index in small chunks to avoid blocking the event loop. Later
 * reads reuse the index.
 */
import { closeSync, createReadStream, fstatSync, openSync, readSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { StringDecoder } from 'node:string_decoder';
import { boundedCache } from '../util/bounded-cache.ts';
import { errorCode } from './files.ts';

export interface LinePage {
  readonly lines: string[];
  /** Number of lines in the whole file. */
  readonly total: number;
}

/** Read size in bytes. */
const chunkSize = 256 * 1024;
/** Number of bytes indexed per step, which takes about a millisecond. */
const indexChunkBytes = 1024 * 1024;
/** Maximum page size. More would be too much for a user to read or for a response to carry. */
const maxPageBytes = 16 * 1024 * 1024;
/** The index stores the offset of every Nth line. */
const step = 1000;
/** Maximum number of cached line indexes. */
const maxCachedIndexes = 16;

/** Line index of an append-only file. */
interface LineIndex {
  readonly inode: number;
  /** Byte offsets of lines 0, `step`, 2 * `step` and so on. */
  readonly marks: number[];
  /** Number of complete lines before the byte offset `counted`. */
  lines: number;
  counted: number;
}

const indexes = boundedCache<string, LineIndex>(maxCachedIndexes);

/**
 * Returns up to `limit` lines from the zero-based line `start`. A `limit` of 0 means no limit. A page is cut
 * off at 16 MiB, and the caller can request the rest as another page. A missing file counts as empty.
 */
export async function readLines(path: string, start: number, limit: number): Promise<LinePage> {
  let file: FileHandle;
  try {
    file = await open(path, 'r');
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return { lines: [], total: 0 };
    throw error;
  }
  try {
    const { size, ino } = await file.stat();
    if (size <= chunkSize) return pageOfText(await file.readFile('utf8'), start, limit);
    const index = await indexOf(path, file, size, ino);
    const tail = index.counted < size ? 1 : 0;
    const total = index.lines + tail;
    return { lines: start >= total ? [] : await linesFrom(file, index, size, start, limit), total };
  } finally {
    await file.close();
  }
}

function pageOfText(text: string, start: number, limit: number): LinePage {
  const lines = text.split('\n');
  if (lines.at(-1) === '') lines.pop();
  return { lines: lines.slice(start, limit === 0 ? undefined : start + limit), total: lines.length };
}

/** Returns the file's line index, extended to cover data appended since the last call. */
async function indexOf(path: string, file: FileHandle, size: number, inode: number): Promise<LineIndex> {
  const cached = indexes.get(path);
  const isSame = cached !== undefined && cached.inode === inode && cached.counted <= size;
  // Work on a copy, so that concurrent calls do not both extend the same index.
  const index: LineIndex = isSame
    ? { ...cached, marks: [...cached.marks] }
    : { inode, marks: [0], lines: 0, counted: 0 };
  const read = (buffer: Buffer, at: number): Promise<{ buffer: Buffer; bytesRead: number }> =>
    file.read(buffer, 0, Math.min(buffer.length, Math.max(0, size - at)), at);
  // Read the next chunk while scanning the current one.
  let next = read(Buffer.allocUnsafe(indexChunkBytes), index.counted);
  let spare: Buffer = Buffer.allocUnsafe(indexChunkBytes);
  for (let at = index.counted; ;) {
    const { buffer, bytesRead } = await next;
    if (bytesRead === 0) break;
    next = read(spare, at + bytesRead);
    spare = buffer;
    for (let end = buffer.indexOf(10); end >= 0 && end < bytesRead; end = buffer.indexOf(10, end + 1)) {
      index.lines++;
      index.counted = at + end + 1;
      if (index.lines % step === 0) index.marks.push(index.counted);
    }
    at += bytesRead;
  }
  indexes.set(path, index);
  return index;
}

async function linesFrom(
  file: FileHandle,
  { marks }: LineIndex,
  size: number,
  start: number,
  limit: number,
): Promise<string[]> {
  const from = await skipLines(file, marks[Math.floor(start / step)] ?? 0, size, start % step);
  const furthest = Math.min(size, from + maxPageBytes);
  const to = limit === 0 ? furthest : await skipLines(file, from, furthest, limit);
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(to - from), 0, to - from, from);
  const lines = buffer.toString('utf8', 0, bytesRead).split('\n');
  const rest = lines.pop() ?? '';
  // Leave a line cut off by the size limit for the next page, unless it is longer than a whole page.
  if (rest !== '' && (to === size || lines.length === 0)) lines.push(rest);
  return lines;
}

/**
 * Returns the offset just past the next `count` newlines after `from`, or `to` if there are not that many.
 */
async function skipLines(file: FileHandle, from: number, to: number, count: number): Promise<number> {
  const buffer = Buffer.allocUnsafe(chunkSize);
  let left = count;
  for (let at = from; at < to && left > 0;) {
    const { bytesRead } = await file.read(buffer, 0, Math.min(chunkSize, to - at), at);
    if (bytesRead === 0) break;
    for (let end = buffer.indexOf(10); end >= 0 && end < bytesRead; end = buffer.indexOf(10, end + 1)) {
      if (--left === 0) return at + end + 1;
    }
    at += bytesRead;
  }
  return left > 0 ? to : from;
}

/**
 * Calls `onLine` for each line of a file, reading in chunks to avoid blocking the event loop. A missing file
 * counts as empty.
 */
export async function eachLine(path: string, onLine: (line: string) => void): Promise<void> {
  const decoder = new StringDecoder('utf8');
  let rest = '';
  try {
    for await (const chunk of createReadStream(path, { highWaterMark: chunkSize })) {
      const lines = (rest + decoder.write(chunk as Buffer)).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) onLine(line);
    }
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error;
  }
  if (rest !== '') onLine(rest);
}

/**
 * Returns a file's content after byte offset `from`, limited to the last `limit` bytes. Returns '' if the
 * file is missing or has no such content. A file that is shorter than `from` has been rotated, so all of it is new.
 */
export function readTail(path: string, from: number, limit = 64 * 1024): string {
  let file: number;
  try {
    file = openSync(path, 'r');
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return '';
    throw error;
  }
  try {
    const { size } = fstatSync(file);
    const begin = Math.max(from > size ? 0 : from, size - limit);
    if (begin >= size) return '';
    const buffer = Buffer.alloc(size - begin);
    return buffer.toString('utf8', 0, readSync(file, buffer, 0, buffer.length, begin));
  } finally {
    closeSync(file);
  }
}
