/**
 * Checks the README, the changelog and docs/guide: links resolve, the index lists every page, task pages are short
 * and complete, quoted labels exist in the Web UI, and each Japanese page has the same sections, commands, links, table
 * rows and list items as its English page. The two languages are compared with each other, so there is no stored
 * state to update or to merge. In the pages for developers, only the links are checked.
 */
import { existsSync, readFileSync } from 'node:fs';
import type { Token } from 'marked';
import { filesBelow } from '../build/build.ts';
import { inProject } from '../checkout.ts';
import {
  allTokens,
  changelogPaths,
  englishPath,
  guideFolder,
  isJapanese,
  japanesePath,
  linksIn,
  type Page,
  plainText,
  readDeveloperPages,
  readGuideAndReadme,
  readPage,
  resolveLink,
  sectionsOf,
  taskPaths,
} from '../manual/pages.ts';

export async function checkManual(): Promise<string | undefined> {
  const pages = [...readGuideAndReadme(), ...changelogPaths.map(readPage)];
  const problems = [
    ...brokenLinks([...pages, ...readDeveloperPages()], (path) => existsSync(inProject(path))),
    ...unlistedPages(pages),
    ...taskPageProblems(pages),
    ...unknownLabels(pages, { en: dictionarySource('en'), ja: dictionarySource('ja') }),
    ...translationGaps(pages),
  ];
  return problems.length === 0 ? undefined : problems.join('\n');
}

const pageAt = (pages: readonly Page[], path: string) => pages.find((page) => page.path === path);

/** Reports links to missing files, to missing headings of `pages`, and to the wrong language. */
export function brokenLinks(pages: readonly Page[], exists: (path: string) => boolean): string[] {
  return pages.flatMap(({ path, tokens }) =>
    linksIn(tokens).flatMap((href) => {
      const target = resolveLink(path, href);
      if (!target) return [];
      if (!exists(target.path)) return [`${path}: ${href} does not exist`];
      const headings = pageAt(pages, target.path)?.headings;
      if (target.anchor && headings && !headings.some(({ id }) => id === target.anchor))
        return [`${path}: ${href} names a heading that does not exist`];
      const isLanguageLink = englishPath(target.path) === englishPath(path);
      const wanted = isJapanese(path) ? japanesePath(target.path) : englishPath(target.path);
      return !isLanguageLink && wanted !== target.path && exists(wanted)
        ? [`${path}: ${href} is in the other language; link to ${wanted}`]
        : [];
    }),
  );
}

/** Reports English pages that are missing from the index, which is also the navigation of the served manual. */
export function unlistedPages(pages: readonly Page[]): string[] {
  const index = `${guideFolder}/index.md`;
  const listed = linksIn(pageAt(pages, index)?.tokens ?? []).map((href) => resolveLink(index, href)?.path);
  return pages
    .filter(({ path }) => path.startsWith(guideFolder) && !isJapanese(path))
    .filter(({ path }) => path !== index && !listed.includes(path))
    .map(({ path }) => `${index}: add a link to ${path}`);
}

/** About five minutes of reading. */
const maxTaskWords = 1200;

/** Reports task pages that are too long or lack a part. `translationGaps` holds the Japanese pages to the same outline. */
export function taskPageProblems(pages: readonly Page[]): string[] {
  const tasks = taskPaths(pages);
  return pages
    .filter(({ path }) => tasks.includes(path))
    .flatMap(({ path, tokens, headings }) => {
      const problems: string[] = [];
      const words = tokens.flatMap(({ raw }) => raw.split(/\s+/)).filter((word) => /\w/.test(word)).length;
      if (words > maxTaskWords)
        problems.push(
          `${path}: ${words} words exceed the limit of ${maxTaskWords}; split the task, or move details to a reference page`,
        );
      const parts = headings.filter(({ depth }) => depth === 2).map(({ text }) => text);
      if (parts.every((part) => part === 'Prerequisites') || parts.includes('Prerequisites', 1))
        problems.push(`${path}: a task page needs its steps under headings, after any '## Prerequisites'`);
      return problems;
    });
}

