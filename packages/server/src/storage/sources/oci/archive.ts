/** The tar archive around an image: an OCI layout, the older layout of `docker save`, or both in one. */
import { posix } from 'node:path';
import { Readable } from 'node:stream';
import { compressionOf } from '../../../host/archive-compression.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import { tarEnd, tarPaddingBytes } from '../../../util/tar.ts';
import { readTar } from '../../../util/tar-stream/tar-reader.ts';
import { type Blob, chunksOf, decompress } from './blob.ts';
import { asDamage, damaged, ImageProblem } from './errors.ts';

const imageMember =
  /^(?:blobs\/sha\d+\/.|(?:oci-layout|index\.json|manifest\.json)$|(?:sha256:)?[0-9a-f]{64})/;
const rootMember = /^(?:bin|boot|dev|etc|home|lib|lib64|nix|opt|root|sbin|usr|var)(?:\/|$)/;

const headBytes = 64 * 1024;

/** Returns the start of the decompressed content, or as much of it as is intact. */
async function headOf(archive: Blob, signal: AbortSignal | undefined): Promise<Buffer[]> {
  const compression = await compressionOf(archive.file);
  const head: Buffer[] = [];
  let length = 0;
  const collect = async (bytes: Buffer) => {
    head.push(bytes);
    length += bytes.length;
    if (length >= headBytes) throw new ImageProblem('enough');
  };
  await decompress(archive, compression, collect, signal).catch((error: unknown) => {
    if (!(error instanceof ImageProblem)) throw error;
  });
  return head;
}

/** Tells an image from a root file system by the first members, so that a large archive need not be decompressed. */
export async function startsLikeImage(archive: Blob, signal?: AbortSignal): Promise<boolean> {
  const head = await headOf(archive, signal);
  try {
    for await (const { entry } of readTar(new ByteReader(Readable.from(head)), true)) {
      if (imageMember.test(entry.path)) return true;
      if (rootMember.test(entry.path)) return false;
    }
  } catch {
    // The head ends in the middle of the archive. tar reports real damage when it unpacks the file.
  }
  return false;
}

/** Far more than the layers and manifests of all platforms of an image. */
const maxMembers = 20_000;

/** Returns the files of an uncompressed archive by path, or undefined if it is a root file system after all. */
export async function listMembers(
  archive: Blob,
  signal?: AbortSignal,
): Promise<Map<string, Blob> | undefined> {
  const files = new Map<string, Blob>();
  const links = new Map<string, string>();
  for (let offset = 0, count = 0; offset < archive.size; count++) {
    const member = await memberAt(archive, offset, signal);
    if (!member) break;
    const { entry, data } = member;
    if (rootMember.test(entry.path)) return undefined;
    if (count >= maxMembers || entry.path.length + entry.link.length > 4096) throw damaged('too many files');
    if (entry.type === 'file') files.set(entry.path, data);
    // `docker save` stores a repeated layer as a link.
    else if (entry.type === 'hardlink') links.set(entry.path, entry.link);
    else if (entry.type === 'symlink')
      links.set(entry.path, posix.join(posix.dirname(entry.path), entry.link));
    offset = data.start + data.size + tarPaddingBytes(data.size);
  }
  for (const [path, target] of links) {
    const data = files.get(target);
    if (data) files.set(path, data);
  }
  return files;
}

/** Reads only the headers of one member, so that the layers between them are never read. */
async function memberAt({ file, size }: Blob, offset: number, signal: AbortSignal | undefined) {
  async function* rest() {
    yield* chunksOf({ file, start: offset, size: size - offset }, signal, 4096);
    yield tarEnd;
  }
  const bytes = new ByteReader(rest());
  const { done, value } = await readTar(bytes, true)
    .next()
    .catch((error: unknown) => Promise.reject(asDamage(error)));
  if (done) return undefined;
  const stored = value.ranges.reduce((sum, { length }) => sum + length, 0);
  const data = { file, start: offset + bytes.position, size: stored };
  if (data.start + stored > size) throw damaged('the file ends too early');
  return { entry: value.entry, data };
}
