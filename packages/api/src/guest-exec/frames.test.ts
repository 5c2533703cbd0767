import { expect, test } from 'vitest';
import { FrameParser, frameHead, frameKind, jsonFrame, jsonOf } from './frames.ts';

test.each([1, 2, 5, 6, 1000])('parses frames that arrive in chunks of %i bytes', (size) => {
  const stream = Uint8Array.of(
    ...frameHead(frameKind.stdin, 3),
    ...[7, 8, 9],
    ...jsonFrame(frameKind.resize, { columns: 80, rows: 24 }),
    ...frameHead(frameKind.stdin, 0),
  );
  const parser = new FrameParser();
  const frames = Array.from({ length: Math.ceil(stream.length / size) }).flatMap((_, index) => [
    ...parser.push(stream.subarray(index * size, (index + 1) * size)),
  ]);
  const input = frames.filter(({ kind }) => kind === frameKind.stdin);
  expect(input.flatMap(({ payload }) => [...payload])).toEqual([7, 8, 9]);
  expect(input.findIndex(({ payload }) => payload.length === 0)).toBe(input.length - 1);
  expect(frames.filter(({ kind }) => kind === frameKind.resize).map(jsonOf)).toEqual([
    { columns: 80, rows: 24 },
  ]);
});

test('refuses to buffer a long frame with JSON', () => {
  const start = Uint8Array.of(...frameHead(frameKind.resize, 2 ** 31), 0);
  expect(() => [...new FrameParser().push(start)]).toThrow('too long');
});
