/** Searches the sections of the manual. It matches substrings, because Japanese has no spaces between words. */
import { fold } from '../util/search-text.ts';
import { type Term, termsOf } from './query.ts';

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
/** Replaces the weight of the Troubleshooting page if the query describes a symptom. */
const troubleshootingWeight = 5;
const excerptLength = 160;

type FoldedSection = Readonly<Record<'heading' | 'page' | 'text', string>>;

/** Folding the whole manual is too slow to repeat at each keystroke. */
const foldedSections = new WeakMap<Section, FoldedSection>();

function foldSection(section: Section): FoldedSection {
  const folded = foldedSections.get(section) ?? {
    heading: fold(section.heading || section.page),
    page: fold(section.page),
    text: fold(section.text),
  };
  foldedSections.set(section, folded);
  return folded;
}

/** Rates a match from 0 to 1: the typed word is best, then a synonym, then part of a longer word. */
function matchQuality(text: string, { spellings, wholeWord }: Term): number {
  const index = spellings.findIndex((spelling) => text.includes(spelling));
  if (index < 0) return 0;
  if (wholeWord.test(text)) return index === 0 ? 1 : 0.9;
  return index === 0 ? 0.1 : 0;
}

function weightOf({ url, kind }: Section, terms: readonly Term[]): number {
  const isTroubleshooting = url.includes('/trouble.') && terms.some(({ symptom }) => symptom);
  return isTroubleshooting ? troubleshootingWeight : kindWeights[kind];
}

/** Returns 0 unless the section contains every term. */
function scoreOf(section: Section, terms: readonly Term[]): number {
  const { heading, page, text } = foldSection(section);
  // A short heading is about the term, while a long one only mentions it. The top of a page wins a near tie.
  const headingWeight = (section.heading ? 5 : 5.2) + 10 / (5 + heading.length);
  const scores = terms.map((term) => {
    const inPage = matchQuality(page, term);
    const symptomBonus = term.symptom?.test(`${heading} ${text}`) ? 5 : 0;
    return (
      symptomBonus +
      inPage +
      Math.max(headingWeight * matchQuality(heading, term), 4.5 * inPage, matchQuality(text, term))
    );
  });
  return scores.includes(0) ? 0 : scores.reduce((sum, score) => sum + score, 0) * weightOf(section, terms);
}

function excerptOf(section: Section, terms: readonly Term[]): string {
  const { text } = section;
  const folded = foldSection(section).text;
  const positions = terms.flatMap(({ spellings }) => spellings.map((spelling) => folded.indexOf(spelling)));
  const position = positions.find((index) => index >= 0) ?? 0;
  const start = Math.max(0, position - excerptLength / 4);
  const end = start + excerptLength;
  return `${start > 0 ? '…' : ''}${text.slice(start, end)}${end < text.length ? '…' : ''}`;
}

/** Returns the sections that contain all words of the query, best first. */
export function search(sections: readonly Section[], query: string, limit = Infinity): Match[] {
  const titles = sections.map(({ heading, page }) => heading || page);
  const terms = termsOf(query, titles);
  return sections
    .map((section) => ({ section, score: scoreOf(section, terms) }))
    .filter(({ score }) => score > 0)
    .sort((a, b) => b.score - a.score)
    .slice(0, limit)
    .map(({ section }) => ({
      url: section.url,
      title: section.heading ? `${section.page} › ${section.heading}` : section.page,
      excerpt: excerptOf(section, terms),
    }));
}

export async function loadIndex(language: string, folder = '/manual/'): Promise<Section[]> {
  const response = await fetch(`${folder}search.${language}.json`);
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return (await response.json()) as Section[];
}
