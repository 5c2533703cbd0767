/**
 * Reads pxar archives, including split archives (`.mpxar`, `.ppxar`), and converts them to tar, the format
 * that the rest of the container code consumes.
 */

import type { StoredStream } from '../../../storage/datastore/stored-stream.ts';
import { decodeName } from '../../../util/file-name.ts';
import { GrowingBuffer } from '../../../util/growing-buffer.ts';
import { tarBlockBytes, tarEnd, tarPadding } from '../../../util/tar.ts';
import type { DataRange, FileEntry, FileType } from '../../../util/tar-stream/file-entry.ts';
import { modeTypes } from '../../../util/tar-stream/file-entry.ts';
import { tarHeader } from '../../../util/tar-stream/tar-writer.ts';
import { AclReader } from './acl.ts';
import { type RecordType, recordHeader, recordTypes } from './format.ts';
import { type FileLayout, findHoles, holeBlockBytes, type Payload } from './holes.ts';

/** Maximum size of a record that is read into memory. File payloads and lookup tables can have any size. */
const maxRecordBytes = 16 * 1024 ** 2;

const typeNames = new Map<bigint, RecordType>(
  Object.entries(recordTypes).map(([name, value]) => [value, name as RecordType]),
);
const fileTypes = new Map<number, string>(Object.entries(modeTypes).map(([name, bits]) => [bits, name]));

export interface FoundFile {
  readonly entry: FileEntry;
  readonly payload?: Payload;
}

/** Small files are joined into pieces of this size, because the consumer needs a system call for each piece. */
const batchBytes = 1024 ** 2;

/**
 * Converts the files of a pxar archive to a tar stream. Without `findsAllHoles`, only holes that span whole chunks are kept,
 * which needs no additional reads. A file without a payload becomes one hole.
 */
export async function* filesAsTar(
  files: AsyncIterable<FoundFile>,
  findsAllHoles = true,
): AsyncGenerator<Buffer> {
  const batch = new GrowingBuffer();
  try {
    for await (const { entry, payload } of files) {
      if (batch.length >= batchBytes) yield batch.take();
      const { ranges, content }: FileLayout =
        findsAllHoles && payload && payload.length >= holeBlockBytes
          ? await findHoles(payload)
          : { ranges: payload ? dataRanges(payload) : [] };
      batch.append(tarHeader(entry, ranges));
      if (!payload) continue;
      for (const { offset, length } of ranges) {
        const data =
          content?.subarray(offset, offset + length) ??
          payload.stream.readIfLoaded(payload.offset + offset, length);
        if (data && batch.length + length <= 2 * batchBytes) batch.append(data);
        else {
          if (batch.length > 0) yield batch.take();
          if (!data) yield* payload.stream.pieces(payload.offset + offset, length);
          else
            for (let done = 0; done < length; done += batchBytes)
              yield data.subarray(done, done + batchBytes);
        }
      }
      batch.append(tarPadding(ranges.reduce((sum, { length }) => sum + length, 0)));
    }
  } catch (error) {
    // The files before the damage can still be restored.
    if (batch.length > 0) yield batch.take();
    throw error;
  }
  batch.append(tarEnd);
  yield batch.take();
}

/**
 * Returns the data ranges of a file, widened to whole tar blocks. Holes start wherever a chunk ends, but GNU tar
 * reads each range from the start of a block, and would put the data of all later ranges in the wrong place.
 */
function dataRanges({ stream, offset, length: size }: Payload): DataRange[] {
  return stream.ranges(offset, size).map((range) => {
    const start = range.offset - (range.offset % tarBlockBytes);
    const end = Math.min(size, Math.ceil((range.offset + range.length) / tarBlockBytes) * tarBlockBytes);
    return { offset: start, length: end - start };
  });
}

/** The bytes of a file, or of a directory with its contents. They start with the name, except for the root. */
export interface PxarItem {
  /** Path of the directory that contains the item. Absent for the root. */
  readonly parent?: string;
  readonly start: number;
  readonly end: number;
}

