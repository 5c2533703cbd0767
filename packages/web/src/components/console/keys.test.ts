import { describe, expect, it } from 'vitest';
import { combinations } from './keys.ts';

describe('key combinations', () => {
  it('include Ctrl+Alt+F2 with the correct keysyms', () => {
    const f2 = combinations.find((combination) => combination.name === 'Ctrl+Alt+F2');
    expect(f2?.keys.map((key) => key.keysym)).toEqual([0xffe3, 0xffe9, 0xffbf]);
  });
});
