/**
 * Looks up data in sparse VMDK extents: SPARSE (Workstation), VMFSSPARSE (VMFS 5) and SESPARSE (VMFS 6). Each has a
 * directory of tables, whose entries locate the grains. SESPARSE has no specification; its layout is the one that QEMU
 * reads, and the tests compare all three with QEMU.
 *
 * QEMU itself is not used, because it reads one grain of as little as 512 bytes per request, and silently returns the
 * parent's old data if it cannot read a table. All sizes from the file are bounded before they are used.
 */
import { msg } from '@ryokan/api/text.ts';
import { LockedFileError, readRange, type VmFile } from './files.ts';
import { invalidDisk, sectorBytes } from './vmdk-chain.ts';

/** A position in the extent's file, or the reason why the file has no data for a range. */
export type Location = number | 'parent' | 'zero';

/** All sizes and positions are in bytes. */
export interface GrainLayout {
  readonly capacity: number;
  readonly grainBytes: number;
  readonly directory: number;
  readonly directoryEntries: number;
  readonly tableEntries: number;
  readonly entryBytes: number;
  /** Returns 0 if the table is not allocated. */
  table(directory: Buffer, at: number): number;
  grain(table: Buffer, at: number): Location;
}

const sectors32 = (bytes: Buffer, at: number) => bytes.readUInt32LE(at) * sectorBytes;
const sectors64 = (bytes: Buffer, at: number) => Number(bytes.readBigUInt64LE(at)) * sectorBytes;

export async function readGrainLayout(file: VmFile, size: number): Promise<GrainLayout> {
  const head = await readRange(file, 0, sectorBytes);
  const magic = head.toString('latin1', 0, 4);
  const layout =
    magic === 'COWD'
      ? vmfsSparse(head)
      : magic === 'KDMV'
        ? hostedSparse(file, head)
        : await seSparse(file, head);
  const { capacity, grainBytes, directory, directoryEntries, tableEntries } = layout;
  const isValid = directory > 0 && grainBytes > 0 && grainBytes <= 1024 ** 3;
  if (!isValid || Math.min(capacity, directoryEntries * tableEntries * grainBytes) < size)
    throw invalidDisk(file.path);
  return layout;
}

const vmfsSparse = (head: Buffer): GrainLayout => ({
  capacity: sectors32(head, 12),
  grainBytes: sectors32(head, 16),
  directory: sectors32(head, 20),
  directoryEntries: head.readUInt32LE(24),
  tableEntries: 4096,
  entryBytes: 4,
  table: sectors32,
  grain: grain32,
});

/** Sector 1 belongs to the metadata, so that entry marks a grain of zeros. */
function grain32(table: Buffer, at: number): Location {
  const sector = table.readUInt32LE(at);
  return sector === 0 ? 'parent' : sector === 1 ? 'zero' : sector * sectorBytes;
}

function hostedSparse(file: VmFile, head: Buffer): GrainLayout {
  // Only exported disks are compressed. A VM cannot run from them.
  const isCompressed = (head.readUInt32LE(8) & 0x30000) !== 0 || head.readUInt16LE(77) !== 0;
  if (isCompressed || head.readUInt32LE(4) > 3 || head.readUInt32LE(44) !== 512) throw invalidDisk(file.path);
  return {
    capacity: sectors64(head, 12),
    grainBytes: sectors64(head, 20),
    directory: sectors64(head, 56),
    directoryEntries: Infinity,
    tableEntries: 512,
    entryBytes: 4,
    table: sectors32,
    grain: grain32,
  };
}

/** The only known values of magic, version, grain size, table size and flags, with their offsets. */
const seSparseConstants = [
  [0, 0xcafebaben],
  [8, 0x2_0000_0001n],
  [24, 8n],
  [32, 64n],
  [40, 0n],
] as const;

async function seSparse(file: VmFile, head: Buffer): Promise<GrainLayout> {
  const usesReservedFields = [...head.subarray(48, 80), ...head.subarray(208)].some(Boolean);
  if (usesReservedFields || seSparseConstants.some(([at, value]) => head.readBigUInt64LE(at) !== value))
    throw invalidDisk(file.path);
  const state = await readRange(file, sectors64(head, 80), sectorBytes);
  if (state.readBigUInt64LE(0) !== 0xcafecafen) throw invalidDisk(file.path);
  if (state.readBigUInt64LE(24) !== 0n)
    throw new LockedFileError(
      'state',
      msg`[vmware.openJournal] '${file.path}' is in use or was not closed cleanly. Shut down its VM in VMware, after starting it if necessary`,
    );
  const [tables, grains] = [sectors64(head, 144), sectors64(head, 192)];
  if (tables === 0 || grains === 0) throw invalidDisk(file.path);
  const [grainBytes, tableEntries, entryBytes] = [4096, 4096, 8];
  return {
    capacity: sectors64(head, 16),
    grainBytes,
    directory: sectors64(head, 128),
    directoryEntries: sectors64(head, 136) / entryBytes,
    tableEntries,
    entryBytes,
    table(directory, at) {
      const [index, tag] = [directory.readUInt32LE(at), directory.readUInt32LE(at + 4)];
      if (tag === 0x10000000) return tables + index * tableEntries * entryBytes;
      if (tag !== 0 || index !== 0) throw invalidDisk(file.path);
      return 0;
    },
    grain(table, at) {
      // From the top, an entry has 4 bits of type, the low 12 bits of the grain's index, and its high 48 bits.
      const [high, top] = [table.readUIntLE(at, 6), table.readUInt16LE(at + 6)];
      const type = top >> 12;
      if (type === 3) return grains + (high * 4096 + (top & 0xfff)) * grainBytes;
      if (type === 1 || type === 2) return 'zero';
      if (top !== 0 || high !== 0) throw invalidDisk(file.path);
      return 'parent';
    },
  };
}

/** Calls `visit` for consecutive ranges that together cover `start` to `end` of the extent. */
export async function visitGrains(
  file: VmFile,
  layout: GrainLayout,
  start: number,
  end: number,
  visit: (start: number, end: number, location: Location) => void,
): Promise<void> {
  const { grainBytes, tableEntries, entryBytes } = layout;
  const span = grainBytes * tableEntries;
  const first = Math.floor(start / span);
  const count = Math.ceil(end / span) - first;
  const directory = await readRange(file, layout.directory + first * entryBytes, count * entryBytes);
  for (let index = 0; index < count; index++) {
    const base = (first + index) * span;
    const [from, to] = [Math.max(start, base), Math.min(end, base + span)];
    const position = layout.table(directory, index * entryBytes);
    if (position === 0) {
      visit(from, to, 'parent');
      continue;
    }
    const table = await readRange(file, position, tableEntries * entryBytes);
    for (let offset = from; offset < to;) {
      const within = offset % grainBytes;
      const next = Math.min(to, offset - within + grainBytes);
      const location = layout.grain(table, Math.floor((offset - base) / grainBytes) * entryBytes);
      visit(offset, next, typeof location === 'number' ? location + within : location);
      offset = next;
    }
  }
}
