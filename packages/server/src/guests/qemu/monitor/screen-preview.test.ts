import { inflateSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { reducedPng } from './screen-preview.ts';

it('reduces a full HD screen to a third and keeps its colors', async () => {
  const pixels = Buffer.alloc(1920 * 1080 * 3, Buffer.from([10, 20, 30]));
  const png = (await reducedPng(Buffer.concat([Buffer.from('P6\n1920 1080\n255\n'), pixels]))) ?? Buffer.of();
  expect([png.readUInt32BE(16), png.readUInt32BE(20)]).toEqual([640, 360]);
  expect([...inflateSync(png.subarray(41, -16)).subarray(-3)]).toEqual([10, 20, 30]);
});

it.each(['', 'text', 'P6\n0 0\n255\n', 'P6\n2 2\n255\nshort'])('rejects the dump %j', async (text) => {
  expect(await reducedPng(Buffer.from(text))).toBeUndefined();
});
