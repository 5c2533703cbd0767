import { eastAsianWidth } from 'get-east-asian-width';

/** Combining marks, joiners, variation selectors, and the vowels and final consonants of decomposed Hangul. */
const zeroWidth = /[\p{Mn}\p{Me}\p{Cf}\u1160-\u11ff]/u;

/** Returns the width of one character in terminal columns (Unicode TR11). */
export const charWidth = (char: string): number =>
  zeroWidth.test(char) ? 0 : eastAsianWidth(char.codePointAt(0) ?? 0);
