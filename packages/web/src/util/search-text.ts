/** Makes every search ignore letter case, the width of characters, and the difference between hiragana and katakana. */

export const fold = (text: string): string =>
  text
    .normalize('NFKC')
    .toLowerCase()
    .replace(/[ぁ-ゖ]/g, (kana) => String.fromCharCode(kana.charCodeAt(0) + 0x60));

/** Splits a query into folded words. A final long vowel is optional, so that サーバー finds サーバ. */
export const searchWords = (query: string): string[] =>
  fold(query)
    .split(/\s+/)
    .filter(Boolean)
    .map((word) => word.replace(/(.{3})ー$/, '$1'));

export function matchesWords(
  texts: readonly (string | number | undefined)[],
  words: readonly string[],
): boolean {
  if (words.length === 0) return true;
  const text = fold(texts.join(' '));
  return words.every((word) => text.includes(word));
}
