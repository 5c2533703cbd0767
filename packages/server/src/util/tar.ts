/**
 * Encodes and decodes tar headers: ustar and pax (POSIX.1-2017, "pax"), and the base-256 numbers of GNU tar.
 * Callers decide which entry types and sizes they accept. Names and keywords may contain any bytes; see
 * file-name.ts.
 */
import { decodeName, nameFromLatin1, nameToLatin1 } from './file-name.ts';

export const tarBlockBytes = 512;
/** The two blocks of zeros that end an archive. */
export const tarEnd = Buffer.alloc(2 * tarBlockBytes);

/**
 * A tar header. In a decoded header, a numeric field is NaN if the field is malformed or too large for a safe
 * integer.
 */
export interface TarHeader {
  readonly name: string;
  /** The type flag, such as `0` for a regular file or `x` for a pax extended header. */
  readonly type: string;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly size: number;
  /** Modification time in seconds since the epoch. */
  readonly mtime: number;
  readonly link: string;
  readonly deviceMajor: number;
  readonly deviceMinor: number;
}

type Field = readonly [offset: number, length: number];

const fields = {
  name: [0, 100],
  mode: [100, 8],
  uid: [108, 8],
  gid: [116, 8],
  size: [124, 12],
  mtime: [136, 12],
  checksum: [148, 8],
  type: [156, 1],
  link: [157, 100],
  magic: [257, 8],
  deviceMajor: [329, 8],
  deviceMinor: [337, 8],
  prefix: [345, 155],
} as const satisfies Record<string, Field>;

const ustarMagic = Buffer.from('ustar\x0000');

const numericFields = ['mode', 'uid', 'gid', 'size', 'mtime', 'deviceMajor', 'deviceMinor'] as const;

const bytesOf = (block: Buffer, [offset, length]: Field): Buffer => block.subarray(offset, offset + length);

/** `Buffer.alloc` bypasses the buffer pool of Node.js, which makes it several times slower for small sizes. */
const pooledZeros = (length: number): Buffer => Buffer.allocUnsafe(length).fill(0);

/** Returns the number of zero bytes that pad `length` bytes to whole blocks. */
export const tarPaddingBytes = (length: number): number =>
  (tarBlockBytes - (length % tarBlockBytes)) % tarBlockBytes;

export const tarPadding = (length: number): Buffer => pooledZeros(tarPaddingBytes(length));

export const isTarEndBlock = (block: Buffer): boolean => block.every((byte) => byte === 0);

/** Decodes a header block. `checksum` is the stored value, to be compared with `tarChecksum`. */
export function decodeTarHeader(block: Buffer): TarHeader & { readonly checksum: number } {
  const text = (field: Field) => textOf(block, field);
  const number = (field: Field) => plainOctal(block, field) ?? decodeTarNumber(bytesOf(block, field));
  // The GNU format has a different magic and stores timestamps in place of the prefix.
  const prefix = block[fields.prefix[0]] !== 0 && text(fields.magic) === 'ustar' ? text(fields.prefix) : '';
  return {
    name: prefix === '' ? text(fields.name) : `${prefix}/${text(fields.name)}`,
    type: String.fromCharCode(block.readUInt8(fields.type[0])),
    mode: number(fields.mode),
    uid: number(fields.uid),
    gid: number(fields.gid),
    size: number(fields.size),
    mtime: number(fields.mtime),
    link: text(fields.link),
    deviceMajor: number(fields.deviceMajor),
    deviceMinor: number(fields.deviceMinor),
    checksum: number(fields.checksum),
  };
}

function textOf(block: Buffer, [offset, length]: Field): string {
  let end = offset;
  while (end < offset + length && block[end] !== 0) end++;
  return nameFromLatin1(block.toString('latin1', offset, end));
}

/** Decodes the usual form of a number, octal digits up to a NUL, without allocating. Returns undefined for any other. */
function plainOctal(block: Buffer, [offset, length]: Field): number | undefined {
  let value = 0;
  for (let place = offset; place < offset + length && block[place] !== 0; place++) {
    const digit = (block[place] ?? 0) - 0x30;
    if (digit < 0 || digit > 7) return undefined;
    value = value * 8 + digit;
  }
  return value;
}

/**
 * Encodes a ustar header block. Omitted fields are zero. A value that does not fit its field is truncated or
 * clamped, so the caller must also put it in a pax record.
 */
