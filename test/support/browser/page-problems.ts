/** What a program can see of a page of the Web UI that is wrong, in each language, theme and width. */
import type { Page } from 'playwright-core';
import { crampedTables } from '../../../packages/web/test/cramped-tables.ts';
import type { PageToSee } from '../../../packages/web/test/pages.ts';
import { accessibilityFindings, axeLooks, type PageOptions, screenshot } from './browser.ts';

export interface Variant extends PageOptions {
  readonly name: string;
  readonly locale: 'en-US' | 'ja-JP';
  readonly viewport: { readonly width: number; readonly height: number };
  /** What axe looks for: the structure of a page once, colors and sizes in each theme and width. */
  readonly axe: 'everything' | 'looks' | 'nothing';
}

/** A page is opened in the first one and then changed to the others. */
export type Ways = readonly [Variant, ...Variant[]];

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
/** The two that differ most. */
export const fewWays: readonly [Ways, Ways] = [[inEnglish], [inJapanese]];
/** In this order, so that little changes from one to the next. */
export const allWays: Ways = [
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
 * Above 0.1 a page counts as jumping (web.dev, Core Web Vitals); half of that is our limit. Not on a phone, where one line
 * that comes late moves as much.
 */
const shiftLimit = 0.05;

/** Data of the tests that consists of English words: the same in all languages. */
const data =
  /nothing installed yet|Shop front|Shop and its database|good day|email profile|Apache HTTP Server|QEMU (USB )?Tablet|root@pam|admin@pve|Google Chrome|VirtIO|Linux|Windows|Debian|AMD |Intel/;

/**
 * Resolves when the page has a heading, nothing loads, and nothing has changed for a moment. A page that never rests is taken
 * as it is after 3 s, one that still loads after 60 s.
 */
async function settled(page: Page): Promise<void> {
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

/** Resolves when a page that was only resized or translated has been drawn, with its charts. */
async function drawn(page: Page): Promise<void> {
  await page.locator('.ry-skeleton').first().waitFor({ state: 'detached' });
  await page.waitForTimeout(150);
}

/**
 * Goes to a page as a link does, or by loading the application when it is to be `fresh`. By way of a page that is not
 * there, so that dialogs and input of a page are gone when it comes again. Layout shifts count from here on.
 */
async function follow(
  page: Page,
  address: { readonly url: string; readonly path: string },
  way: Variant,
  fresh: boolean,
): Promise<void> {
  const { url, path } = address;
  await showVariant(page, way);
  if (fresh) {
    await page.goto(`${url}${path}`);
    await showVariant(page, way);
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
  // It stays until the code of the next page has come, which takes seconds on a busy machine.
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

/** Changes window, theme and language of an open page, the language as if it were chosen in another tab. */
async function showVariant(page: Page, { locale, colorScheme = 'light', viewport }: Variant): Promise<void> {
  await page.setViewportSize(viewport);
  await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
  if (page.url() === 'about:blank') return;
  const language = locale.slice(0, 2);
  await page.evaluate(`{
    const key = 'ryokan.preferences';
    const preferences = JSON.parse(localStorage.getItem(key) ?? '{}');
    localStorage.setItem(key, JSON.stringify({ ...preferences, language: '${language}' }));
    dispatchEvent(new StorageEvent('storage', { key }));
  }`);
  await page.locator(`html[lang=${language}]`).waitFor({ state: 'attached', timeout: 60_000 });
}

/** Goes to a page and looks at it. What keeps it from that is a fault of this page alone: the next one is loaded anew. */
export async function visit(
  page: Page,
  url: string,
  one: PageToSee,
  { fresh, as }: { readonly fresh: boolean; readonly as: Ways },
): Promise<{ faults: string[]; isLost: boolean }> {
  try {
    await follow(page, { url, path: one.path }, as[0], fresh);
    return { faults: await look(page, one, as), isLost: false };
  } catch (error) {
    await page.goto('about:blank');
    return { faults: [firstLines(error)], isLost: true };
  }
}

const firstLines = (error: unknown): string => String(error).split('\n').slice(0, 4).join(' ');

/** Does what belongs to a page that was just opened, takes its pictures and says what is wrong with it. */
export async function look(page: Page, one: PageToSee, as: Ways): Promise<string[]> {
  const faults: string[] = [];
  try {
    await showVariant(page, as[0]);
    await settled(page);
    const shift = Number(await page.evaluate('window.shift ?? 0'));
    if (as[0].viewport !== phone && shift > shiftLimit) faults.push(`the page jumps by ${shift.toFixed(3)}`);
    await one.act?.(page);
    if (one.act) await settled(page);
  } catch (error) {
    faults.push(firstLines(error));
  }
  const english = new Set(as[0].locale === 'en-US' ? await visibleLines(page) : []);
  let onPhone = false;
  for (const variant of as) {
    if (variant !== as[0]) await showVariant(page, variant);
    if (variant.viewport === phone && !onPhone) {
      onPhone = true;
      await one.actOnPhone?.(page);
    }
    if (variant !== as[0] || one.actOnPhone) await drawn(page);
    await screenshot(page, `pages/${variant.name}/${one.name}`);
    for (const fault of await faultsOf(page, variant, english)) faults.push(`${variant.name}: ${fault}`);
  }
  return faults;
}

const visibleLines = async (page: Page): Promise<string[]> =>
  String(await page.evaluate(visibleText))
    .split('\n')
    .map((line) => line.trim());

/** Texts of the page and for screen readers, without names, code, logs and what a guest shows. */
const visibleText = `[...document.querySelectorAll('body *')].flatMap((element) =>
  element.closest('.ry-id, code, pre, option, textarea, .xterm, .ry-log, span[lang], script, style') || !element.checkVisibility()
    ? []
    : [
        ...[...element.childNodes].filter((node) => node.nodeType === 3).map((node) => node.data),
        ...['aria-label', 'title', 'placeholder'].map((name) => element.getAttribute(name) ?? ''),
      ]
).join('\\n')`;

async function faultsOf(page: Page, variant: Variant, english: ReadonlySet<string>): Promise<string[]> {
  const rules = variant.axe === 'looks' ? axeLooks : undefined;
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
  // A key that has no text shows itself: `wizard.next`. Names of files and hosts have other endings.
  for (const line of lines) {
    if (
      /^(?:action|agent|cloudinit|column|container|content|disk|error|guest|hardware|newct|oci|snapshot|state|summary|tab|templates|wizard)\.[a-zA-Z]+$/.test(
        line,
      )
    )
      faults.push(`no text for ${line}`);
    if (
      variant.locale === 'ja-JP' &&
      english.has(line) &&
      /[a-z]{2,} [a-z]{2,}/i.test(line) &&
      !data.test(line)
    )
      faults.push(`not translated: ${line}`);
  }
  return faults;
}
