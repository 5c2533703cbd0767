import { expect, test } from 'vitest';
import { messageReader } from './node-stream.ts';

test('parses messages regardless of chunk boundaries', () => {
  const text = 'event: hello\ndata: {}\n\n: alive\n\ndata: {"rows":[1,2]}\n\nevent: log\ndata: "x"\n\n';
  const expected = [
    ['hello', '{}'],
    ['', '{"rows":[1,2]}'],
    ['log', '"x"'],
  ];
  for (const size of [1, 2, 3, 7, text.length]) {
    const found: string[][] = [];
    const read = messageReader((type, data) => found.push([type, data]));
    for (let at = 0; at < text.length; at += size) read(text.slice(at, at + size));
    expect(found).toEqual(expected);
  }
});
