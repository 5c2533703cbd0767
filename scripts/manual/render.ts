/**
 * Renders the manual as the static HTML that a node serves at /manual/. The pages have no inline scripts or styles,
 * because the gateway's content security policy forbids them.
 */
import { existsSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { Marked, type Token } from 'marked';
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
  readGuide,
  readPage,
  resolveLink,
} from './pages.ts';
import { searchIndex } from './search-index.ts';

const securityPolicy = 'SECURITY.md';
/** Pages outside the guide that are served with it. Only the changelog is translated. */
const referencePages = [
  ...changelogPaths,
  securityPolicy,
  'docs/adding-a-storage-driver.md',
  'docs/api-extensions.md',
  'docs/generated/api-coverage.md',
  'docs/generated/cli.md',
  'docs/generated/errors.md',
  'docs/generated/options.md',
  'docs/glossary.md',
];
const styleSheets = ['packages/web/src/styles/tokens.css', 'scripts/manual/manual.css'];
/** The build bundles this file as /manual/manual.js. */
export const manualScript = 'packages/web/src/manual/main.ts';

/** Inputs that determine the result of `renderManual`. */
export const manualSources = [
  guideFolder,
  ...referencePages,
  ...styleSheets,
  'scripts/manual',
  posix.dirname(manualScript),
];

const labels = {
  en: {
    contents: 'Contents',
    ui: 'Web UI',
    download: 'Download',
    skip: 'Skip to main content',
    search: 'Search the manual',
    found: 'Matching sections:',
    failed: 'The search index could not be loaded. Check the connection to the node.',
  },
  ja: {
    contents: '目次',
    ui: 'Web UI',
    download: 'ダウンロード',
    skip: '本文へ移動',
    search: 'マニュアルを検索',
    found: '該当するセクション:',
    failed: '検索インデックスを読み込めませんでした。ノードへの接続を確認してください。',
  },
};

/** Describes the server of the manual, which is a node or the web server of a release. */
export interface Site {
  /** URL prefixes of the site's own files and of the manual. */
  readonly root: string;
  readonly manual: string;
  /** The label of the link to `root`. */
  readonly home: 'ui' | 'download';
}

const nodeSite: Site = { root: '/', manual: '/manual/', home: 'ui' };

/** The Web UI chooses its language by itself, while a static site has one page per language. */
const homeUrlOf = ({ root, home }: Site, language: string): string =>
  home === 'download' && language !== 'en' ? `${root}index.${language}.html` : root;

/** Returns the content of each file, by its path below /manual/. */
export function renderManual(
  pages = [...readGuide(), ...referencePages.map(readPage)],
  site = nodeSite,
): Map<string, string | Buffer> {
  const files = new Map<string, string | Buffer>();
  for (const page of pages) {
    files.set(servedName(page.path), pageHtml(page, pages, site));
    for (const href of linksIn(page.tokens)) {
      const path = resolveLink(page.path, href)?.path;
      // A new screenshot can only be taken after a build. `./ryokan check` reports missing files.
      if (path && isAttachment(path) && existsSync(inProject(path)))
        files.set(servedName(path), readFileSync(inProject(path)));
    }
  }
  for (const language of ['en', 'ja'] as const)
    files.set(`search.${language}.json`, JSON.stringify(searchIndex(pages, language, urlsOf(site))));
  const css = styleSheets.map((path) => readFileSync(inProject(path), 'utf8')).join('\n');
  // Only the bundler of the Web UI can resolve the URL of its font.
  return files.set('manual.css', css.replace(/@font-face \{[^}]*\}/g, ''));
}

const isAttachment = (path: string) => path.startsWith(`${guideFolder}/`) && !path.endsWith('.md');
/** SECURITY.html would replace the guide's security.html on a file system that ignores case. */
const servedName = (path: string) =>
  path === securityPolicy ? 'security-policy.html' : posix.basename(path).replace(/\.md$/, '.html');
type UrlOf = (path: string, anchor?: string) => string;
const urlsOf =
  ({ manual }: Site): UrlOf =>
  (path, anchor) =>
    `${manual}${servedName(path)}${anchor ? `#${anchor}` : ''}`;
