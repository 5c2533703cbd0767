/**
 * Encodes pixel rectangles as Raw or ZRLE (RFC 6143, 7.7.1 and 7.7.6), and implements the pseudo-encodings
 * that this server supports.
 */
import { constants, createDeflate } from 'node:zlib';
import type { Area, Framebuffer } from '../framebuffer.ts';
import { type PixelFormat, PixelWriter } from './pixel-format.ts';

export const encoding = { raw: 0, zrle: 16, cursor: -239, extendedDesktopSize: -308 } as const;

/** Encodes the header of a rectangle in a framebuffer update. */
export function rectangleHeader({ x, y, width, height }: Area, type: number): Buffer {
  const bytes = Buffer.alloc(12);
  [x, y, width, height].forEach((value, index) => {
    bytes.writeUInt16BE(value, 2 * index);
  });
  bytes.writeInt32BE(type, 8);
  return bytes;
}

export function rawRectangle(picture: Framebuffer, area: Area, format: PixelFormat): Buffer {
  const pixels = encodePixels(picture, area, new PixelWriter(format, false));
  return Buffer.concat([rectangleHeader(area, encoding.raw), pixels]);
}

const tileSize = 64;
/** Maximum number of colors in a tile that is sent as a palette with packed indices. */
const maxPaletteSize = 16;

/**
 * Encodes rectangles as ZRLE, in tiles of 64x64 pixels. A single zlib stream is used for the lifetime of the
 * connection.
 */
export class ZrleEncoder {
  readonly #deflate = createDeflate({ level: 6 });
  #output: Buffer[] = [];

  constructor() {
    this.#deflate.on('data', (chunk: Buffer) => this.#output.push(chunk));
  }

  /** Encodes one rectangle. Must not be called concurrently. */
  async rectangle(picture: Framebuffer, area: Area, format: PixelFormat): Promise<Buffer> {
    const data = await this.#compressed(encodeTiles(picture, area, new PixelWriter(format, true)));
    const length = Buffer.alloc(4);
    length.writeUInt32BE(data.length);
    return Buffer.concat([rectangleHeader(area, encoding.zrle), length, data]);
  }

  close(): void {
    this.#deflate.destroy();
  }

  #compressed(data: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      this.#deflate.once('error', reject);
      this.#deflate.write(data);
      this.#deflate.flush(constants.Z_SYNC_FLUSH, () => {
        this.#deflate.off('error', reject);
        const whole = Buffer.concat(this.#output);
        this.#output = [];
        resolve(whole);
      });
    });
  }
}

function encodeTiles(picture: Framebuffer, area: Area, writer: PixelWriter): Buffer {
  const tiles: Buffer[] = [];
  for (let y = 0; y < area.height; y += tileSize) {
    for (let x = 0; x < area.width; x += tileSize) {
      const width = Math.min(tileSize, area.width - x);
      const height = Math.min(tileSize, area.height - y);
      tiles.push(encodeTile(picture, { x: area.x + x, y: area.y + y, width, height }, writer));
    }
  }
  return Buffer.concat(tiles);
}

/**
 * Encodes one tile. Text has few colors, so most tiles are sent as a solid color or as a palette with packed
 * indices. Tiles with too many colors are sent as raw pixels.
 */
function encodeTile(picture: Framebuffer, tile: Area, writer: PixelWriter): Buffer {
  const indexed = indexedTile(picture, tile);
  if (!indexed) return Buffer.concat([Buffer.of(0), encodePixels(picture, tile, writer)]);
  const { palette, indices } = indexed;
  const colors = palette.map((color) => writer.bytesOf(color));
  const head = Buffer.concat([Buffer.of(palette.length), ...colors]);
  if (palette.length === 1) return head;
  const bits = palette.length <= 2 ? 1 : palette.length <= 4 ? 2 : 4;
  return Buffer.concat([head, packIndices(indices, tile, bits)]);
}

/**
 * Returns the palette of a tile and the palette index of each pixel, or undefined if the tile has too many
 * colors.
 */
function indexedTile(
  { pixels, width }: Framebuffer,
  tile: Area,
): { readonly palette: readonly number[]; readonly indices: Uint8Array } | undefined {
  const palette: number[] = [];
  const indices = new Uint8Array(tile.width * tile.height);
  let at = 0;
  let last = -1;
  let index = 0;
  for (let y = tile.y; y < tile.y + tile.height; y++) {
    const row = y * width + tile.x;
    for (let offset = row; offset < row + tile.width; offset++) {
      const color = pixels[offset] as number;
      if (color !== last) {
        last = color;
        index = palette.indexOf(color);
        if (index < 0) index = palette.push(color) - 1;
        if (index >= maxPaletteSize) return undefined;
      }
      indices[at++] = index;
    }
  }
  return { palette, indices };
}

/**
 * Packs indices into 1, 2 or 4 bits each, most significant bits first. Each row starts on a byte boundary.
 */
function packIndices(indices: Uint8Array, tile: Area, bits: number): Buffer {
  const rowLength = Math.ceil((tile.width * bits) / 8);
  const bytes = Buffer.alloc(rowLength * tile.height);
  let at = 0;
  for (let y = 0; y < tile.height; y++) {
    for (let x = 0; x < tile.width; x++) {
      const bit = x * bits;
      const offset = y * rowLength + (bit >> 3);
      bytes[offset] = (bytes[offset] as number) | ((indices[at++] as number) << (8 - bits - (bit & 7)));
    }
  }
  return bytes;
}

function encodePixels({ pixels, width }: Framebuffer, area: Area, writer: PixelWriter): Buffer {
  const bytes = Buffer.alloc(area.width * area.height * writer.size);
  let at = 0;
  for (let y = area.y; y < area.y + area.height; y++) {
    for (let x = area.x; x < area.x + area.width; x++) {
      bytes.set(writer.bytesOf(pixels[y * width + x] as number), at);
      at += writer.size;
    }
  }
  return bytes;
}

/**
 * Encodes the screen size as an ExtendedDesktopSize rectangle. `reason` is 1 if a client requested the
 * resize, and `status` is 0 if the request was granted.
 */
export function desktopSizeRectangle(
  { width, height }: { readonly width: number; readonly height: number },
  reason: number,
  status: number,
): Buffer {
  const screen = Buffer.alloc(4 + 16);
  screen.writeUInt8(1, 0);
  screen.writeUInt16BE(width, 12);
  screen.writeUInt16BE(height, 14);
  const head = rectangleHeader({ x: reason, y: status, width, height }, encoding.extendedDesktopSize);
  return Buffer.concat([head, screen]);
}

/** Mouse pointer shape, a black I-beam with a white outline. The client draws it. */
const pointerShape = [
  'wwwwwww',
  'wbbwbbw',
  'wwwbwww',
  ...Array<string>(9).fill('..wbw..'),
  'wwwbwww',
  'wbbwbbw',
  'wwwwwww',
];

export function cursorRectangle(format: PixelFormat): Buffer {
  const writer = new PixelWriter(format, false);
  const [width, height] = [7, pointerShape.length];
  const pixels = pointerShape.flatMap((row) =>
    [...row].map((letter) => writer.bytesOf(letter === 'w' ? 0xffffff : 0)),
  );
  const mask = pointerShape.map((row) =>
    [...row].reduce((bits, letter, x) => (letter === '.' ? bits : bits | (0x80 >> x)), 0),
  );
  const head = rectangleHeader({ x: 3, y: Math.floor(height / 2), width, height }, encoding.cursor);
  return Buffer.concat([head, ...pixels, Buffer.from(mask)]);
}
