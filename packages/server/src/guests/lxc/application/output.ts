/**
 * The log of an application's output. LXC's monitor process writes it, so nothing is lost while the daemon is down.
 * When the file is full, LXC renames it to `NAME.1` and begins a new one.
 *
 * The output can contain secrets, and reading it requires VM.Console. It is therefore never copied into a task log or
 * an error, which auditors read and which reach the timeline, findings and notifications.
 */
import { createHash } from 'node:crypto';
import { closeSync, fstatSync, mkdirSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { errorCode, readDirOrEmpty, removeFiles } from '../../../host/files.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { identityOf } from '../../core/identity.ts';

export const maxOutputFileBytes = 2 * 1024 ** 2;
/** Maximum size of one response. */
const maxReadBytes = 512 * 1024;

export interface Output {
  /** Plain text, without carriage returns, colors or other control characters. */
  readonly text: string;
  /** Position after `text`. */
  readonly cursor: string;
}

const folderOf = (paths: DataPaths) => join(paths.log, 'applications');

/** The name includes the guest's identity, so that a later guest with this VMID cannot read the log. */
export function outputPath(
  paths: DataPaths,
  vmid: number,
  { meta = '' }: { readonly meta?: string },
): string {
  const { uid, fingerprint } = identityOf({ meta });
  const id = createHash('sha256').update(uid ?? fingerprint);
  return join(folderOf(paths), `${vmid}-${id.digest('hex').slice(0, 16)}`);
}

/** Removes the logs of this VMID, except for the one at `kept`. */
export function removeOutput(paths: DataPaths, vmid: number, kept?: string): void {
  const logs = readDirOrEmpty(folderOf(paths)).filter((name) => name.startsWith(`${vmid}-`));
  const files = logs.map((name) => join(folderOf(paths), name));
  removeFiles(files.filter((path) => path !== kept && path !== `${kept}.1`));
}

/** Returns the path of the log for the next run. */
export function prepareOutput(paths: DataPaths, vmid: number, config: { readonly meta?: string }): string {
  const path = outputPath(paths, vmid, config);
  mkdirSync(folderOf(paths), { recursive: true, mode: 0o700 });
  removeOutput(paths, vmid, path);
  return path;
}

interface LogFile {
  readonly fd: number;
  /** A new file can reuse the inode of the one that a rotation has just replaced, so this includes its birth time. */
  readonly id: string;
  readonly size: number;
}

function openFile(path: string): LogFile[] {
  try {
    const fd = openSync(path, 'r');
    const { ino, birthtimeNs, size } = fstatSync(fd, { bigint: true });
    return [{ fd, id: `${ino}-${birthtimeNs}`, size: Number(size) }];
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return [];
    throw error;
  }
}

/**
 * Returns the output after `cursor`, or the last `lines` lines of it. If the cursor's file has been rotated away, the
 * output resumes at the oldest line. Without `lines`, one call may not reach the end.
 */
export function readOutput(
  path: string,
  { cursor = '', lines }: { readonly cursor?: string | undefined; readonly lines?: number | undefined },
): Output {
  // In this order, a rotation between the two calls yields the same file twice instead of a gap.
  const opened = [...openFile(path), ...openFile(`${path}.1`)].reverse();
  try {
    const files = opened.filter(({ id }, index) => id !== opened[index + 1]?.id);
    const total = files.reduce((sum, { size }) => sum + size, 0);
    const from = Math.max(offsetOf(files, cursor), lines === undefined ? 0 : total - maxReadBytes);
    const bytes = withoutPartialCharacter(readRange(files, from, Math.min(total, from + maxReadBytes)));
    const text = plainText(bytes.toString('utf8'));
    return {
      text: lines === undefined ? text : lastLines(text, lines),
      cursor: cursorAt(files, from + bytes.length),
    };
  } finally {
    for (const { fd } of opened) closeSync(fd);
  }
}

/** Offsets count from the start of the oldest file. */
function offsetOf(files: readonly LogFile[], cursor: string): number {
  const [id, offset] = cursor.split(':');
  let before = 0;
  for (const file of files) {
    if (file.id === id) return before + Math.min(Number(offset) || 0, file.size);
    before += file.size;
  }
  return 0;
}

function cursorAt([file, ...newer]: readonly LogFile[], offset: number): string {
  if (!file) return '0:0';
  return offset < file.size || newer.length === 0
    ? `${file.id}:${offset}`
    : cursorAt(newer, offset - file.size);
}

function readRange(files: readonly LogFile[], from: number, to: number): Buffer {
  const bytes = Buffer.alloc(to - from);
  let before = 0;
  for (const { fd, size } of files) {
    const [start, end] = [Math.max(from, before), Math.min(to, before + size)];
    if (start < end) readSync(fd, bytes, start - from, end - start, start - before);
    before += size;
  }
  return bytes;
}

/** Leaves an incomplete UTF-8 sequence at the end to the next read. */
function withoutPartialCharacter(bytes: Buffer): Buffer {
  for (let back = 1; back <= Math.min(3, bytes.length); back++) {
    const byte = bytes.readUInt8(bytes.length - back);
    if (byte >> 6 === 0b10) continue;
    const length = Math.clz32(~byte << 24);
    return length > back ? bytes.subarray(0, -back) : bytes;
  }
  return bytes;
}

/** The text is shown in terminals, which a program must not be able to control. */
const plainText = (text: string): string =>
  // biome-ignore lint/suspicious/noControlCharactersInRegex: matches the control sequences of ECMA-48
  text.replace(/\x1b\[[0-?]{0,32}[ -/]{0,4}[@-~]|[^\n\t\P{Cc}]/gu, '');

const lastLines = (text: string, count: number): string =>
  count === 0
    ? ''
    : text
        .split(/(?<=\n)/)
        .slice(-count)
        .join('');
