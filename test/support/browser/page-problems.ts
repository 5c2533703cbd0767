/**
 * Automated checks for visual and accessibility problems on Web UI pages, across languages, themes and
 * viewport widths.
 */

import type { Page } from 'playwright-core';
import { crampedTables } from '../../../packages/web/test/cramped-tables.ts';
import type { PageScenario } from '../../../packages/web/test/page-scenario.ts';
import { accessibilityFindings, axeVisualRules, type PageOptions, screenshot } from './browser.ts';
import { textKeys } from './routes.ts';

export interface Variant extends PageOptions {
  readonly name: string;
  readonly locale: 'en-US' | 'ja-JP';
  readonly viewport: { readonly width: number; readonly height: number };
  /**
   * Which axe rules to run. Page structure is checked only once, while colors and sizes are checked for each
   * theme and width.
   */
  readonly axe: 'everything' | 'looks' | 'nothing';
}

/** Sequence of variants. A page is opened in the first variant and then switched to each of the others. */
export type VariantSequence = readonly [Variant, ...Variant[]];

const phone = { width: 390, height: 844 };
const inEnglish: Variant = {
  name: 'en-light',
  locale: 'en-US',
  colorScheme: 'light',
  axe: 'everything',
  viewport: { width: 1440, height: 900 },
};
const inJapanese: Variant = {
  name: 'ja-dark-phone',
  locale: 'ja-JP',
  colorScheme: 'dark',
  viewport: phone,
  axe: 'looks',
};
/** The two variants that differ the most. */
export const contrastingVariants: readonly [VariantSequence, VariantSequence] = [[inEnglish], [inJapanese]];
/** All variants, ordered so that little changes from one to the next. */
export const allVariants: VariantSequence = [
  inEnglish,
  {
    name: 'ja-light',
    locale: 'ja-JP',
    colorScheme: 'light',
    axe: 'nothing',
    viewport: { width: 1920, height: 1080 },
  },
  inJapanese,
  { name: 'en-dark-phone', locale: 'en-US', colorScheme: 'dark', viewport: phone, axe: 'nothing' },
];

/**
 * Maximum cumulative layout shift. This is half of the 0.1 threshold of Core Web Vitals (web.dev). The limit
 * is not enforced on phones, where a single line that renders late already reaches it.
 */
const maxLayoutShift = 0.05;

/** English test data that is expected to stay untranslated. */
const data =
  /nothing installed yet|Shop front|Shop and its database|good day|email profile|Apache HTTP Server|QEMU (USB )?Tablet|root@pam|admin@pve|Google Chrome|VirtIO|Linux|Windows|Debian|AMD |Intel/;
/** Product names, certificate names and the subjects of sent notifications are the same in every language. */
const verbatim = /^(Proxmox VE [\d.]+|Proxmox Backup Server|Ceph RBD|VMware ESXi|\/O=.*|Health: .*)$/;

/**
 * Waits until the page has a heading, has finished loading and has had no DOM changes for 200 ms. Gives up
 * after 3 s if the page keeps changing, and after 60 s if it is still loading.
 */
async function waitForSettled(page: Page): Promise<void> {
  await page.locator('h1').first().waitFor({ timeout: 60_000 });
  await page.evaluate(`new Promise((resolve) => {
    const quiet = 200;
    let timer = setTimeout(done, quiet);
    const start = performance.now();
    let end = setTimeout(enough, 3000);
    const watch = new MutationObserver(() => {
      clearTimeout(timer);
      timer = setTimeout(done, quiet);
    });
    const loads = () => document.querySelector('.ry-skeleton') && performance.now() - start < 60_000;
    function done() {
      if (loads()) timer = setTimeout(done, quiet);
      else stop();
    }
    function enough() {
      if (loads()) end = setTimeout(enough, quiet);
      else stop();
    }
    function stop() {
      watch.disconnect();
      clearTimeout(timer);
      clearTimeout(end);
      resolve();
    }
    watch.observe(document.body, { childList: true, subtree: true, characterData: true });
  })`);
}

/** Waits until a page, including its charts, has been redrawn after a resize or language change. */
async function waitForRedraw(page: Page): Promise<void> {
  await page.locator('.ry-skeleton').first().waitFor({ state: 'detached' });
  await page.waitForTimeout(150);
}

/**
 * Navigates to a page client-side, or with a full load if `fresh` is set. Client-side navigation goes through
 * a nonexistent page first, which discards open dialogs and form input. Resets the layout shift counter.
 */
async function navigate(
  page: Page,
  address: { readonly url: string; readonly path: string },
  initialVariant: Variant,
  fresh: boolean,
): Promise<void> {
  const { url, path } = address;
  await showVariant(page, initialVariant);
  if (fresh) {
    await page.goto(`${url}${path}`);
    await showVariant(page, initialVariant);
    await page.evaluate(`window.shift = 0; new PerformanceObserver((list) => {
      for (const entry of list.getEntries()) if (!entry.hadRecentInput) window.shift += entry.value;
    }).observe({ type: 'layout-shift', buffered: true })`);
    return;
  }
  const nowhere = '/no/such/page';
  await push(page, nowhere);
  const heading = page.locator('.pf-v6-c-empty-state h1');
  await heading.waitFor({ timeout: 60_000 });
  await page.evaluate('window.shift = 0');
  if (path === nowhere) return;
  // The not-found page stays visible until the next page's code has loaded, which takes seconds on a busy
  // machine.
  const before = await heading.elementHandle();
  await push(page, path);
  await page.waitForFunction((old) => !(old as unknown as { isConnected: boolean }).isConnected, before, {
    timeout: 60_000,
  });
}

