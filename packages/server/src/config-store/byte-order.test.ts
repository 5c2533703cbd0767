import { expect, test } from 'vitest';
import { afterPrefix, compareBytes } from './byte-order.ts';

/**
 * Characters at the boundaries of the UTF-8 and UTF-16 encoding lengths. They are tested alone and in pairs.
 */
const edges = [
  '',
  '\u0001',
  'a',
  '\u007f',
  '\u0080',
  '\u07ff',
  '\u0800',
  '\ud7ff',
  '\ue000',
  '\uffff',
  '\u{10000}',
  '\u{10ffff}',
];
const texts = edges.flatMap((a) => edges.map((b) => a + b));

function bytes(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

test('compareBytes orders strings by their UTF-8 bytes', () => {
  for (const a of texts) {
    for (const b of texts) expect(Math.sign(compareBytes(a, b)), JSON.stringify([a, b])).toBe(bytes(a, b));
  }
});

test('the range from a prefix to afterPrefix contains exactly the strings with that prefix', () => {
  for (const prefix of texts) {
    const end = afterPrefix(prefix);
    for (const text of texts) {
      const inside = bytes(text, prefix) >= 0 && (end === undefined || bytes(text, end) < 0);
      expect(inside, JSON.stringify([prefix, text])).toBe(text.startsWith(prefix));
    }
  }
});
