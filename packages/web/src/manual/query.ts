/** Turns what a reader types into the terms that the search looks for. */

import escapeStringRegexp from 'escape-string-regexp';
import { searchWords } from '../util/search-text.ts';

export interface Term {
  /** The folded word of the query, followed by its base form and synonyms. */
  readonly spellings: readonly string[];
  /** Matches a spelling as a whole word or its plural, so that "port" ranks "ports" above "import". */
  readonly wholeWord: RegExp;
  /** Set if the query negates the word, as in 起動しない. Matches a spelling with a negation or 失敗. */
  readonly symptom: RegExp | undefined;
}

/** The manual uses one term for each thing, which a new reader does not know yet. Entries are in folded form. */
const synonyms = [
  ['vm', 'virtual machine', '仮想マシン'],
  ['create', 'add'],
  ['remove', 'delete', 'destroy'],
  ['backup', 'back up'],
  ['rollback', 'roll back'],
  ['login', 'log in'],
  ['individual', 'single'],
  ['two-factor', '2fa', 'mfa', '二要素認証', '二段階認証', '多要素認証'],
  ['作成', '追加'],
  ['リストア', '復元'],
  ['マイグレーション', '移行'],
  ['ファイアウォール', 'ファイアーウォール', 'ファイヤーウォール'],
  ['インターフェース', 'インタフェース', 'インターフェイス'],
];

const fillerWords = new Set('a an the how what do does can is i my to of 方法'.split(' '));

/** Splits where the script changes. Hiragana next to other scripts is a particle or an inflection. */
const wordsOf = (text: string): string[] =>
  text
    .normalize('NFKC')
    .replace(/[?,.](?=\s|$)/g, '')
    .split(/\s+/)
    .flatMap((word) => word.match(/仮想マシン|[ァ-ヶ][ァ-ヶー]*|\p{Script=Han}+|[!-~]+/gu) ?? [word])
    .flatMap(searchWords);

/** Splits a Japanese compound, such as ファイアウォールルール, if the titles use both parts as separate words. */
function splitCompound(word: string, titles: readonly string[]): string[] {
  if (word.length < 4 || /[!-~]/.test(word)) return [word];
  const known = new Set([...fillerWords, ...wordsOf(titles.join(' '))]);
  for (let end = word.length - 2; end >= 2; end--) {
    const parts = [word.slice(0, end), word.slice(end)];
    if (parts.every((part) => known.has(part))) return parts;
  }
  return [word];
}

const synonymsOf = (word: string) => synonyms.find((group) => group.includes(word));

/** Removes an English plural or verb ending, as in "restoring", if the titles or synonyms have the result. */
function baseFormOf(word: string, titles: readonly string[]): string {
  const stem = /^([a-z]{2,}?)(?:ing|ed|e?s)$/.exec(word)?.[1];
  if (stem === undefined) return word;
  const known = new Set([...synonyms.flat(), ...wordsOf(titles.join(' '))]);
  const candidates = [`${stem}e`, stem, stem.replace(/(.)\1$/, '$1')];
  return candidates.find((base) => known.has(base) && !fillerWords.has(base)) ?? word;
}

function termOf(word: string, base: string, isNegated: boolean): Term {
  const spellings = [...new Set([word, base, ...(synonymsOf(base) ?? [])])];
  const pattern = spellings.map(escapeStringRegexp).join('|');
  return {
    spellings,
    wholeWord: new RegExp(`(?<![a-z])(?:${pattern})(?:e?s)?(?![a-z])`),
    // Folded text has katakana in place of hiragana.
    symptom: isNegated ? new RegExp(`(?:${pattern})[ァ-ヶ]{0,5}(?:ナイ|失敗)`) : undefined,
  };
}

/** `titles` are the headings of the manual. */
export function termsOf(query: string, titles: readonly string[]): Term[] {
  const words = wordsOf(query).flatMap((word) => (synonymsOf(word) ? [word] : splitCompound(word, titles)));
  const meaningful = words.filter((word) => !fillerWords.has(word));
  const beforeNegation = /^(.*?)[ぁ-ゖ]*(?:ない|ません|なかった|なくな)/.exec(query)?.[1];
  const negated = wordsOf(beforeNegation ?? '').at(-1) ?? '';
  return (meaningful.length > 0 ? meaningful : words).map((word) =>
    termOf(word, baseFormOf(word, titles), negated.endsWith(word)),
  );
}
