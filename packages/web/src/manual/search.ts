/** Searches the sections of the manual. It matches substrings, because Japanese has no spaces between words. */
import { fold, searchWords } from '../util/search-text.ts';

export interface Section {
  readonly url: string;
  readonly page: string;
  /** Empty for the introduction of a page. */
  readonly heading: string;
  readonly text: string;
  readonly kind: 'task' | 'background' | 'appendix';
}

export interface Match {
  readonly url: string;
  readonly title: string;
  readonly excerpt: string;
}

const kindWeights = { task: 3, background: 2, appendix: 1 };
const excerptLength = 160;

function termsOf(query: string): string[] {
  return (
    query
      .normalize('NFKC')
      .split(/\s+/)
      // Split where the script changes. Hiragana next to other scripts is a particle or an inflection.
      .flatMap((word) => word.match(/[ァ-ヶ][ァ-ヶー]*|\p{Script=Han}+|[!-~]+/gu) ?? [word])
      .flatMap(searchWords)
  );
}

/** Folding the whole manual is too slow to repeat at each keystroke. */
const foldedSections = new WeakMap<Section, readonly string[]>();

/** Returns 0 unless the section contains every term. */
function scoreOf(section: Section, terms: readonly string[]): number {
  const folded =
    foldedSections.get(section) ?? [section.heading || section.page, section.page, section.text].map(fold);
  foldedSections.set(section, folded);
  const [heading = '', page = '', text = ''] = folded;
  const scores = terms.map((term): number => {
    if (heading.includes(term)) return page.includes(term) ? 7 : 6;
    return (page.includes(term) ? 1 : 0) + (text.includes(term) ? 1 : 0);
  });
  return scores.includes(0) ? 0 : scores.reduce((sum, score) => sum + score, 0) * kindWeights[section.kind];
}

function excerptOf(text: string, terms: readonly string[]): string {
  const folded = fold(text);
  const position = terms.map((term) => folded.indexOf(term)).find((index) => index >= 0) ?? 0;
  const start = Math.max(0, position - excerptLength / 4);
  const end = start + excerptLength;
  return `${start > 0 ? '…' : ''}${text.slice(start, end)}${end < text.length ? '…' : ''}`;
}

/** Returns the sections that contain all words of the query, best first. */
export function search(sections: readonly Section[], query: string, limit = Infinity): Match[] {
  const terms = termsOf(query);
  return sections
    .map((section) => ({ ...section, score: scoreOf(section, terms) }))
    .filter(({ score }) => score > 0)
    .sort((a, b) => b.score - a.score)
    .slice(0, limit)
    .map(({ url, page, heading, text }) => ({
      url,
      title: heading ? `${page} › ${heading}` : page,
      excerpt: excerptOf(text, terms),
    }));
}

export async function loadIndex(language: string, folder = '/manual/'): Promise<Section[]> {
  const response = await fetch(`${folder}search.${language}.json`);
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return (await response.json()) as Section[];
}
