/**
 * Orders paths by their UTF-8 bytes, as SQLite and etcd do. JavaScript compares UTF-16 code units, which
 * gives a different order when a surrogate pair (U+10000 and above) is compared with U+E000..U+FFFF.
 */

/** Comparator for `Array.sort`. */
export function compareBytes(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const x = a.charCodeAt(i);
    const y = b.charCodeAt(i);
    if (x !== y) return rank(x) - rank(y);
  }
  return a.length - b.length;
}

/** Ranks surrogates after all other code units, because they encode higher code points. */
function rank(unit: number): number {
  return unit >= 0xd800 && unit <= 0xdfff ? unit + 0x10000 : unit;
}

/**
 * Returns the first string in byte order after all strings that start with `prefix`, or undefined if there is
 * none. Incrementing the last code point is sufficient because code points and their UTF-8 bytes sort the
 * same way.
 */
export function afterPrefix(prefix: string): string | undefined {
  const points = Array.from(prefix, (character) => character.codePointAt(0) ?? 0);
  for (let last = points.pop(); last !== undefined; last = points.pop()) {
    if (last === 0x10ffff) continue;
    // Skip the surrogate range. A lone surrogate is not valid Unicode.
    const next = last === 0xd7ff ? 0xe000 : last + 1;
    return String.fromCodePoint(...points, next);
  }
  return undefined;
}
