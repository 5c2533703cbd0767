import { expect, test } from 'vitest';
import { ReceivedBodyCache, SentBodyCache } from './response-cache.ts';

const large = (byte: number) => Buffer.alloc(10_000, byte);

test('sends a named response body only once, until the body changes', () => {
  const sender = new SentBodyCache();
  const receiver = new ReceivedBodyCache();
  let passed = 0;
  /** Simulates the connection, which transfers either a copy of the body or no bytes. */
  const send = (name: string, body: Buffer): Buffer => {
    const mark = sender.mark(name, body);
    const bytes = mark?.repeat ? Buffer.alloc(0) : Buffer.from(body);
    passed += bytes.length;
    return mark ? receiver.resolve(mark, bytes) : bytes;
  };
  const [first, second] = [large(1), large(2)];
  const received = send('a', first);
  expect(received.equals(first)).toBe(true);
  expect(send('a', first)).toBe(received);
  expect(send('b', second).equals(second)).toBe(true);
  expect(passed).toBe(20_000);
  expect(send('a', second).equals(second)).toBe(true);
  expect(send('a', second).equals(second)).toBe(true);
  expect(passed).toBe(30_000);
  // The sender compares by identity, so equal bytes in another buffer are sent again.
  expect(send('a', large(2)).equals(second)).toBe(true);
  expect(passed).toBe(40_000);
});

test('does not cache unnamed or small bodies', () => {
  const sender = new SentBodyCache();
  expect(sender.mark(undefined, large(1))).toBeUndefined();
  expect(sender.mark('a', Buffer.from('{"data":[]}'))).toBeUndefined();
});

test('starts each connection with an empty cache', () => {
  const body = large(1);
  expect(new SentBodyCache().mark('a', body)?.repeat).toBe(false);
  expect(() => new ReceivedBodyCache().resolve({ name: 'a', repeat: true }, Buffer.alloc(0))).toThrow(
    /never came/,
  );
});
