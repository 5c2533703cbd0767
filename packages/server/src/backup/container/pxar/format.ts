/**
 * Defines pxar, the file archive format of Proxmox Backup Server. Each record has a 16-byte header (type and
 * total length including the header) followed by its content. The constants come from pxar/src/format/mod.rs.
 */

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
export const unset = 0xffffffffffffffffn;

/** File types in the upper bits of a mode, as in stat(2). */
export const modeTypes = {
  fifo: 0o010000,
  character: 0o020000,
  folder: 0o040000,
  block: 0o060000,
  file: 0o100000,
  symlink: 0o120000,
  socket: 0o140000,
} as const;

export function recordStart(type: RecordType, length: number): Buffer {
  const header = Buffer.alloc(recordHeader);
  header.writeBigUInt64LE(recordTypes[type]);
  header.writeBigUInt64LE(BigInt(recordHeader + length), 8);
  return header;
}

export const record = (type: RecordType, content: Buffer): Buffer =>
  Buffer.concat([recordStart(type, content.length), content]);

export function numbers(...values: readonly (number | bigint)[]): Buffer {
  const data = Buffer.alloc(values.length * 8);
  for (const [place, value] of values.entries())
    data.writeBigUInt64LE(BigInt.asUintN(64, BigInt(value)), place * 8);
  return data;
}

const mask = 0xffffffffffffffffn;
const rotate = (value: bigint, bits: bigint): bigint => ((value << bits) | (value >> (64n - bits))) & mask;

/** Returns the SipHash-2-4 of a file name, which is the key for directory lookups. */
export function nameHash(name: Buffer): bigint {
  const [k0, k1] = [0x83ac3f1cfbb450dbn, 0xaa4f1b6879369fbdn];
  let [a, b, c, d] = [
    k0 ^ 0x736f6d6570736575n,
    k1 ^ 0x646f72616e646f6dn,
    k0 ^ 0x6c7967656e657261n,
    k1 ^ 0x7465646279746573n,
  ];
  const round = () => {
    a = (a + b) & mask;
    b = rotate(b, 13n) ^ a;
    a = rotate(a, 32n);
    c = (c + d) & mask;
    d = rotate(d, 16n) ^ c;
    a = (a + d) & mask;
    d = rotate(d, 21n) ^ a;
    c = (c + b) & mask;
    b = rotate(b, 17n) ^ c;
    c = rotate(c, 32n);
  };
  const last = Buffer.alloc(Math.floor(name.length / 8) * 8 + 8);
  name.copy(last);
  last[last.length - 1] = name.length & 0xff;
  for (let place = 0; place < last.length; place += 8) {
    const word = last.readBigUInt64LE(place);
    d ^= word;
    round();
    round();
    a ^= word;
  }
  c ^= 0xffn;
  for (let count = 0; count < 4; count++) round();
  return a ^ b ^ c ^ d;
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
