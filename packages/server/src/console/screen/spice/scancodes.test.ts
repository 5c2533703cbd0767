import { expect, test } from 'vitest';
import { type KeyboardLayout, ScancodeDecoder } from './scancodes.ts';

const [shift, capsLock] = [0x2a, 0x3a];

/** Presses the keys without releasing them, and returns the keysym of the last one. */
function press(layout: KeyboardLayout, ...codes: number[]): number | undefined {
  const decoder = new ScancodeDecoder(layout);
  return codes.map((code) => decoder.decode(code, true)).at(-1);
}

test.each([
  ['en-us', [0x1e], 'a'],
  ['en-us', [shift, 0x03], '@'],
  ['en-us', [capsLock, 0x1e], 'A'],
  ['en-us', [capsLock, shift, 0x1e], 'a'],
  ['en-us', [capsLock, 0x03], '2'],
  ['ja', [shift, 0x03], '"'],
  ['ja', [shift, 0x73], '_'],
] as const)('%s: %j types %s', (layout, codes, character) => {
  expect(press(layout, ...codes)).toBe(character.charCodeAt(0));
});

test('distinguishes the Up key from 8 on the keypad', () => {
  expect([press('en-us', 0x48e0), press('en-us', 0x48)]).toEqual([0xff52, 0x38]);
});

test('ends Shift when its key is released', () => {
  const decoder = new ScancodeDecoder('en-us');
  decoder.decode(shift, true);
  decoder.decode(shift | 0x80, false);
  expect(decoder.decode(0x1e, true)).toBe(0x61);
});