const escapeHtml = (text: string) => text.replace(/[&<>"]/g, (character) => `&#${character.charCodeAt(0)};`);
const link = (url: string, text: string, attributes = '') =>
  `<a href="${escapeHtml(url)}"${attributes}>${escapeHtml(text)}</a>`;

function pageHtml(page: Page, pages: readonly Page[], site: Site): string {
  const urlOf = urlsOf(site);
  const language = isJapanese(page.path) ? 'ja' : 'en';
  const { contents, skip, search, found, failed } = labels[language];
  const english = `${guideFolder}/index.md`;
  const indexPath = language === 'ja' ? japanesePath(english) : english;
  const index = pages.find(({ path }) => path === indexPath);
  // theme.js sets the language of <html> to that of the Web UI, so <body> repeats the language of the page.
  return `<!doctype html>
<html lang="${language}">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="robots" content="noindex">
<title>${escapeHtml(page.headings[0]?.text ?? '')} – Ryokan</title>
<link rel="icon" href="${site.root}favicon.svg" type="image/svg+xml">
<link rel="stylesheet" href="${site.manual}manual.css">
<script src="${site.root}theme.js"></script>
<script src="${site.manual}manual.js" defer></script>
</head>
<body lang="${language}">
<header>${link('#main', skip, ' class="skip"')}<strong>Ryokan</strong>${link(urlOf(indexPath), contents)}${link(homeUrlOf(site, language), labels[language][site.home])}</header>
<nav aria-label="${contents}">${index ? navigationHtml(index, page, urlOf) : ''}</nav>
<main id="main">
<div role="search"><input type="search" aria-label="${search}" placeholder="${search}"><p role="status" data-found="${found}" data-failed="${failed}"></p><ol></ol></div>
${contentHtml(page, pages, urlOf)}</main>
</body>
</html>
`;
}

/** Lists the groups and pages of the index, and the sections of the current page. */
function navigationHtml(index: Page, current: Page, urlOf: UrlOf): string {
  const list = (items: readonly string[]) => `<ul>${items.map((item) => `<li>${item}</li>`).join('')}</ul>`;
  const entry = (token: Token): string[] => {
    const path = token.type === 'link' ? resolveLink(index.path, token.href)?.path : undefined;
    if (!path) return [];
    const title = plainText([token]);
    if (path !== current.path) return [link(urlOf(path), title)];
    const sections = current.headings.filter(({ depth }) => depth === 2);
    return [
      link(urlOf(path), title, ' aria-current="page"') +
        list(sections.map(({ id, text }) => link(`#${id}`, text))),
    ];
  };
  return index.tokens
    .map((token) => {
      if (token.type === 'list') return list(allTokens([token]).flatMap(entry));
      return token.type === 'heading' && token.depth === 2 ? `<p>${escapeHtml(token.text)}</p>` : '';
    })
    .join('');
}

function contentHtml(page: Page, pages: readonly Page[], urlOf: UrlOf): string {
  const english = pages.find(({ path }) => path === englishPath(page.path));
  /** Returns undefined for an example address, and for a file of the repository that nodes do not serve. */
  const servedUrl = (href: string): string | undefined => {
    const target = resolveLink(page.path, href);
    if (!target) return /^https?:\/\/([\w-]+\.)*example\.com\b/.test(href) ? undefined : href;
    const isServed = isAttachment(target.path) || pages.some(({ path }) => path === target.path);
    return isServed ? urlOf(target.path, target.anchor) : undefined;
  };
  let position = 0;
  const marked = new Marked({
    renderer: {
      heading({ depth, tokens }) {
        const [id, englishId] = [page, english].map((source) => source?.headings[position]?.id);
        position++;
        // A Japanese heading also gets the English anchor, so that the Web UI needs only one per topic.
        const alias = englishId && englishId !== id ? `<span id="${englishId}"></span>` : '';
        return `<h${depth} id="${id}">${alias}${this.parser.parseInline(tokens)}</h${depth}>\n`;
      },
      link({ href, tokens }) {
        const [url, text] = [servedUrl(href), this.parser.parseInline(tokens)];
        return url ? `<a href="${escapeHtml(url)}">${text}</a>` : text;
      },
      image: ({ href, text }) => `<img src="${escapeHtml(servedUrl(href) ?? '')}" alt="${escapeHtml(text)}">`,
      // Placeholders such as <vmid> are text.
      html: ({ text }) => escapeHtml(text),
    },
  });
  return (
    marked
      .parser(page.tokens)
      // Keyboard users must be able to scroll wide blocks.
      .replace(/<(pre|table)>/g, '<$1 tabindex="0">')
      // Browsers show a line break as a space, which Japanese does not have between sentences.
      .replace(/(?<=[。、])\n(?![^<]*<\/code>)/g, '')
  );
}
