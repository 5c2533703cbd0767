/**
 * Writes data into a qcow2 image that qemu-img has just created. New clusters are appended to the file, and the tables
 * that refer to them are written later, in an order that leaves a valid image after a crash at any point. The format is
 * defined in docs/interop/qcow2.rst of QEMU.
 */

import pLimit from 'p-limit';
import { withPooledBuffer } from '../../../host/native/buffer-pool.ts';
import type { VolumeFile } from './volume-file.ts';

const clusterBytes = 64 * 1024;
/** Number of 64-bit entries in a cluster of the L1 table, the refcount table or an L2 table. */
const tableEntries = clusterBytes / 8;
/** Number of 16-bit entries in a refcount block. */
const refcountsInBlock = clusterBytes / 2;
/** The upper half of an L1 or L2 entry has this flag if the cluster's refcount is 1. */
const copiedFlag = 0x8000_0000;
/** 16 MiB of L2 tables, which map 128 GiB. */
const maxCachedTables = 256;

type Storage = Pick<VolumeFile, 'read' | 'write' | 'size' | 'truncate' | 'flush'>;

/** A table of the image, with its contents in memory. */
interface Table {
  readonly offset: number;
  readonly entries: Buffer;
  isChanged: boolean;
}

export class Qcow2Writer {
  /** Serializes access to the tables. Data is written outside of it. */
  private readonly lock = pLimit(1);
  /** L2 tables by their index in the L1 table. */
  private readonly l2Tables = new Map<number, Table>();
  /** The clusters from this offset to `end` are allocated, but have no refcount yet. */
  private countedEnd: number;

  private constructor(
    private readonly file: Storage,
    private readonly size: number,
    private readonly l1: Table,
    private readonly refcountTable: Table,
    private end: number,
  ) {
    this.countedEnd = end;
  }

  /** Returns undefined unless the image has the default layout, without a backing file, snapshots or other features. */
  static async open(file: Storage): Promise<Qcow2Writer | undefined> {
    const { entries: header } = await readTable(file, 0, 1);
    const [short, long] = [(at: number) => header.readUInt32BE(at), (at: number) => readOffset(header, at)];
    const [size, l1Clusters, refcountClusters] = [long(24), Math.ceil(short(36) / tableEntries), short(56)];
    const isPlain =
      header.toString('latin1', 0, 8) === 'QFI\xfb\0\0\0\x03' &&
      2 ** short(20) === clusterBytes &&
      2 ** short(96) === 16 &&
      // The backing file, the encryption method, the snapshots, and the incompatible and auto-clear features.
      [8, 12, 32, 60, 72, 76, 88, 92].every((at) => short(at) === 0);
    const end = Math.ceil((await file.size()) / clusterBytes) * clusterBytes;
    // The refcount table is never moved, so it must cover a full image. Its default size covers 16 TiB.
    const isCovered = end + size * 1.01 < refcountClusters * tableEntries * refcountsInBlock * clusterBytes;
    if (!isPlain || !isCovered || l1Clusters === 0) return undefined;
    const l1 = await readTable(file, long(40), l1Clusters);
    return new Qcow2Writer(file, size, l1, await readTable(file, long(48), refcountClusters), end);
  }

  async write(offset: number, data: Buffer): Promise<void> {
    if (offset + data.length > this.size) throw new Error('the data does not fit into the image');
    let done = 0;
    for (const { position, length } of await this.lock(() => this.map(offset, data.length))) {
      await this.file.write(position, data.subarray(done, done + length));
      done += length;
    }
  }

  /** Makes the completed writes durable. */
  flush(): Promise<void> {
    return this.lock(() => this.commit());
  }

  /** Returns the ranges of the file that hold a range of the disk, and allocates the missing clusters. */
  private async map(offset: number, length: number): Promise<{ position: number; length: number }[]> {
    if (this.l2Tables.size >= maxCachedTables) {
      await this.commit();
      this.l2Tables.clear();
    }
    const ranges: { position: number; length: number }[] = [];
    for (let done = 0; done < length;) {
      const [cluster, inCluster] = [
        Math.floor((offset + done) / clusterBytes),
        (offset + done) % clusterBytes,
      ];
      const index = Math.floor(cluster / tableEntries);
      const table = this.l2Tables.get(index) ?? (await this.loadL2Table(index));
      const entry = cluster % tableEntries;
      // The unwritten part of a new cluster is a hole in the file, and so reads as zeros.
      const position = (clusterIn(table, entry) ?? this.allocate(table, entry, copiedFlag)) + inCluster;
      const count = Math.min(clusterBytes - inCluster, length - done);
      const last = ranges.at(-1);
      if (last && last.position + last.length === position) last.length += count;
      else ranges.push({ position, length: count });
      done += count;
    }
    return ranges;
  }