/** `contents` is the payload stream of a split archive. */
export async function* readPxar(
  archive: StoredStream,
  contents?: StoredStream,
  { parent, start, end }: PxarItem = { start: 0, end: archive.size },
): AsyncGenerator<FoundFile> {
  const folders = parent === undefined ? [] : [parent];
  let file = parent === undefined ? new FileBuilder('') : undefined;
  for (let place = start; place < end;) {
    const head = archive.readIfLoaded(place, recordHeader) ?? (await archive.read(place, recordHeader));
    const type = typeNames.get(head.readBigUInt64LE(0));
    const length = Number(head.readBigUInt64LE(8)) - recordHeader;
    const begin = place + recordHeader;
    place = begin + length;
    if (type === undefined || length < 0 || place > end) throw new Error('the archive is damaged');
    if (type === 'payload') {
      const entry = requireFile(file).entry(length);
      file = undefined;
      yield { entry, payload: { stream: archive, offset: begin, length } };
      continue;
    }
    if (type === 'version' || type === 'prelude') continue;
    // A directory, FIFO or socket has no record after its attributes, so the next name or goodbye record
    // completes it.
    if ((type === 'filename' || type === 'goodbye') && file) {
      const entry = file.entry();
      if (entry.type === 'folder') folders.push(entry.path);
      if (!file.isSocket) yield { entry };
      file = undefined;
    }
    if (type === 'goodbye') {
      folders.pop();
      if (folders.length === 0) return;
      continue;
    }
    if (length > maxRecordBytes) throw new Error('the archive is damaged');
    const content = archive.readIfLoaded(begin, length) ?? (await archive.read(begin, length));
    if (type === 'filename') {
      const name = decodeName(content.subarray(0, -1));
      if (name === '' || name === '.' || name === '..' || /[/\0]/.test(name))
        throw new Error('the archive has an impossible file name');
      const folder = folders.at(-1) ?? '';
      file = new FileBuilder(folder === '' ? name : `${folder}/${name}`);
    } else if (type === 'payloadRef') {
      const [offset, size] = [Number(content.readBigUInt64LE(0)), Number(content.readBigUInt64LE(8))];
      const entry = requireFile(file).entry(size);
      file = undefined;
      if (!contents) throw new Error('the contents of the archive are missing');
      yield { entry, payload: { stream: contents, offset: offset + recordHeader, length: size } };
    } else if (requireFile(file).take(type, content)) {
      const entry = requireFile(file).entry();
      file = undefined;
      yield { entry };
    }
  }
  if (parent === undefined || folders.length > 1) throw new Error('the archive ends too early');
  if (file && !file.isSocket) yield { entry: file.entry() };
}

function requireFile(file: FileBuilder | undefined): FileBuilder {
  if (file) return file;
  throw new Error('the archive is damaged');
}

/** Collects the records of a file into a `FileEntry`. */
class FileBuilder {
  private mode = 0;
  private facts = { uid: 0, gid: 0, time: { seconds: 0, nanoseconds: 0 } };
  private kind: FileType | undefined;
  private link = '';
  private device = { major: 0, minor: 0 };
  private readonly xattrs = new Map<string, Buffer>();
  private readonly acl = new AclReader();

  constructor(private readonly path: string) {}

  get isSocket(): boolean {
    return (this.mode & 0o170000) === modeTypes.socket;
  }

  /** Consumes a record. Returns true if the record completes the file. */
  take(type: RecordType, content: Buffer): boolean {
    if (type === 'entry' || type === 'oldEntry') this.readMetadata(content, type === 'oldEntry');
    else if (type === 'xattr') {
      const end = content.indexOf(0);
      this.xattrs.set(decodeName(content.subarray(0, end)), content.subarray(end + 1));
    } else if (type === 'capabilities') this.xattrs.set('security.capability', content);
    else if (type === 'symlink') this.link = decodeName(content.subarray(0, -1));
    else if (type === 'hardlink') {
      this.kind = 'hardlink';
      this.link = decodeName(content.subarray(8, -1));
    } else if (type === 'device') {
      const [major, minor] = [content.readBigUInt64LE(0), content.readBigUInt64LE(8)].map(Number);
      this.device = { major: major ?? 0, minor: minor ?? 0 };
    } else this.acl.take(type, content);
    return type === 'symlink' || type === 'hardlink' || type === 'device';
  }

  entry(size = 0): FileEntry {
    const { path, mode, link, device, xattrs } = this;
    const type = this.kind ?? (fileTypes.get(mode & 0o170000) as FileType | 'socket' | undefined);
    if (type === undefined) throw new Error('the archive has a file of an unknown type');
    return {
      path,
      type: type === 'socket' ? 'fifo' : type,
      mode: mode & 0o7777,
      size,
      link,
      device,
      xattrs,
      ...this.facts,
      ...this.acl.texts(mode),
    };
  }

  private readMetadata(content: Buffer, isOld: boolean): void {
    this.mode = Number(content.readBigUInt64LE(0));
    const [uid, gid] = [content.readUInt32LE(16), content.readUInt32LE(20)];
    const second = 1_000_000_000n;
    const old = isOld ? content.readBigUInt64LE(24) : 0n;
    const time = isOld
      ? { seconds: Number(old / second), nanoseconds: Number(old % second) }
      : { seconds: Number(content.readBigInt64LE(24)), nanoseconds: content.readUInt32LE(32) };
    this.facts = { uid, gid, time };
  }
}
