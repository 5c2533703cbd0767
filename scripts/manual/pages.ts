/** Reads and parses the Markdown pages of the manual, for its checks and for the HTML that nodes serve. */
import { readdirSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import GithubSlugger from 'github-slugger';
import { marked, type Token, type Tokens } from 'marked';
import { inProject } from '../checkout.ts';

export const guideFolder = 'docs/guide';

export interface Heading {
  readonly depth: number;
  readonly text: string;
  /** The anchor that GitHub generates for the heading. */
  readonly id: string;
}

export interface Page {
  /** Path relative to the checkout. */
  readonly path: string;
  readonly tokens: Token[];
  readonly headings: readonly Heading[];
}

export const isJapanese = (path: string): boolean => path.endsWith('.ja.md');
/** Returns the path of the English version of a page or screenshot. */
export const englishPath = (path: string): string => path.replace(/\.ja(\.\w+)$/, '$1');
export const japanesePath = (path: string): string => englishPath(path).replace(/\.\w+$/, '.ja$&');

export function parsePage(path: string, markdown: string): Page {
  const tokens = marked.lexer(markdown);
  const slugger = new GithubSlugger();
  const headings = tokens
    .filter((token): token is Tokens.Heading => token.type === 'heading')
    .map(({ depth, tokens: inline }) => {
      const text = plainText(inline);
      return { depth, text, id: slugger.slug(text) };
    });
  return { path, tokens, headings };
}

export const readPage = (path: string): Page => parsePage(path, readFileSync(inProject(path), 'utf8'));

const readFolder = (folder: string): Page[] =>
  readdirSync(inProject(folder))
    .filter((name) => name.endsWith('.md'))
    .sort()
    .map((name) => readPage(`${folder}/${name}`));

/** Returns the pages of docs/guide in both languages. */
export const readGuide = (): Page[] => readFolder(guideFolder);

export const readDeveloperPages = (): Page[] => ['docs', 'docs/decisions'].flatMap(readFolder);

export const changelogPaths = ['CHANGELOG.md', 'CHANGELOG.ja.md'];

export const readGuideAndReadme = (): Page[] => [
  ...['README.md', 'README.ja.md'].map(readPage),
  ...readGuide(),
];

/** Splits a page at its headings. Each section starts with the heading that has the same index in `headings`. */
export function sectionsOf(page: Page): Token[][] {
  const sections: Token[][] = [];
  for (const token of page.tokens) {
    if (token.type === 'heading') sections.push([]);
    sections.at(-1)?.push(token);
  }
  return sections;
}

/** Returns the tokens and all of their descendants, in document order. */
export function allTokens(tokens: Token[]): Token[] {
  const found: Token[] = [];
  marked.walkTokens(tokens, (token) => void found.push(token));
  return found;
}

export const plainText = (tokens: Token[]): string =>
  allTokens(tokens)
    .map((token) => ('text' in token && !('tokens' in token) ? token.text : ''))
    .join('');

/** Returns the targets of all links and images. */
export const linksIn = (tokens: Token[]): string[] =>
  allTokens(tokens).flatMap((token) => (token.type === 'link' || token.type === 'image' ? [token.href] : []));

export interface LinkTarget {
  /** Path relative to the checkout. */
  readonly path: string;
  readonly anchor?: string;
}

/** Resolves a link on the page `from`. Returns undefined for an absolute URL. */
export function resolveLink(from: string, href: string): LinkTarget | undefined {
  if (/^[a-z]+:/.test(href)) return undefined;
  const [file, anchor] = href.split('#');
  return { path: file ? posix.join(posix.dirname(from), file) : from, anchor };
}

/** Groups of the index whose pages are not tasks. */
const backgroundGroups = ['explanation', 'reference'];
/** Listed among the tasks, where readers look for it, but it consists of tables for look-up. */
const troubleshootingPath = `${guideFolder}/trouble.md`;

/** Returns the paths of the English task pages. The index is the only place that records the kind of a page. */
export function taskPaths(pages: readonly Page[]): string[] {
  const index = pages.find(({ path }) => path === `${guideFolder}/index.md`);
  if (!index) return [];
  return sectionsOf(index)
    .filter((_, position) => !backgroundGroups.includes(index.headings[position]?.id ?? ''))
    .flatMap((section) => linksIn(section.filter(({ type }) => type === 'list')))
    .flatMap((href) => resolveLink(index.path, href)?.path ?? [])
    .filter((path) => path !== troubleshootingPath);
}