  private async loadL2Table(index: number): Promise<Table> {
    const offset = clusterIn(this.l1, index);
    const table =
      offset === undefined
        ? newTable(this.allocate(this.l1, index, copiedFlag))
        : await readTable(this.file, offset, 1);
    this.l2Tables.set(index, table);
    return table;
  }

  /** Appends a cluster to the image, enters it in `table`, and returns its offset. */
  private allocate(table: Table, entry: number, flag: number): number {
    const offset = this.end;
    this.end += clusterBytes;
    table.entries.writeUInt32BE(flag + Math.floor(offset / 2 ** 32), entry * 8);
    table.entries.writeUInt32BE(offset % 2 ** 32, entry * 8 + 4);
    table.isChanged = true;
    return offset;
  }

  /** Each step is durable before the next one refers to it. A crash can therefore only leak clusters. */
  private async commit(): Promise<void> {
    await this.writeRefcounts();
    await this.file.flush();
    for (const tables of [[this.refcountTable], [...this.l2Tables.values()], [this.l1]]) {
      const changed = tables.filter(({ isChanged }) => isChanged);
      for (const table of changed) await writeTable(this.file, table);
      if (changed.length > 0) await this.file.flush();
    }
  }

  private async writeRefcounts(): Promise<void> {
    if (this.countedEnd === this.end) return;
    // A new refcount block moves the end, and so gets its own refcount.
    for (let cluster = this.countedEnd / clusterBytes; cluster * clusterBytes < this.end;) {
      const index = Math.floor(cluster / refcountsInBlock);
      const offset = readOffset(this.refcountTable.entries, index * 8);
      const block = offset
        ? await readTable(this.file, offset, 1)
        : newTable(this.allocate(this.refcountTable, index, 0));
      const next = Math.min((index + 1) * refcountsInBlock, this.end / clusterBytes);
      for (; cluster < next; cluster++) block.entries.writeUInt16BE(1, (cluster % refcountsInBlock) * 2);
      await writeTable(this.file, block);
    }
    await this.file.truncate(this.end);
    this.countedEnd = this.end;
  }
}

const readOffset = (entries: Buffer, at: number): number =>
  (entries.readUInt32BE(at) % 2 ** 24) * 2 ** 32 + entries.readUInt32BE(at + 4);

/** Returns the offset in an L1 or L2 entry, or undefined if the cluster is not allocated. */
function clusterIn({ entries }: Table, entry: number): number | undefined {
  const [flags, offset] = [entries.readUInt8(entry * 8), readOffset(entries, entry * 8)];
  if (flags === 0 && offset === 0) return undefined;
  // Any other flag marks a cluster that is shared, compressed or zeroed, which a new image does not have.
  if (flags !== copiedFlag >>> 24 || offset % clusterBytes !== 0) throw new Error('the image is not new');
  return offset;
}

const newTable = (offset: number): Table => ({
  offset,
  entries: Buffer.alloc(clusterBytes),
  isChanged: true,
});

/** Tables pass through a pooled buffer, whose alignment keeps the file in direct I/O. */
function readTable(file: Storage, offset: number, clusters: number): Promise<Table> {
  const entries = Buffer.alloc(clusters * clusterBytes);
  return withPooledBuffer(async (memory) => {
    for (let done = 0; done < entries.length; done += clusterBytes) {
      await file.read(offset + done, memory.subarray(0, clusterBytes));
      memory.copy(entries, done, 0, clusterBytes);
    }
    return { offset, entries, isChanged: false };
  });
}

function writeTable(file: Storage, table: Table): Promise<void> {
  return withPooledBuffer(async (memory) => {
    for (let done = 0; done < table.entries.length; done += clusterBytes) {
      table.entries.copy(memory, 0, done, done + clusterBytes);
      await file.write(table.offset + done, memory.subarray(0, clusterBytes));
    }
    table.isChanged = false;
  });
}
