import { describe, expect, it } from 'vitest';
import { combinations, strokesOf } from './keys.ts';

describe('strokesOf', () => {
  it('holds shift for uppercase letters and shifted symbols of the US layout', () => {
    expect(strokesOf('aB1!')).toEqual([
      { keysym: 0x61, shift: false },
      { keysym: 0x42, shift: true },
      { keysym: 0x31, shift: false },
      { keysym: 0x21, shift: true },
    ]);
  });
  it('maps each line ending to one Return and drops control characters', () => {
    expect(strokesOf('\r\n\n\t\x07')).toEqual([
      { keysym: 0xff0d, shift: false },
      { keysym: 0xff0d, shift: false },
      { keysym: 0xff09, shift: false },
    ]);
  });
  it('sends other characters as Unicode keysyms', () => {
    expect(strokesOf('旅😀').map((stroke) => stroke.keysym)).toEqual([
      0x01000000 + 0x65c5,
      0x01000000 + 0x1f600,
    ]);
  });
});

describe('key combinations', () => {
  it('include Ctrl+Alt+F2 with the correct keysyms', () => {
    const f2 = combinations.find((combination) => combination.name === 'Ctrl+Alt+F2');
    expect(f2?.keys.map((key) => key.keysym)).toEqual([0xffe3, 0xffe9, 0xffbf]);
  });
});
