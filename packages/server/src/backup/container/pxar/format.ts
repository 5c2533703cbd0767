/**
 * Defines pxar, the file archive format of Proxmox Backup Server. Each record has a 16-byte header (type and
 * total length including the header) followed by its content. The constants come from pxar/src/format/mod.rs.
 */
import { GrowingBuffer } from '../../../util/growing-buffer.ts';

export const recordTypes = {
  version: 0x730f6c75df16a40dn,
  prelude: 0xe309d79d9f7b771bn,
  entry: 0xd5956474e588acefn,
  oldEntry: 0x11da850a1c1cceffn,
  filename: 0x16701121063917b3n,
  xattr: 0x0dab0229b57dcd03n,
  aclUser: 0x2ce8540a457d55b8n,
  aclGroup: 0x136e3eceb04c03abn,
  aclGroupObj: 0x10868031e9582876n,
  aclDefault: 0xbbbb13415a6896f5n,
  aclDefaultUser: 0xc89357b40532cd1fn,
  aclDefaultGroup: 0xf90a8a5816038ffen,
  capabilities: 0x2da9dd9db5f7fb67n,
  quotaProject: 0xe07540e82f7d1cbbn,
  symlink: 0x27f971e7dbf5dc5fn,
  hardlink: 0x51269c8422bd7275n,
  device: 0x9fc9e906586d5ce9n,
  payload: 0x28147a1b0b7c1a25n,
  payloadRef: 0x419d3d6bc4ba977en,
  goodbye: 0x2fec4fa642d5731dn,
} as const;
export type RecordType = keyof typeof recordTypes;

export const tailMarker = 0xef5eed5b753e1555n;
export const recordHeader = 16;
/** Size of an item in the lookup table of a directory. */
export const itemBytes = 24;
export const unset = 0xffffffffffffffffn;

/** Encodes consecutive records without a temporary buffer for each. */
export class Records extends GrowingBuffer {
  /** Appends the header of a record. Its `length` bytes of content must follow. */
  begin(type: RecordType, length: number): void {
    this.appendUint64(recordTypes[type]);
    this.appendUint64(recordHeader + length);
  }

  add(type: RecordType, content: Buffer): void {
    this.begin(type, content.length);
    this.append(content);
  }

  /** Appends a record whose content is `name` and a NUL. */
  addName(type: RecordType, name: Buffer): void {
    this.begin(type, name.length + 1);
    this.append(name);
    this.appendByte(0);
  }
}

export function record(type: RecordType, content: Buffer): Buffer {
  const records = new Records();
  records.add(type, content);
  return records.bytes;
}

/** Encodes 64-bit little-endian numbers. */
export function numbers(...values: readonly (number | bigint)[]): Buffer {
  const encoded = new GrowingBuffer();
  for (const value of values) encoded.appendUint64(value);
  return encoded.bytes;
}

const [key0, key1] = [0x83ac3f1cfbb450dbn, 0xaa4f1b6879369fbdn];
const initialState = numbers(
  key0 ^ 0x736f6d6570736575n,
  key1 ^ 0x646f72616e646f6dn,
  key0 ^ 0x6c7967656e657261n,
  key1 ^ 0x7465646279746573n,
);
/** The four 64-bit words of SipHash. They are processed in 32-bit halves, because bigint arithmetic allocates. */
const stateBytes = new Uint8Array(32);
const state = new DataView(stateBytes.buffer);
/** Offsets of the words in `state`. */
const [v0, v1, v2, v3] = [0, 8, 16, 24];

const low = (word: number): number => state.getUint32(word, true);
const high = (word: number): number => state.getUint32(word + 4, true);

function setWord(word: number, lowHalf: number, highHalf: number): void {
  state.setUint32(word, lowHalf, true);
  state.setUint32(word + 4, highHalf, true);
}

/** Computes `a += b; b = rotateLeft(b, bits) ^ a`. */
function mix(a: number, b: number, bits: number): void {
  const sum = low(a) + low(b);
  setWord(a, sum, high(a) + high(b) + (sum > 0xffffffff ? 1 : 0));
  const rest = 32 - bits;
  setWord(
    b,
    ((low(b) << bits) | (high(b) >>> rest)) ^ low(a),
    ((high(b) << bits) | (low(b) >>> rest)) ^ high(a),
  );
}

function sipRounds(count: number): void {
  for (let round = 0; round < count; round++) {
    mix(v0, v1, 13);
    setWord(v0, high(v0), low(v0));
    mix(v2, v3, 16);
    mix(v0, v3, 21);
    mix(v2, v1, 17);
    setWord(v2, high(v2), low(v2));
  }
}

function paddedInt32(bytes: Buffer, offset: number): number {
  let value = 0;
  for (let place = Math.min(offset + 4, bytes.length) - 1; place >= offset; place--)
    value = (value << 8) | (bytes[place] as number);
  return value;
}

/** Returns the SipHash-2-4 of a file name, which is the key for directory lookups. */
export function nameHash(name: Buffer): bigint {
  stateBytes.set(initialState);
  // The name is padded with zeros to whole words. The last byte is its length.
  for (let place = 0; place <= name.length; place += 8) {
    const lowHalf = paddedInt32(name, place);
    const highHalf = paddedInt32(name, place + 4) | (place + 8 > name.length ? name.length << 24 : 0);
    setWord(v3, low(v3) ^ lowHalf, high(v3) ^ highHalf);
    sipRounds(2);
    setWord(v0, low(v0) ^ lowHalf, high(v0) ^ highHalf);
  }
  setWord(v2, low(v2) ^ 0xff, high(v2));
  sipRounds(4);
  setWord(v0, low(v0) ^ low(v1) ^ low(v2) ^ low(v3), high(v0) ^ high(v1) ^ high(v2) ^ high(v3));
  return state.getBigUint64(v0, true);
}

/**
 * Arranges sorted items as a complete binary search tree in level order. The left child of item i is at index
 * 2i+1.
 */
export function asTree<T>(sorted: readonly T[]): T[] {
  const tree = new Array<T>(sorted.length);
  let next = 0;
  const fill = (place: number) => {
    if (place >= sorted.length) return;
    fill(2 * place + 1);
    tree[place] = sorted[next++] as T;
    fill(2 * place + 2);
  };
  fill(0);
  return tree;
}
