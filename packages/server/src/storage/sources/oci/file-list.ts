/** The list of an image's files, from which an update can tell what has been written since they were unpacked. */
import { readSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { encodeName } from '../../../util/file-name.ts';
import type { FileEntry } from '../../../util/tar-stream/file-entry.ts';
import type { Blob } from './blob.ts';

export interface FileVersion {
  /** As find(1) prints it. */
  readonly kind: 'f' | 'd' | 'l';
  readonly size: number;
  /** Whole seconds, because some archives store no more. */
  readonly mtime: number;
  /** CRC-32 of a small file or of a link's target. A rebuilt image gives the same content a new time. */
  readonly checksum?: number | undefined;
}

/** By path, without the leading slash. */
export type FileList = ReadonlyMap<string, FileVersion>;

/** Covers configuration files. Reading larger ones a second time would slow down every launch. */
export const maxChecksumBytes = 64 * 1024;

export const linkVersion = (target: Buffer, mtime: number): FileVersion => ({
  kind: 'l',
  size: target.length,
  mtime,
  checksum: crc32(target),
});

const buffer = Buffer.allocUnsafe(maxChecksumBytes);

/** Reads synchronously, which is several times faster for thousands of small files in the page cache. */
export function versionOf({ type, size, time, link }: FileEntry, data: Blob | undefined): FileVersion {
  if (type === 'folder') return { kind: 'd', size: 0, mtime: 0 };
  if (type === 'symlink') return linkVersion(encodeName(link), time.seconds);
  // An unprivileged container gets an empty file for a device.
  if (type !== 'file' || !data) return { kind: 'f', size: 0, mtime: time.seconds };
  const isSmall = size <= maxChecksumBytes && data.size === size;
  const content = isSmall && buffer.subarray(0, readSync(data.file.fd, buffer, 0, size, data.start));
  return { kind: 'f', size, mtime: time.seconds, checksum: content ? crc32(content) : undefined };
}

export function isSameVersion(a: FileVersion | undefined, b: FileVersion | undefined): boolean {
  if (!a || !b || a.kind !== b.kind) return a === b;
  if (a.kind === 'd') return true;
  if (a.size !== b.size) return false;
  return a.checksum === undefined || b.checksum === undefined
    ? a.mtime === b.mtime
    : a.checksum === b.checksum;
}

export const formatFileList = (files: FileList): string =>
  JSON.stringify(
    [...files].map(([path, { kind, size, mtime, checksum }]) => [path, kind, size, mtime, checksum]),
  );

/** Returns undefined if the text is damaged. */
export function parseFileList(text: string): FileList | undefined {
  try {
    const rows = JSON.parse(text) as [string, FileVersion['kind'], number, number, number | null][];
    return new Map(
      rows.map(([path, kind, size, mtime, checksum]) => [
        path,
        { kind, size, mtime, checksum: checksum ?? undefined },
      ]),
    );
  } catch {
    return undefined;
  }
}