export function encodeTarHeader(header: Pick<TarHeader, 'name' | 'type'> & Partial<TarHeader>): Buffer {
  const block = pooledZeros(tarBlockBytes);
  const write = ([offset, length]: Field, text: string) =>
    block.write(nameToLatin1(text), offset, length, 'latin1');
  write(fields.name, header.name);
  if (header.link) write(fields.link, header.link);
  block[fields.type[0]] = header.type.charCodeAt(0);
  block.set(ustarMagic, fields.magic[0]);
  for (const name of numericFields) writeOctal(block, fields[name], header[name] ?? 0);
  // The checksum has six digits, a NUL and a space.
  const [offset] = fields.checksum;
  writeOctal(block, [offset, 7], tarChecksum(block));
  block[offset + 7] = 0x20;
  return block;
}

/** Fills all but the last byte of a field with octal digits. */
function writeOctal(block: Buffer, [offset, length]: Field, value: number): void {
  const end = offset + length - 1;
  let rest = Math.max(0, value);
  for (let place = end - 1; place >= offset; place--, rest = Math.floor(rest / 8))
    block[place] = 0x30 + (rest & 7);
  if (rest > 0) block.fill('7', offset, end);
}

/** Returns the sum of all bytes of a header block, with the checksum field counted as spaces. */
export function tarChecksum(block: Buffer): number {
  const [offset, length] = fields.checksum;
  let sum = 0;
  for (let place = 0; place < block.length; place++) sum += block[place] as number;
  for (let place = offset; place < offset + length; place++) sum += 0x20 - (block[place] as number);
  return sum;
}

/** Decodes a NUL-terminated string, such as a header field or the body of a GNU long name entry. */
export function decodeTarString(bytes: Buffer): string {
  const end = bytes.indexOf(0);
  return decodeName(end < 0 ? bytes : bytes.subarray(0, end));
}

/** Decodes a numeric field, which is octal, or base-256 if the top bit of the first byte is set. */
export function decodeTarNumber(field: Buffer): number {
  const first = field[0] ?? 0;
  if (first & 0x80) {
    const value = field.subarray(1).reduce((sum, byte) => sum * 256 + byte, first & 0x7f);
    return Number.isSafeInteger(value) ? value : Number.NaN;
  }
  const digits = decodeTarString(field).trim();
  return /^[0-7]*$/.test(digits) ? Number.parseInt(digits || '0', 8) : Number.NaN;
}

/**
 * Decodes the body of a pax extended header, or returns undefined if it is malformed. A record such as
 * `27 mtime=1700000000.123456` ends in a newline, and its length covers the entire record. Values may contain
 * arbitrary bytes.
 */
export function decodePaxRecords(body: Buffer): Map<string, Buffer> | undefined {
  const records = new Map<string, Buffer>();
  const text = body.toString('latin1');
  for (let start = 0; start < body.length;) {
    const space = text.indexOf(' ', start);
    if (space < 0) return undefined;
    const end = start + Number(text.slice(start, space));
    const equals = text.indexOf('=', space);
    if (!Number.isInteger(end) || end > body.length || equals < 0 || equals >= end - 1) return undefined;
    records.set(nameFromLatin1(text.slice(space + 1, equals)), body.subarray(equals + 1, end - 1));
    start = end;
  }
  return records;
}

export type PaxRecord = readonly [key: string, value: string | Buffer];

export const encodePaxRecords = (records: readonly PaxRecord[]): Buffer =>
  Buffer.from(records.map(encodePaxRecord).join(''), 'latin1');

/** Returns a Latin-1 string, because joining strings is much faster than joining small buffers. */
function encodePaxRecord([key, value]: PaxRecord): string {
  const bytes = typeof value === 'string' ? nameToLatin1(value) : value.toString('latin1');
  const content = ` ${nameToLatin1(key)}=${bytes}\n`;
  // The length counts its own digits.
  let length = content.length + 1;
  while (String(length).length + content.length !== length) length = String(length).length + content.length;
  return `${length}${content}`;
}

/** Nanoseconds are never negative, so the pax timestamp `-1.25` is -2 seconds plus 0.75 seconds. */
export interface PaxTime {
  readonly seconds: number;
  readonly nanoseconds: number;
}

export function decodePaxTime(text: string): PaxTime {
  const [, sign = '', whole = '0', fraction = ''] = /^(-?)(\d+)(?:\.(\d+))?/.exec(text) ?? [];
  const nanoseconds = Number(fraction.padEnd(9, '0').slice(0, 9));
  if (sign === '') return { seconds: Number(whole), nanoseconds };
  return nanoseconds === 0
    ? { seconds: -Number(whole), nanoseconds }
    : { seconds: -Number(whole) - 1, nanoseconds: 1_000_000_000 - nanoseconds };
}

export function encodePaxTime({ seconds, nanoseconds }: PaxTime): string {
  const fraction = (value: number) => String(value).padStart(9, '0');
  if (seconds >= 0) return `${seconds}.${fraction(nanoseconds)}`;
  return nanoseconds === 0 ? String(seconds) : `-${-seconds - 1}.${fraction(1_000_000_000 - nanoseconds)}`;
}
