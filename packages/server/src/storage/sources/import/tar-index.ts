/**
 * Builds an index of the members of an OVA tar archive, so that disks can be read in place without extracting
 * them. Supports POSIX.1 ustar, plus the long names and large sizes of GNU tar and pax. Archives are
 * untrusted, so anything other than a regular file with a plain name is rejected.
 */
import type { FileHandle } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { isPlainFileName } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import {
  decodePaxRecords,
  decodeTarHeader,
  decodeTarString,
  isTarEndBlock,
  tarBlockBytes,
  tarChecksum,
  tarPaddingBytes,
} from '../../../util/tar.ts';

export interface TarMember {
  /** Plain file name. If all members share one top-level directory, it is stripped. */
  readonly name: string;
  /** Byte offset of the member's data in the archive. The next field is the length of the data in bytes. */
  readonly offset: number;
  readonly size: number;
}

/** Maximum number of members. An OVA has only a descriptor, a manifest and a few disks. */
const maxMembers = 500;
/** Maximum size of a pax or GNU tar extended header, in bytes. */
const maxExtendedHeaderBytes = 64 * 1024;

/**
 * Reads the member index. `size` is the file size. Throws RyokanError 'unsupported' unless the file is a
 * valid archive of regular files.
 */
export async function readTarIndex(file: FileHandle, size: number): Promise<TarMember[]> {
  const members: TarMember[] = [];
  let extra: Extra = {};
  let position = 0;
  for (let headers = 0; position + tarBlockBytes <= size; headers++) {
    if (headers > 3 * maxMembers) throw notOva(tooManyFiles);
    const block = await readAt(file, position, tarBlockBytes);
    if (isTarEndBlock(block)) return complete(members);
    const header = decodeTarHeader(block);
    if (validNumber(header.checksum) !== tarChecksum(block))
      throw notOva(
        members.length === 0
          ? msg`[import.notTar] it is not a tar archive`
          : msg`[import.corruptedArchive] it is corrupted`,
      );
    const start = position + tarBlockBytes;
    const length = extra.size ?? validNumber(header.size);
    if (start + length > size) {
      throw notOva(
        msg`[import.truncated] the file is truncated: it ends at offset ${size}, but its data extends to offset ${start + length}. Copy it again`,
      );
    }
    position = start + length + tarPaddingBytes(length);
    const { type } = header;
    if ('xgLK'.includes(type)) {
      if (length > maxExtendedHeaderBytes)
        throw notOva(msg`[import.longHeader] it has a header that is too long`);
      // A global header does not describe an individual file.
      if (type !== 'g') extra = { ...extra, ...readExtra(type, await readAt(file, start, length)) };
      continue;
    }
    const name = (extra.name ?? header.name).replace(/^(?:\.\/)+/, '');
    extra = {};
    if (type === '5' || isMacMetadata(name)) continue;
    if (type !== '0' && type !== '\0')
      throw notOva(msg`[import.specialFile] '${name.slice(0, 80)}' is not a regular file`);
    members.push({ name, offset: start, size: length });
    if (members.length > maxMembers) throw notOva(tooManyFiles);
  }
  // Streaming tools may omit the two trailing zero blocks. A truncated file, in contrast, ends inside a
  // member or header.
  if (position !== size && size - position !== 0) throw notOva(endMissing);
  return complete(members);
}

interface Extra {
  readonly name?: string;
  readonly size?: number;
}

export const notOva = (problem: Text) =>
  new RyokanError('unsupported', msg`[import.notOva] the file is not a valid OVA: ${problem}`);

const tooManyFiles = msg`[import.manyFiles] it contains more than ${maxMembers} files`;
const endMissing = msg`[import.endMissing] the end of the file is missing. Copy it again`;
const invalidSize = msg`[import.invalidSize] it contains a file with an invalid size`;

async function readAt(file: FileHandle, position: number, length: number): Promise<Buffer> {
  const buffer = Buffer.alloc(length);
  const { bytesRead } = await file.read(buffer, 0, length, position);
  if (bytesRead < length) throw notOva(endMissing);
  return buffer;
}

function validNumber(value: number): number {
  if (!Number.isSafeInteger(value) || value < 0) throw notOva(invalidSize);
  return value;
}

/**
 * Parses an extended header. Type `L` holds the next member's long name (GNU tar), `K` holds a long link
 * target, and `x` holds pax records.
 */
function readExtra(type: string, body: Buffer): Extra {
  if (type === 'L') return { name: decodeTarString(body) };
  if (type === 'K') return {};
  const records = decodePaxRecords(body);
  if (!records) throw notOva(msg`[import.corruptedHeader] it has a corrupted header`);
  if ([...records.keys()].some((key) => key.startsWith('GNU.sparse')))
    throw notOva(msg`[import.sparseFiles] it contains sparse files. Create it without --sparse`);
  const [name, size] = [records.get('path'), records.get('size')];
  return {
    ...(name && { name: name.toString() }),
    ...(size && { size: validNumber(Number(size.toString())) }),
  };
}

/**
 * Returns true for metadata files that macOS adds, such as file attributes (`._disk.vmdk`) and Finder
 * settings (`.DS_Store`).
 */
export const isMacMetadata = (name: string): boolean =>
  /(?:^|\/)(?:\._[^/]*|\.DS_Store)$|^__MACOSX\//.test(name);

/**
 * Strips the top-level directory if all members share it, which happens when a user archives a directory
 * instead of its contents.
 */
function withoutFolder(members: readonly TarMember[]): TarMember[] {
  const folder = /^(?!\.)[^/]+\//.exec(members[0]?.name ?? '')?.[0];
  if (folder === undefined || !members.every(({ name }) => name.startsWith(folder))) return [...members];
  return members.map((member) => ({ ...member, name: member.name.slice(folder.length) }));
}

function complete(rawMembers: readonly TarMember[]): TarMember[] {
  const members = withoutFolder(rawMembers);
  const seen = new Set<string>();
  for (const { name } of members) {
    if (!isPlainFileName(name))
      throw notOva(msg`[import.memberName] '${name.slice(0, 80)}' is not a plain file name`);
    if (seen.has(name)) throw notOva(msg`[import.duplicateName] it contains two files named '${name}'`);
    seen.add(name);
  }
  if (members.length === 0) throw notOva(msg`[import.emptyArchive] it is empty`);
  return members;
}