const push = (page: Page, path: string) =>
  page.evaluate(
    `history.pushState({}, '', ${JSON.stringify(path)}); dispatchEvent(new PopStateEvent('popstate'))`,
  );

/**
 * Switches the viewport, theme and language of an open page. The language changes as if it had been selected
 * in another tab.
 */
async function showVariant(page: Page, { locale, colorScheme = 'light', viewport }: Variant): Promise<void> {
  await page.setViewportSize(viewport);
  await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
  if (page.url() === 'about:blank') return;
  await switchLanguage(page, locale.slice(0, 2));
}

export async function switchLanguage(page: Page, language: string): Promise<void> {
  await page.evaluate(`{
    const key = 'ryokan.preferences';
    const preferences = JSON.parse(localStorage.getItem(key) ?? '{}');
    localStorage.setItem(key, JSON.stringify({ ...preferences, language: '${language}' }));
    dispatchEvent(new StorageEvent('storage', { key }));
  }`);
  await page.locator(`html[lang=${language}]`).waitFor({ state: 'attached', timeout: 60_000 });
}

/**
 * Navigates to a page and inspects it. An error is reported as a fault of this page only. After an error,
 * `isLost` tells the caller to open the next page with a full load.
 */
export async function visit(
  page: Page,
  url: string,
  pageSpec: PageScenario,
  { fresh, as }: { readonly fresh: boolean; readonly as: VariantSequence },
): Promise<{ faults: string[]; isLost: boolean }> {
  try {
    await navigate(page, { url, path: pageSpec.path }, as[0], fresh);
    return { faults: await inspectPage(page, pageSpec, as), isLost: false };
  } catch (error) {
    await page.goto('about:blank');
    return { faults: [firstLines(error)], isLost: true };
  }
}

const firstLines = (error: unknown): string => String(error).split('\n').slice(0, 4).join(' ');

/**
 * Runs the actions of a page that was just opened, takes a screenshot of each variant and returns the faults
 * found.
 */
export async function inspectPage(
  page: Page,
  pageSpec: PageScenario,
  as: VariantSequence,
): Promise<string[]> {
  const faults: string[] = [];
  try {
    await showVariant(page, as[0]);
    await waitForSettled(page);
    const shift = Number(await page.evaluate('window.shift ?? 0'));
    if (as[0].viewport !== phone && shift > maxLayoutShift)
      faults.push(`the page jumps by ${shift.toFixed(3)}`);
    await pageSpec.act?.(page);
    if (pageSpec.act) await waitForSettled(page);
  } catch (error) {
    faults.push(firstLines(error));
  }
  const english = new Set(as[0].locale === 'en-US' ? await visibleLines(page) : []);
  let onPhone = false;
  for (const variant of as) {
    if (variant !== as[0]) await showVariant(page, variant);
    if (variant.viewport === phone && !onPhone) {
      onPhone = true;
      await pageSpec.actOnPhone?.(page);
    }
    if (variant !== as[0] || pageSpec.actOnPhone) await waitForRedraw(page);
    await screenshot(page, `pages/${variant.name}/${pageSpec.name}`);
    for (const fault of await faultsOf(page, variant, english)) faults.push(`${variant.name}: ${fault}`);
  }
  return faults;
}

const visibleLines = async (page: Page): Promise<string[]> =>
  String(await page.evaluate(visibleText))
    .split('\n')
    .map((line) => line.trim());

/**
 * Script that collects the visible text and screen reader labels of the page. It skips identifiers, code,
 * logs and guest console output.
 */
const visibleText = `[...document.querySelectorAll('body *')].flatMap((element) =>
  element.closest('.ry-id, code, pre, option, textarea, .xterm, .ry-log, span[lang], script, style') || !element.checkVisibility()
    ? []
    : [
        ...[...element.childNodes].filter((node) => node.nodeType === 3).map((node) => node.data),
        ...['aria-label', 'title', 'placeholder'].map((name) => element.getAttribute(name) ?? ''),
      ]
).join('\\n')`;

async function faultsOf(page: Page, variant: Variant, english: ReadonlySet<string>): Promise<string[]> {
  const rules = variant.axe === 'looks' ? axeVisualRules : undefined;
  const findings = variant.axe === 'nothing' ? [] : await accessibilityFindings(page, rules);
  const faults = findings.map(
    (finding) => `axe ${finding.impact} ${finding.id}: ${finding.targets.slice(0, 3).join(' | ')}`,
  );
  const width = Number(await page.evaluate('document.documentElement.scrollWidth'));
  if (width > variant.viewport.width) faults.push(`the page is ${width} pixels wide`);
  for (const table of (await page.evaluate(crampedTables)) as string[])
    faults.push(`the table '${table}' has no room for all its columns`);
  const lines = await visibleLines(page);
  if (variant.locale === 'ja-JP' && !lines.some((line) => /[\u3040-\u30ff\u4e00-\u9fff]/.test(line)))
    faults.push('no Japanese text');
  for (const line of lines) {
    if (textKeys.has(line)) faults.push(`no text for ${line}`);
    if (
      variant.locale === 'ja-JP' &&
      english.has(line) &&
      /[a-z]{2,} [a-z]{2,}/i.test(line) &&
      !data.test(line) &&
      !verbatim.test(line)
    )
      faults.push(`not translated: ${line}`);
  }
  return faults;
}
