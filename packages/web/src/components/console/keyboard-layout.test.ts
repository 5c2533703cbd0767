import { keyboards } from '@ryokan/api/schema/qemu-config.ts';
import { expect, test } from 'vitest';
import { chordsOf, keyboardOf, layoutNames, untypable } from './keyboard-layout.ts';

test.each([
  ['en-us', 'aB<\r\n', 'KeyA ShiftLeft+KeyB ShiftLeft+Comma Enter'],
  ['ja', '@:_~|', 'BracketLeft Quote ShiftLeft+IntlRo ShiftLeft+Equal ShiftLeft+IntlYen'],
  ['de', 'z@^é<', 'KeyY AltRight+KeyQ Backquote Space Equal KeyE IntlBackslash'],
  ['fr', 'a1', 'KeyQ ShiftLeft+Digit1'],
])('presses the keys of the layout %s', (layout, text, keys) => {
  for (const qemuLayout of [undefined, layout]) {
    const chords = chordsOf(text, keyboardOf(layout, qemuLayout));
    expect(chords.map((chord) => chord.map(({ code }) => code).join('+')).join(' ')).toBe(keys);
  }
});

test('names the key in the layout that QEMU was started with', () => {
  expect(chordsOf('z', keyboardOf('en-us', 'de'))).toMatchObject([[{ keysym: 0x79, code: 'KeyZ' }]]);
});

test('types all of ASCII on every Latin layout that a VM can have', () => {
  expect(layoutNames).toEqual([...keyboards].sort());
  const ascii = String.fromCharCode(...Array.from({ length: 95 }, (_, index) => 32 + index));
  for (const name of layoutNames.filter((layout) => layout !== 'mk'))
    expect.soft(untypable(ascii, keyboardOf(name, name)), name).toBe('');
});

test('reports the characters that have no key', () => {
  expect(untypable('a旅旅\x07', keyboardOf('ja', 'ja'))).toBe('旅 U+0007');
});
