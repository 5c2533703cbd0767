/** Search and ranking for the command palette. The module is pure so that the ordering can be unit tested. */
export interface PaletteEntry {
  readonly key: string;
  readonly kind: 'object' | 'page' | 'action';
  readonly title: string;
  /** Additional search keywords, such as tags, node and status. */
  readonly words: string;
  /** Tiebreaker between equal matches. The higher rank wins. */
  readonly rank?: number;
}

const limit = 50;

/**
 * Returns the entries that match every word of `text`, best first. Matches rank in this order:
 * 1. at the start of the title
 * 2. at the start of a word
 * 3. anywhere in the title
 * 4. in the keywords
 */
export function findEntries<E extends PaletteEntry>(entries: readonly E[], text: string): E[] {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  const scored: { entry: E; score: number }[] = [];
  for (const entry of entries) {
    const score = scoreOf(entry, words);
    if (score > 0) scored.push({ entry, score: score + (entry.rank ?? 0) / 100 });
  }
  return scored
    .sort((a, b) => b.score - a.score)
    .slice(0, limit)
    .map(({ entry }) => entry);
}

function scoreOf(entry: PaletteEntry, words: readonly string[]): number {
  const title = entry.title.toLowerCase();
  const keywords = entry.words.toLowerCase();
  let sum = 1;
  for (const word of words) {
    const at = title.indexOf(word);
    if (at === 0) sum += 8 + (title === word ? 4 : 0);
    else if (at > 0) sum += /[\s\-_./–:(]/.test(title[at - 1] ?? '') ? 5 : 3;
    else if (keywords.includes(word)) sum += 1;
    else return 0;
  }
  return sum;
}
