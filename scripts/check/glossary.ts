/**
 * Checks user-facing text in both languages for the words that docs/glossary.md lists in its Avoid column.
 */
import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { allMethods } from '@ryokan/api/method.ts';
import { filesBelow } from '../build/build.ts';
import { inProject, projectRoot } from '../checkout.ts';
import { messagesInSource } from './messages.ts';

export interface Glossary {
  readonly en: readonly RegExp[];
  readonly ja: readonly RegExp[];
  /** Approved terms that happen to contain a discouraged word. */
  readonly terms: readonly string[];
}

/** A text and its location. */
export type LocatedText = readonly [place: string, text: string];

const isEnglish = (word: string) => /^[\x20-\x7e]+$/.test(word);
const escaped = (word: string) => word.replaceAll(/[.*+?^${}()|[\]\\]/g, '\\$&');

/**
 * Parses rows of the form `| English | Japanese | Avoid |`. Terms are separated by commas, and discouraged
 * words are in backticks.
 */
export function readGlossary(markdown: string): Glossary {
  const rows = markdown
    .split('\n')
    .filter((line) => line.startsWith('|'))
    .map((line) => line.split('|').map((cell) => cell.trim()));
  const avoided = rows.flatMap((cells) =>
    [...(cells.at(-2) ?? '').matchAll(/`([^`]+)`/g)].map(([, word = '']) => word),
  );
  const en = avoided.filter(isEnglish).map((word) => new RegExp(`\\b${escaped(word)}\\b`, 'i'));
  const ja = avoided.filter((word) => !isEnglish(word)).map((word) => new RegExp(escaped(word)));
  const terms = rows
    .flatMap((cells) => cells.slice(1, -2).flatMap((cell) => cell.split(', ')))
    .filter((term) => [...en, ...ja].some((pattern) => pattern.test(term)));
  return { en, ja, terms };
}

export function glossaryViolations(
  { en, ja, terms }: Glossary,
  language: 'en' | 'ja',
  texts: readonly LocatedText[],
): string[] {
  return texts.flatMap(([place, text]) => {
    const rest = terms.reduce((left, term) => left.replaceAll(term, ''), text);
    return { en, ja }[language]
      .filter((pattern) => pattern.test(rest))
      .map((pattern) => `${place}: avoid '${pattern.source.replaceAll('\\b', '')}': ${text.trim()}`);
  });
}

/** Returns a report of all glossary violations, or undefined if there are none. */
export async function checkGlossaryTerms(): Promise<string | undefined> {
  const glossary = readGlossary(readFileSync(inProject('docs/glossary.md'), 'utf8'));
  const found = [
    ...glossaryViolations(glossary, 'en', [
      ...dictionaries('en'),
      ...messages(),
      ...descriptions(),
      ...manual('en'),
    ]),
    ...glossaryViolations(glossary, 'ja', [...dictionaries('ja'), ...manual('ja')]),
  ];
  return found.length === 0 ? undefined : found.join('\n');
}

const messages = (): LocatedText[] => messagesInSource().map(({ id, text }) => [id, text]);

/** Returns the descriptions of all API methods, their parameters and their results. */
const descriptions = (): LocatedText[] =>
  allMethods().flatMap(({ id, description, params, returns }) => [
    [id, description],
    ...schemaDescriptions(id, params),
    ...schemaDescriptions(id, returns),
  ]);

/** Collects every `description` in a schema. */
function schemaDescriptions(place: string, schema: unknown): LocatedText[] {
  if (typeof schema !== 'object' || schema === null) return [];
  return Object.entries(schema).flatMap(([key, value]): LocatedText[] =>
    key === 'description' && typeof value === 'string' ? [[place, value]] : schemaDescriptions(place, value),
  );
}

/**
 * Returns the lines of the Web UI's dictionaries without their keys. The Japanese dictionaries also contain
 * the server's messages.
 */
const dictionaries = (language: 'en' | 'ja'): LocatedText[] =>
  filesBelow(inProject('packages/web/src/i18n', language), { tests: false }).flatMap((path) =>
    linesOf(path, /^\s*'[\w.-]+':/gm),
  );

/**
 * Returns the lines of the user guide without inline code, because commands use the terminology of their own
 * programs.
 */
const manual = (language: 'en' | 'ja'): LocatedText[] =>
  filesBelow(inProject('docs/guide'), { tests: false })
    .filter((path) => path.endsWith('.md') && path.endsWith('.ja.md') === (language === 'ja'))
    .flatMap((path) => linesOf(path, /`[^`\n]*`/g));

function linesOf(path: string, ignored: RegExp): LocatedText[] {
  const lines = readFileSync(path, 'utf8').replaceAll(ignored, '').split('\n');
  return lines.map((line, index) => [`${relative(projectRoot, path)}:${index + 1}`, line]);
}