const dictionarySource = (language: string): string =>
  filesBelow(inProject('packages/web/src/i18n', language))
    .map((path) => readFileSync(path, 'utf8'))
    .join('\n');

/**
 * Reports labels that are not strings in the source of the Web UI's dictionaries. Labels are in italics in English and
 * in corner brackets in Japanese. Arrows separate the steps of a menu path, and an ellipsis marks a variable label.
 */
export function unknownLabels(pages: readonly Page[], sources: { en: string; ja: string }): string[] {
  return pages.flatMap(({ path, tokens }) => {
    const source = sources[isJapanese(path) ? 'ja' : 'en'];
    const quoted = isJapanese(path)
      ? (plainText(tokens).match(/(?<=「)[^」]+/g) ?? [])
      : allTokens(tokens).flatMap((token) => (token.type === 'em' ? [plainText([token])] : []));
    return quoted
      .flatMap((text) => text.split(/\s→\s/))
      .map((label) => label.replace(/\s+/g, ' '))
      .filter(
        (label) => !label.includes('…') && !source.includes(`'${label}'`) && !source.includes(`"${label}"`),
      )
      .map((label) => `${path}: the Web UI has no label '${label}'`);
  });
}

export function translationGaps(pages: readonly Page[]): string[] {
  return [...new Set(pages.map(({ path }) => englishPath(path)))].flatMap((path) => {
    const [english, japanese] = [pageAt(pages, path), pageAt(pages, japanesePath(path))];
    if (!english || !japanese) return [`${english ? japanesePath(path) : path} is missing`];
    const outline = ({ headings }: Page) => headings.map(({ depth }) => depth).join('');
    if (outline(english) !== outline(japanese))
      return [
        `${japanese.path}: the headings have the levels ${outline(japanese)}, but ${outline(english)} in English`,
      ];
    const [original, translated] = [sectionFacts(english, pages), sectionFacts(japanese, pages)];
    return original.flatMap((facts, index) => {
      const other = translated[index] ?? new Set();
      const only = (page: Page, own: Set<string>, theirs: Set<string>) =>
        [...own]
          .filter((fact) => !theirs.has(fact))
          .map((fact) => `${page.path}, '${page.headings[index]?.text}': only this language has ${fact}`);
      return [...only(english, facts, other), ...only(japanese, other, facts)];
    });
  });
}

/** Describes the parts of each section that do not depend on the language. Their order and repetition are ignored. */
function sectionFacts(page: Page, pages: readonly Page[]): Set<string>[] {
  return sectionsOf(page).map(
    (section) =>
      new Set([
        ...allTokens(section).flatMap(factsOf),
        ...linksIn(section).map((href) => `a link to ${englishTarget(page, href, pages)}`),
      ]),
  );
}

function factsOf(token: Token): string[] {
  if (token.type === 'table') return [`a table of ${token.rows.length} rows`];
  if (token.type === 'list') return [`a list of ${token.items.length} items`];
  if (token.type === 'codespan') return [`\`${token.text}\``];
  if (token.type !== 'code') return [];
  // Comments and <placeholders> are translated.
  return String(token.text)
    .split('\n')
    .map((line) => `the line \`${line.replace(/\s+#\s.*$/, '').replace(/<[^>]+>/g, '<>')}\``);
}

/** Returns the English page and heading that correspond to the target of a link. */
function englishTarget(from: Page, href: string, pages: readonly Page[]): string {
  const target = resolveLink(from.path, href);
  if (!target) return href;
  const path = englishPath(target.path);
  if (!target.anchor) return path;
  const position = pageAt(pages, target.path)?.headings.findIndex(({ id }) => id === target.anchor) ?? -1;
  return `${path}#${pageAt(pages, path)?.headings[position]?.id ?? target.anchor}`;
}
