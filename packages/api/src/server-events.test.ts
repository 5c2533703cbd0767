import { expect, test } from 'vitest';
import { formatServerEvent, keepAliveComment, readServerEvents, ServerEventParser } from './server-events.ts';
import { seededRandom } from './testing/random.fixture.ts';

const encode = (text: string) => new TextEncoder().encode(text);

test('formats events with and without a type', () => {
  expect(formatServerEvent('log', { line: 'a\nb' })).toBe('event: log\ndata: {"line":"a\\nb"}\n\n');
  expect(formatServerEvent(undefined, [1])).toBe('data: [1]\n\n');
});

test('joins data lines and ignores comments, unknown fields and events without data', () => {
  const text = ': note\nid: 1\nevent:a\ndata:1\ndata:  2\n\nevent: b\n\ndata: 3\n\n';
  expect(new ServerEventParser().push(encode(text))).toEqual([
    { type: 'a', data: '1\n 2' },
    { type: 'message', data: '3' },
  ]);
});

test.each(['\n', '\r\n', '\r'])(
  'parses a stream with %j line ends that is split at random places',
  (lineEnd) => {
    const random = seededRandom(20_240_229);
    const below = (limit: number) => Math.floor(random() * limit);
    const fragments = ['a', ' ', '\n', '\r', '\n\n', 'data: ', ':', '旅館', '🏨', '\u2028'];
    for (let round = 0; round < 300; round++) {
      const sent = Array.from({ length: 1 + below(6) }, () => ({
        type: [undefined, 'log', 'task'][below(3)],
        payload: Array.from({ length: below(8) }, () => fragments[below(fragments.length)]).join(''),
      }));
      const text = sent
        .map(({ type, payload }) => formatServerEvent(type, payload) + keepAliveComment.repeat(below(2)))
        .join('');
      const bytes = encode(text.replaceAll('\n', lineEnd));
      const parser = new ServerEventParser();
      const received = [];
      const maxChunkBytes = 2 + below(40);
      for (let offset = 0; offset < bytes.length;) {
        const end = offset + below(maxChunkBytes);
        received.push(...parser.push(bytes.subarray(offset, end)));
        offset = end;
      }
      expect(received, `round ${round}`).toEqual(
        sent.map(({ type = 'message', payload }) => ({ type, data: JSON.stringify(payload) })),
      );
    }
  },
);

test('limits the length of each event, not of the stream', () => {
  const parser = new ServerEventParser(20);
  for (let count = 0; count < 10; count++)
    expect(parser.push(encode('data: 0123456789\n\n'))).toHaveLength(1);
  parser.push(encode('data: 0123456789\n'));
  expect(() => parser.push(encode('data: 0123456789'))).toThrow('too long');
});

test('discards an unterminated event at the end of the stream', async () => {
  async function* chunks() {
    yield encode('data: 1\n\ndata: 2\n');
  }
  const events = [];
  for await (const event of readServerEvents(chunks())) events.push(event);
  expect(events).toEqual([{ type: 'message', data: '1' }]);
});
