/**
 * Headless Chromium for Web UI tests, using playwright-core and Debian's chromium package. Each page records
 * console errors and failed requests in `problems`, which a test checks at the end.
 */
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { type Browser, type BrowserContext, chromium, type Locator, type Page } from 'playwright-core';
import type { NetworkNamespace } from '../network/network-namespace.ts';
import { projectRoot } from '../node/node.ts';
import { waitFor } from '../node/wait.ts';
import { comparePictures, decodePng, type Picture, type PictureSimilarity } from '../vm/png.ts';
import { screendump } from '../vm/qmp.ts';

const chromiumFlags = [
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

export interface PageOptions {
  /** Browser language. Defaults to `en-US`. */
  readonly locale?: 'en-US' | 'ja-JP';
  readonly colorScheme?: 'light' | 'dark';
  /** Initial cookies and storage, from `context.storageState()` of another page. Empty by default. */
  readonly session?: Awaited<ReturnType<BrowserContext['storageState']>>;
  /** Defaults to 1440 × 800. */
  readonly viewport?: { readonly width: number; readonly height: number };
}

export interface TestPage {
  readonly page: Page;
  readonly context: BrowserContext;
  /** Console errors, uncaught exceptions and failed requests, in the order in which they occurred. */
  readonly problems: string[];
}

const chromiumPath = '/usr/bin/chromium';

/** Launches a browser. The caller must close it at the end of the test file. */
export async function openBrowser(executablePath = chromiumPath): Promise<Browser> {
  return chromium.launch({ executablePath, args: chromiumFlags, headless: true });
}

/** Launches a browser inside a network namespace. */
export async function openBrowserInNamespace({ prefix }: NetworkNamespace): Promise<Browser> {
  const directory = await mkdtemp('/tmp/rybrowser-');
  const program = join(directory, 'chromium');
  await writeFile(program, `#!/bin/sh\nexec ${prefix.join(' ')} ${chromiumPath} "$@"\n`, { mode: 0o755 });
  const browser = await openBrowser(program);
  browser.on('disconnected', () => void rm(directory, { recursive: true, force: true }));
  return browser;
}

/** Opens a blank page in a new browser context, which shares no cookies or storage with other pages. */
export async function openPage(browser: Browser, options: PageOptions = {}): Promise<TestPage> {
  const context = await browser.newContext({
    ignoreHTTPSErrors: true,
    locale: options.locale ?? 'en-US',
    colorScheme: options.colorScheme ?? 'light',
    viewport: options.viewport ?? { width: 1440, height: 800 },
    // Disable animations, so that screenshots are deterministic.
    reducedMotion: 'reduce',
    ...(options.session ? { storageState: options.session } : {}),
  });
  const page = await context.newPage();
  const problems: string[] = [];
  page.on('pageerror', (error) => problems.push(`exception: ${error.message}`));
  page.on('console', (message) => {
    if (message.type() === 'error') problems.push(`console: ${message.text()}`);
  });
  page.on('requestfailed', (request) => {
    const reason = request.failure()?.errorText ?? '';
    // Aborted requests are expected, because the page closes its event stream when it navigates.
    if (reason !== 'net::ERR_ABORTED') problems.push(`load: ${request.url()} ${reason}`);
  });
  return { page, context, problems };
}

/** Directory for screenshots and other artifacts to inspect after a run. It is not under version control. */
export const outputDir = join(projectRoot, 'test-output');

/** Saves a screenshot as test-output/NAME.png and returns its path. */
export async function screenshot(page: Page, name: string): Promise<string> {
  const path = join(outputDir, `${name}.png`);
  await mkdir(dirname(path), { recursive: true });
  await page.screenshot({ path });
  return path;
}

export interface AxeFinding {
  /** Rule ID, such as `color-contrast`. */
  readonly id: string;
  readonly impact: string;
  readonly help: string;
  /** CSS selectors of the violating elements. */
  readonly targets: readonly string[];
}

const axeSource = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

interface AxeResult {
  readonly violations: ReadonlyArray<{
    readonly id: string;
    readonly impact: string | null;
    readonly help: string;
    readonly nodes: ReadonlyArray<{ readonly target: ReadonlyArray<string | readonly string[]> }>;
  }>;
}

/**
 * axe rules whose result depends on colors and widths. All other rules give the same result for every theme
 * and viewport.
 */
export const axeVisualRules: readonly string[] = [
  'color-contrast',
  'target-size',
  'scrollable-region-focusable',
];

/**
 * Runs axe-core on the page and returns the `serious` and `critical` violations. `rules` restricts the check
 * to the named rules. Terminal text is excluded because the guest controls its colors.
 */
export async function accessibilityFindings(page: Page, rules?: readonly string[]): Promise<AxeFinding[]> {
  // axe stays loaded across client-side navigation. Loading it again for each page would discard its compiled
  // code.
  if (await page.evaluate('window.axe === undefined')) await page.evaluate(axeSource);
  const options = { resultTypes: ['violations'], ...(rules ? { runOnly: rules } : {}) };
  const result = await page.evaluate<AxeResult>(
    `axe.run({ exclude: ['.xterm-rows'] }, ${JSON.stringify(options)})`,
  );
  return result.violations
    .filter(({ impact }) => impact === 'serious' || impact === 'critical')
    .map(({ id, impact, help, nodes }) => ({
      id,
      impact: impact ?? '',
      help,
      targets: nodes.map((node) => node.target.flat().join(' ')),
    }));
}

/**
 * Returns the pixels of a canvas at its native resolution, regardless of scaling and overlays. Waits until
 * the canvas has a size, because a console canvas is empty until the guest's resolution is known.
 */
export async function canvasPicture(canvas: Locator): Promise<Picture> {
  const picture = () =>
    canvas.evaluate((element) =>
      (element as unknown as { toDataURL(type: string): string }).toDataURL('image/png'),
    );
  const url = await waitFor(
    async () => {
      const found = await picture();
      return found === 'data:,' ? undefined : found;
    },
    { timeout: 10, what: 'the size of a canvas' },
  );
  return decodePng(Buffer.from(url.slice(url.indexOf(',') + 1), 'base64'));
}

/**
 * Takes a QEMU screendump of a guest. If `keepAs` is set, also saves it under that name as a PNG in
 * test-output/.
 */
export async function guestPicture(qmpPath: string, keepAs?: string): Promise<Picture> {
  // QEMU sees its private folder in place of the folder of its sockets.
  const name = `${randomUUID()}.png`;
  const file = join(dirname(qmpPath), '../confined', basename(qmpPath, '.qmp'), 'qemu', name);
  try {
    await screendump(qmpPath, join(dirname(qmpPath), name));
    const content = await readFile(file);
    if (keepAs !== undefined) {
      await mkdir(outputDir, { recursive: true });
      await writeFile(join(outputDir, `${keepAs}.png`), content);
    }
    return decodePng(content);
  } finally {
    await rm(file, { force: true });
  }
}

/** Compares the console canvas with QEMU's screendump of the guest and returns their similarity. */
export async function canvasSimilarity(canvas: Locator, qmpPath: string): Promise<PictureSimilarity> {
  const expected = await guestPicture(qmpPath);
  return comparePictures(expected, await canvasPicture(canvas));
}
