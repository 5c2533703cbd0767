/**
 * Converts file names between bytes and strings without loss. A Linux file name is a sequence of bytes in any
 * encoding, such as Shift JIS or Latin-1. Valid UTF-8 is decoded as usual, and every other byte becomes a lone
 * surrogate from U+DC80 to U+DCFF, as with "surrogateescape" in PEP 383. Such a string survives JSON, but it
 * must be encoded before it is passed to the file system or to a program.
 */
import { isUtf8 } from 'node:buffer';

const escapeBase = 0xdc00;
/** With the `u` flag, the second half of a surrogate pair does not match. */
const escapedByte = /([\udc80-\udcff])/u;

export function decodeName(bytes: Buffer): string {
  const text = bytes.toString();
  // Invalid bytes are decoded as U+FFFD.
  if (!text.includes('\ufffd')) return text;
  let name = '';
  for (let place = 0; place < bytes.length;) {
    const first = bytes[place] as number;
    const length = first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    const character = bytes.subarray(place, place + length);
    const isValid = isUtf8(character);
    name += isValid ? character.toString('utf8') : String.fromCharCode(escapeBase + first);
    place += isValid ? length : 1;
  }
  return name;
}

export function encodeName(name: string): Buffer {
  if (!escapedByte.test(name)) return Buffer.from(name);
  // `split` puts the captured separators at the odd indexes.
  const parts = name.split(escapedByte);
  return Buffer.concat(
    parts.map((part, index) => (index % 2 ? Buffer.of(part.charCodeAt(0) - escapeBase) : Buffer.from(part))),
  );
}

/** Returns the name for display, with bytes that are not UTF-8 written as `\x82`. */
export const displayName = (name: string): string =>
  name.replace(
    new RegExp(escapedByte, 'gu'),
    (byte) => `\\x${(byte.charCodeAt(0) - escapeBase).toString(16)}`,
  );

/** Returns the directory of a relative path, or '' for a name at the top level. */
export const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')));

const isPlainAscii = (text: string): boolean => !/[^ -~]/.test(text);

/** Like `decodeName`, for a Latin-1 string with one character per byte. Such strings are cheaper than small buffers. */
export const nameFromLatin1 = (bytes: string): string =>
  isPlainAscii(bytes) ? bytes : decodeName(Buffer.from(bytes, 'latin1'));

export const nameToLatin1 = (name: string): string =>
  isPlainAscii(name) ? name : encodeName(name).toString('latin1');
