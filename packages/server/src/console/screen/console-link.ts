/** Protocol between the daemon and the process that renders a console. See bin/vnc-console.ts. */

import type { ByteReader } from '../../util/byte-reader.ts';
import type { KeyboardLayout } from './spice/scancodes.ts';

/** File descriptors on which the rendering process talks to the VNC client and to the terminal. */
export const clientDescriptor = 3;
export const terminalDescriptor = 4;
/** A SPICE viewer opens three connections. */
export const spiceDescriptors = [clientDescriptor, 5, 6];

/**
 * Settings that the daemon sends as the first message on the terminal descriptor, encoded as JSON with a
 * 32-bit big-endian length prefix. The output of the terminal program follows. In the other direction, the
 * rendering process sends the same messages as a browser terminal does after login (see
 * console/term-protocol.ts).
 */
export interface ConsoleSettings {
  /** VNC uses only the first 8 bytes to authenticate the client. */
  readonly password: string;
  /** Title of the viewer window. */
  readonly name: string;
  /** Screen size in pixels. */
  readonly width: number;
  readonly height: number;
  /** Selects SPICE instead of VNC, and the layout of the viewer's keyboard. */
  readonly spiceLayout?: KeyboardLayout;
}

export function encodeSettings(settings: ConsoleSettings): Buffer {
  const text = Buffer.from(JSON.stringify(settings));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(text.length);
  return Buffer.concat([length, text]);
}

/** Reads settings encoded by `encodeSettings`. */
export async function readSettings(reader: ByteReader): Promise<ConsoleSettings> {
  const length = (await reader.readExactly(4)).readUInt32BE();
  return JSON.parse((await reader.readExactly(length)).toString()) as ConsoleSettings;
}

/** Maximum payload of one input message, in bytes. */
const maxInputBytes = 64 * 1024;

/** Encodes text as input messages for the program running in the terminal. */
export function inputMessages(text: string): Buffer {
  const bytes = Buffer.from(text);
  const parts: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += maxInputBytes) {
    const part = bytes.subarray(at, at + maxInputBytes);
    parts.push(Buffer.from(`0:${part.length}:`), part);
  }
  return Buffer.concat(parts);
}

export function sizeMessage(columns: number, rows: number): string {
  return `1:${columns}:${rows}:`;
}
