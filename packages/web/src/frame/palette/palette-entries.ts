/** Search and ranking for the command palette. The module is pure so that the ordering can be unit tested. */
import { fold, matchesWords, searchWords } from '../../util/search-text.ts';

export interface PaletteEntry {
  readonly key: string;
  readonly kind: 'object' | 'page' | 'action' | 'manual';
  readonly title: string;
  /** The title in the other language. It ranks like the title. */
  readonly alias?: string | undefined;
  /** Additional search keywords, such as tags, node and status. */
  readonly words: string;
  /** The folded names of an object. */
  readonly names?: readonly string[];
  /** Tiebreaker between equal matches. The higher rank wins. */
  readonly rank?: number;
}

const limit = 50;

type FoldedTexts = Readonly<Record<'title' | 'alias' | 'keywords', string>>;

/** Every keystroke searches the same entries again. */
const folded = new WeakMap<PaletteEntry, FoldedTexts>();

function foldedTexts(entry: PaletteEntry): FoldedTexts {
  const { title, alias = '', words } = entry;
  const texts = folded.get(entry) ?? {
    title: fold(title),
    alias: fold(alias),
    keywords: fold(`${words} ${alias}`),
  };
  folded.set(entry, texts);
  return texts;
}

/**
 * Returns the entries that match every word of `text`, best first. Matches rank in this order:
 * 1. at the start of the title
 * 2. at the start of a word
 * 3. anywhere in the title
 * 4. in the keywords
 *
 * Enter runs the first entry. An object with exactly that name therefore comes first, and a part of a name never
 * selects an action.
 */
export function findEntries<E extends PaletteEntry>(entries: readonly E[], text: string): E[] {
  const words = searchWords(text);
  const query = fold(text).trim();
  const scored: { entry: E; score: number }[] = [];
  for (const entry of entries) {
    const { title, alias, keywords } = foldedTexts(entry);
    const score = Math.max(scoreOf(title, keywords, words), alias ? scoreOf(alias, keywords, words) : 0);
    // The title of a guest begins with its ID, so its name would lose against any page with a similar word.
    const bonus =
      query && !title.startsWith(query) && entry.names?.some((name) => name.startsWith(query)) ? 1 : 0;
    // "reboot node" means that task, not the reboot of a guest such as `k8s-node-1`.
    const phrase = words.length > 1 && [title, alias].some((name) => name.startsWith(query)) ? 0.5 : 0;
    if (score > 0) scored.push({ entry, score: score + bonus + phrase + (entry.rank ?? 0) / 100 });
  }
  const found = scored.sort((a, b) => b.score - a.score).map(({ entry }) => entry);
  const mayAct = query !== '' && found[0]?.kind === 'action';
  const named =
    found.find(({ names }) => names?.includes(query)) ??
    found.find(({ names }) => mayAct && names && matchesWords(names, words));
  return (named ? [named, ...found.filter((entry) => entry !== named)] : found).slice(0, limit);
}

function scoreOf(title: string, keywords: string, words: readonly string[]): number {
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
