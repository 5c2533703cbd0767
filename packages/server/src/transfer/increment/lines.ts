/** Reads the line of JSON with which each node starts the connection of an increment. */

import { streamTruncatedError } from '../../storage/copy/streams/format.ts';
import type { ByteReader } from '../../util/byte-reader.ts';

const maxLineBytes = 1024 ** 2;

export async function readLine(input: ByteReader): Promise<string> {
  const bytes: number[] = [];
  while (bytes.length < maxLineBytes) {
    const next = (await input.readExactly(1, streamTruncatedError)).readUInt8();
    if (next === 10) return Buffer.from(bytes).toString('utf8');
    bytes.push(next);
  }
  throw new Error('the other node does not say what it sends');
}
