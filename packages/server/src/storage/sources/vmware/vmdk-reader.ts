/** Reads a VMDK chain as the flat disk that the guest sees. Memory use does not depend on the size of the disk. */
import { createHash } from 'node:crypto';
import { mapConcurrent } from '../../../util/map-concurrent.ts';
import { readRange, truncatedFile, type VmFile, type VmFiles } from './files.ts';
import { maxConcurrentRequests } from './transport.ts';
import { resolveChain, sectorBytes, type VmdkExtent } from './vmdk-chain.ts';
import { type GrainLayout, type Location, readGrainLayout, visitGrains } from './vmdk-grains.ts';

/** A chain is read in windows of this size, which one SESPARSE table covers. */
export const windowBytes = 16 * 1024 ** 2;
/** Reading across a gap of this size is faster than sending another request. */
const maxGapBytes = 256 * 1024;
const maxOverlayGapBytes = 16 * 1024;

interface OpenExtent extends VmdkExtent {
  /** Position on the disk. */
  readonly start: number;
  readonly file: VmFile | undefined;
  readonly layout: GrainLayout | undefined;
}

/** A range of a file, and its position in the buffer that is being filled. */
interface Piece {
  readonly position: number;
  readonly target: number;
  length: number;
}

export class VmdkReader {
  private constructor(
    readonly size: number,
    private readonly layers: readonly (readonly OpenExtent[])[],
    /** For each layer, the version of the disk that consists of it and the layers below. */
    private readonly versions: readonly string[],
  ) {}

  /** Changes when the content may have changed. */
  get version(): string {
    return this.versions[0] ?? '';
  }

  static async open(files: VmFiles, path: string): Promise<VmdkReader> {
    const chain = await resolveChain(files, path);
    const layers: OpenExtent[][] = [];
    for (const { extents } of chain.layers) {
      const opened: OpenExtent[] = [];
      let start = 0;
      for (const extent of extents) {
        const { kind, size, offset } = extent;
        const file = kind === 'zero' ? undefined : await files.open(extent.path);
        if (file && kind === 'flat' && file.size < offset + size) throw truncatedFile(file.path);
        const layout = file && kind === 'sparse' ? await readGrainLayout(file, size) : undefined;
        opened.push({ ...extent, start, file, layout });
        start += size;
      }
      layers.push(opened);
    }
    const versions = layers.map((_layer, depth) => {
      const hash = createHash('sha256').update(
        JSON.stringify({ ...chain, layers: chain.layers.slice(depth) }),
      );
      for (const { file } of layers.slice(depth).flat())
        hash.update(JSON.stringify([file?.size, file?.modified]));
      return hash.digest('hex');
    });
    return new VmdkReader(chain.size, layers, versions);
  }

  /** Returns the number of layers that were added to the disk with this version, if that disk is unchanged. */
  layersSince(version: string): number | undefined {
    const depth = this.versions.indexOf(version);
    return depth < 0 ? undefined : depth;
  }

  /** Returns the numbers of the chunks in which the top `depth` layers have data or zeros. Reads only their tables. */
  async chunksIn(depth: number, chunkBytes: number): Promise<Set<number>> {
    const chunks = new Set<number>();
    for (const { file, layout, start, size } of this.layers.slice(0, depth).flat()) {
      const add = (from: number, to: number, location: Location) => {
        if (location === 'parent') return;
        for (let chunk = Math.floor((start + from) / chunkBytes); chunk * chunkBytes < start + to; chunk++)
          chunks.add(chunk);
      };
      if (file && layout) await visitGrains(file, layout, 0, size, add);
      else add(0, size, 'zero');
    }
    return chunks;
  }

  /** Overwrites `data` with what the top `depth` layers have in its range, which must consist of whole sectors. */
  async overlay(depth: number, offset: number, data: Buffer): Promise<void> {
    const onZero = (target: number) => data.fill(0, target, target + sectorBytes);
    // The grains of a delta are scattered, and the gaps between them would be a multiple of the changes.
    for (const [file, pieces] of await this.locate(offset, offset + data.length, depth, onZero))
      await fill(data, file, pieces, maxOverlayGapBytes);
  }

  /** A chunk is valid only until the next one is requested. */
  async *stream(offset = 0, end = this.size): AsyncGenerator<Buffer> {
    for (const extent of this.layers[0] ?? []) {
      const [from, to] = [Math.max(offset, extent.start), Math.min(end, extent.start + extent.size)];
      if (from >= to) continue;
      if (extent.file && !extent.layout)
        yield* extent.file.stream(extent.offset + from - extent.start, to - from);
      else
        for (let at = from; at < to; at += windowBytes)
          yield await this.read(at, Math.min(windowBytes, to - at));
    }
  }

  async read(offset: number, length: number): Promise<Buffer> {
    const start = offset - (offset % sectorBytes);
    const end = Math.ceil((offset + length) / sectorBytes) * sectorBytes;
    const buffer = Buffer.alloc(end - start);
    for (const [file, pieces] of await this.locate(start, end)) await fill(buffer, file, pieces);
    return buffer.subarray(offset - start, offset - start + length);
  }

  /** Assigns each sector to the newest layer that has it. Sectors without a piece are zeros. */
  private async locate(
    start: number,
    end: number,
    depth = this.layers.length,
    onZero?: (target: number) => void,
  ): Promise<Map<VmFile, Piece[]>> {
    const found = new Map<VmFile, Piece[]>();
    const isAssigned = new Uint8Array((end - start) / sectorBytes);
    for (const extent of this.layers.slice(0, depth).flat()) {
      const [first, last] = [Math.max(start - extent.start, 0), Math.min(end - extent.start, extent.size)];
      if (first >= last || !isAssigned.includes(0)) continue;
      const pieces: Piece[] = [];
      const assign = (from: number, to: number, location: Location) => {
        if (location === 'parent') return;
        for (let at = from; at < to; at += sectorBytes) {
          const target = extent.start + at - start;
          if (isAssigned[target / sectorBytes]) continue;
          isAssigned[target / sectorBytes] = 1;
          if (location === 'zero') onZero?.(target);
          else addSector(pieces, location + at - from, target);
        }
      };
      const { file, layout } = extent;
      if (file && layout) await visitGrains(file, layout, first, last, assign);
      else assign(first, last, file ? extent.offset + first : 'zero');
      if (file) found.set(file, pieces);
    }
    return found;
  }
}

function addSector(pieces: Piece[], position: number, target: number): void {
  const last = pieces.at(-1);
  if (last && last.position + last.length === position && last.target + last.length === target)
    last.length += sectorBytes;
  else pieces.push({ position, target, length: sectorBytes });
}

/** Reads the pieces with as few requests as possible. */
async function fill(buffer: Buffer, file: VmFile, pieces: Piece[], gapBytes = maxGapBytes): Promise<void> {
  const requests: { start: number; end: number; pieces: Piece[] }[] = [];
  for (const piece of pieces.sort((a, b) => a.position - b.position)) {
    const last = requests.at(-1);
    const end = piece.position + piece.length;
    if (end > file.size) throw truncatedFile(file.path);
    if (last && piece.position - last.end <= gapBytes && end - last.start <= windowBytes) {
      last.end = Math.max(last.end, end);
      last.pieces.push(piece);
    } else requests.push({ start: piece.position, end, pieces: [piece] });
  }
  await mapConcurrent(requests.length, maxConcurrentRequests, async (index) => {
    const request = requests[index];
    if (!request) return;
    const data = await readRange(file, request.start, request.end - request.start);
    for (const { position, target, length } of request.pieces)
      data.copy(buffer, target, position - request.start, position - request.start + length);
  });
}
