/** Measures the data of a qcow2 image that no internal snapshot shares. qemu-img does not report it. */
import { open } from 'node:fs/promises';

/** The qcow2 specification sets this bit in a table entry if the cluster's reference count is exactly one. */
const copiedFlag = 1n << 63n;
const offsetMask = 0x00ff_ffff_ffff_fe00n;
const extendedL2Flag = 0x10;
const maxL1Entries = 4 * 1024 ** 2;

/** Reads only the tables that have changed since the last snapshot. The image must not be in use. */
export async function unsharedBytes(path: string): Promise<number> {
  const file = await open(path, 'r');
  const read = async (position: number, length: number) =>
    (await file.read(Buffer.alloc(length), 0, length, position)).buffer;
  const unshared = (table: Buffer, entryBytes: number) => {
    const offsets: number[] = [];
    for (let at = 0; at < table.length; at += entryBytes) {
      const entry = table.readBigUInt64BE(at);
      if (entry & copiedFlag) offsets.push(Number(entry & offsetMask));
    }
    return offsets;
  };
  try {
    const header = await read(0, 80);
    const [clusterBits, l1Entries] = [header.readUInt32BE(20), header.readUInt32BE(36)];
    if (clusterBits < 9 || clusterBits > 21 || l1Entries > maxL1Entries) return 0;
    const entryBytes = header.readUInt32BE(4) >= 3 && header.readUInt8(79) & extendedL2Flag ? 16 : 8;
    const l1 = await read(Number(header.readBigUInt64BE(40)), l1Entries * 8);
    let clusters = 0;
    for (const table of unshared(l1, 8))
      clusters += unshared(await read(table, 2 ** clusterBits), entryBytes).length;
    return clusters * 2 ** clusterBits;
  } finally {
    await file.close();
  }
}
