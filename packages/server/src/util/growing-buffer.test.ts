import { expect, test } from 'vitest';
import { GrowingBuffer } from './growing-buffer.ts';

test('encodes 64-bit numbers at any offset while it grows', () => {
  const values = [0, -1, 2 ** 32, -(2 ** 32) - 5, Number.MAX_SAFE_INTEGER, 2 ** 60, -(2n ** 63n)];
  const buffer = new GrowingBuffer();
  for (const value of values) {
    buffer.appendByte(7);
    buffer.appendUint64(value);
  }
  expect(values.map((_, index) => buffer.bytes.readBigInt64LE(9 * index + 1))).toEqual(values.map(BigInt));
});

test('refuses to encode a number that is not an integer', () => {
  expect(() => new GrowingBuffer().appendUint64(Number.NaN)).toThrow(RangeError);
});
