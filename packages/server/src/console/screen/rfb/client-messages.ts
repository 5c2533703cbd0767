/**
 * Parses the messages that an RFB client sends after the handshake (RFC 6143, 7.5), plus the registered
 * SetDesktopSize extension.
 */

import type { ByteReader } from '../../../util/byte-reader.ts';
import type { Area } from '../framebuffer.ts';
import { type PixelFormat, pixelFormatLength, readPixelFormat } from './pixel-format.ts';
import { RfbError } from './rfb-error.ts';

export type ClientMessage =
  | { readonly type: 'pixel-format'; readonly format: PixelFormat }
  | { readonly type: 'encodings'; readonly encodings: readonly number[] }
  | { readonly type: 'update-request'; readonly incremental: boolean; readonly area: Area }
  | { readonly type: 'key'; readonly down: boolean; readonly keysym: number }
  | { readonly type: 'pointer'; readonly buttons: number; readonly x: number; readonly y: number }
  /** Clipboard text, decoded as Latin-1 per RFC 6143. Undefined if the text exceeds the size limit. */
  | { readonly type: 'cut-text'; readonly text: string | undefined }
  | {
      readonly type: 'desktop-size';
      readonly width: number;
      readonly height: number;
      readonly screens: number;
    };

/**
 * Maximum accepted clipboard size in bytes. Viewers forward everything that the user copies, in any
 * application.
 */
const maxCutTextBytes = 256 * 1024;

type Reader = (reader: ByteReader) => Promise<ClientMessage>;

const readers: Readonly<Record<number, Reader>> = {
  0: async (reader) => {
    const bytes = await reader.readExactly(3 + pixelFormatLength);
    return { type: 'pixel-format', format: readPixelFormat(bytes.subarray(3)) };
  },
  2: async (reader) => {
    const count = (await reader.readExactly(3)).readUInt16BE(1);
    const bytes = await reader.readExactly(4 * count);
    const encodings = Array.from({ length: count }, (_, index) => bytes.readInt32BE(4 * index));
    return { type: 'encodings', encodings };
  },
  3: async (reader) => {
    const bytes = await reader.readExactly(9);
    const [x, y, width, height] = [1, 3, 5, 7].map((at) => bytes.readUInt16BE(at)) as Quad;
    return { type: 'update-request', incremental: bytes[0] !== 0, area: { x, y, width, height } };
  },
  4: async (reader) => {
    const bytes = await reader.readExactly(7);
    return { type: 'key', down: bytes[0] !== 0, keysym: bytes.readUInt32BE(3) };
  },
  5: async (reader) => {
    const bytes = await reader.readExactly(5);
    return {
      type: 'pointer',
      buttons: bytes.readUInt8(0),
      x: bytes.readUInt16BE(1),
      y: bytes.readUInt16BE(3),
    };
  },
  6: readCutText,
  251: async (reader) => {
    const bytes = await reader.readExactly(7);
    const screens = bytes.readUInt8(5);
    await reader.skip(16 * screens);
    return {
      type: 'desktop-size',
      width: bytes.readUInt16BE(1),
      height: bytes.readUInt16BE(3),
      screens,
    };
  },
};

type Quad = [number, number, number, number];

/**
 * Reads a ClientCutText message. A negative length indicates the extended clipboard format, which a client
 * may use only if the server has offered it.
 */
async function readCutText(reader: ByteReader): Promise<ClientMessage> {
  const length = Math.abs((await reader.readExactly(7)).readInt32BE(3));
  if (length > maxCutTextBytes) {
    await reader.skip(length);
    return { type: 'cut-text', text: undefined };
  }
  return { type: 'cut-text', text: (await reader.readExactly(length)).toString('latin1') };
}

/**
 * Reads the next message. Rejects with `RfbError` for an unknown message type and with `EndOfStream` when the
 * stream ends.
 */
export async function readClientMessage(reader: ByteReader): Promise<ClientMessage> {
  const type = (await reader.readExactly(1)).readUInt8(0);
  const read = readers[type];
  if (!read) throw new RfbError(`unknown message type ${type}`);
  return read(reader);
}
