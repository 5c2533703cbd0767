import { expect, test } from 'vitest';
import {
  type PixelFormat,
  PixelWriter,
  readPixelFormat,
  serverPixelFormat,
  writePixelFormat,
} from './pixel-format.ts';

const rgb565: PixelFormat = {
  bitsPerPixel: 16,
  depth: 16,
  bigEndian: true,
  redMax: 31,
  greenMax: 63,
  blueMax: 31,
  redShift: 11,
  greenShift: 5,
  blueShift: 0,
};
const bytes = (format: PixelFormat, color: number, compact = false) =>
  new PixelWriter(format, compact).bytesOf(color).toString('hex');

test('round-trips a pixel format', () => {
  for (const format of [serverPixelFormat, rgb565])
    expect(readPixelFormat(writePixelFormat(format))).toEqual(format);
});

test('encodes colors in the pixel format requested by the client', () => {
  expect(bytes(serverPixelFormat, 0x112233)).toBe('33221100');
  expect(bytes({ ...serverPixelFormat, bigEndian: true }, 0x112233)).toBe('00112233');
  expect(bytes(rgb565, 0xff0000)).toBe('f800');
  expect(bytes({ ...rgb565, bigEndian: false }, 0x00ff00)).toBe('e007');
});

test('encodes ZRLE pixels in three bytes when the fourth byte is unused', () => {
  expect(bytes(serverPixelFormat, 0x112233, true)).toBe('332211');
  expect(bytes({ ...serverPixelFormat, bigEndian: true }, 0x112233, true)).toBe('112233');
  const high = { ...serverPixelFormat, redShift: 24, greenShift: 16, blueShift: 8 };
  expect(bytes(high, 0x112233, true)).toBe('332211');
  expect(bytes({ ...serverPixelFormat, depth: 32 }, 0x112233, true)).toBe('33221100');
  expect(bytes(rgb565, 0xff0000, true)).toBe('f800');
});
