/** Builds NTFS images for tests. They have only a master file table, because 7-Zip reads no directory indexes. */

export interface NtfsFile {
  /** The directory must come earlier in the list. */
  readonly path: string;
  /** Content that fits in the record, or the number of clusters of a hole. Undefined for a directory. */
  readonly data?: string | number;
  /** FILE_ATTRIBUTE_* flags. */
  readonly flags?: number;
  /** Tag and data of a reparse point. */
  readonly reparse?: readonly [tag: number, data: Buffer];
  /** Name of an alternate data stream. */
  readonly stream?: string;
}

/** Size of a sector, a cluster and a record. */
const blockBytes = 4096;
const [rootRecord, firstRecord] = [5, 24];

/** Returns a structure with the given little-endian numbers, and zeros everywhere else. */
function struct(bytes: number, ...fields: [offset: number, width: number, value: number][]): Buffer {
  const data = Buffer.alloc(bytes);
  for (const [offset, width, value] of fields) data.writeUIntLE(value, offset, width);
  return data;
}

const utf16 = (text: string) => Buffer.from(text, 'utf16le');

function attribute(type: number, value: Buffer, name = ''): Buffer {
  const start = 24 + 2 * name.length;
  const bytes = Math.ceil((start + value.length) / 8) * 8;
  const head = struct(24, [0, 4, type], [4, 4, bytes], [9, 1, name.length], [10, 2, 24]);
  head.writeUInt32LE(value.length, 16);
  head.writeUInt16LE(start, 20);
  return Buffer.concat([head, utf16(name), value], bytes);
}

/** Returns the attribute for data in one run of clusters. Without `start`, the run is a hole. */
function dataRun(clusters: number, start?: number): Buffer {
  const bytes = struct(80, [0, 4, 0x80], [4, 4, 80], [8, 1, 1], [24, 4, clusters - 1], [32, 2, 72]);
  // A sparse file has compression units of 16 clusters.
  if (start === undefined) bytes.writeUInt8(4, 34);
  for (const offset of [40, 48, 56]) bytes.writeUInt32LE(clusters * blockBytes, offset);
  bytes.set(start === undefined ? [0x01, clusters] : [0x11, clusters, start], 72);
  return bytes;
}

function record(isFolder: boolean, attributes: readonly Buffer[]): Buffer {
  const body = Buffer.concat([...attributes, struct(8, [0, 4, 0xffff_ffff])]);
  const head = struct(56, [4, 2, 48], [6, 2, 2], [16, 2, 1], [20, 2, 56], [22, 2, isFolder ? 3 : 1]);
  head.write('FILE');
  head.writeUInt32LE(56 + body.length, 24);
  head.writeUInt32LE(blockBytes, 28);
  return Buffer.concat([head, body], blockBytes);
}

function fileRecord({ path, data, flags = 0, reparse, stream }: NtfsFile, parent: number): Buffer {
  const name = path.slice(path.lastIndexOf('/') + 1);
  const link = struct(66, [0, 6, parent], [6, 2, 1], [64, 1, name.length]);
  const attributes = [
    attribute(0x10, struct(48, [14, 2, 0x1db], [32, 4, flags])),
    attribute(0x30, Buffer.concat([link, utf16(name)])),
  ];
  if (data !== undefined)
    attributes.push(typeof data === 'number' ? dataRun(data) : attribute(0x80, Buffer.from(data)));
  if (stream) attributes.push(attribute(0x80, Buffer.from('stream'), stream));
  if (reparse) {
    const [tag, value] = reparse;
    attributes.push(attribute(0xc0, Buffer.concat([struct(8, [0, 4, tag], [4, 2, value.length]), value])));
  }
  return record(data === undefined, attributes);
}

/** Returns the reparse point of a junction or a relative symbolic link. */
export function ntfsLink(kind: 'junction' | 'symlink', target: string): [number, Buffer] {
  const name = utf16(`${target}\0`);
  const head = struct(8, [2, 2, name.length - 2], [4, 2, name.length], [6, 2, name.length - 2]);
  return kind === 'junction'
    ? [0xa000_0003, Buffer.concat([head, name, name])]
    : [0xa000_000c, Buffer.concat([head, struct(4, [0, 4, 1]), name, name])];
}

export function ntfsImage(files: readonly NtfsFile[]): Buffer {
  const count = firstRecord + files.length;
  const boot = struct(blockBytes, [0, 1, 0xe9], [11, 2, blockBytes], [13, 1, 1], [21, 1, 0xf8], [48, 1, 1]);
  boot.write('NTFS    ', 3);
  boot.writeUInt32LE(count + 1, 40);
  boot.writeUInt8(1, 64);
  boot.writeUInt16LE(0xaa55, 510);
  const parentOf = ({ path }: NtfsFile) => {
    const index = files.findIndex(
      (other) => other.path === path.slice(0, Math.max(0, path.lastIndexOf('/'))),
    );
    return index < 0 ? rootRecord : firstRecord + index;
  };
  return Buffer.concat([
    boot,
    Buffer.concat([record(false, [dataRun(count, 1)])], firstRecord * blockBytes),
    ...files.map((file) => fileRecord(file, parentOf(file))),
  ]);
}
