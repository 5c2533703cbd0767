/**
 * Benchmarks loading the Web UI in headless Chromium with an empty cache. Measures the time to first paint,
 * the time until the tree shows guests, and the download size. The baseline is a one-line file from the same
 * server, which shows the browser's own overhead.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Browser, BrowserContext, BrowserContextOptions, chromium as Chromium } from 'playwright-core';
import { HttpClient } from '../test/support/node/http-client.ts';
import type { TestNode } from '../test/support/node/node.ts';
import {
  asDifference,
  type BenchContext,
  CannotMeasure,
  type Measured,
  single,
  spread,
} from './lib/figure.ts';
import { nodeWithGuests } from './lib/guests.ts';
import { compared, forBoth, type Side, type SideBySide, takeTurns, withNodes } from './lib/side-by-side.ts';

const rounds = 5;
/** Single loads vary by more than the 10 % that two builds may differ. */
const sideBySideRounds = 24;
const guests = 1000;
/** Maximum gzip-compressed size of the Web UI files in an initial load, in bytes. */
const maxGzipBytes = 400_000;
const maxTreeMs = 350;
const browserPath = '/usr/bin/chromium';
const browserFlags = [
  ...['--headless', '--no-sandbox', '--disable-gpu', '--disable-quic', '--no-first-run'],
  ...['--disable-background-networking', '--disable-component-update', '--disable-sync'],
];

/** Measurements of one page load. */
interface Load {
  /** Time from navigation to the first contentful paint, in ms. */
  readonly painted: number;
  /** Time until the `shows` text appeared, in ms. */
  readonly shown: number;
  /**
   * Bytes received for the Web UI's own files, including headers. `data` is the same count for API responses.
   */
  readonly files: number;
  readonly data: number;
  /** URLs of the loaded files. */
  readonly urls: readonly string[];
}

interface View {
  readonly path: string;
  /** Text that appears once the page is usable. If omitted, only the first paint is measured. */
  readonly shows?: string;
  readonly session?: BrowserContextOptions['storageState'];
}

export function launchBrowser(): Promise<Browser> {
  if (!existsSync(browserPath)) throw new CannotMeasure(`there is no ${browserPath}`);
  // Load Playwright at run time, because a bundled copy cannot find its own files.
  const { chromium } = createRequire(import.meta.url)('playwright-core') as { chromium: typeof Chromium };
  return chromium.launch({ executablePath: browserPath, args: browserFlags });
}

export async function firstPaint({ note }: BenchContext): Promise<Measured[]> {
  const browser = await launchBrowser();
  let node: TestNode | undefined;
  try {
    node = await nodeWithGuests(guests);
    const session = await logIn(browser, node);
    const views = {
      plain: { path: '/theme.js' },
      login: { path: '/login' },
      frame: { path: '/', shows: `web-`, session },
    } satisfies Record<string, View>;
    const loads: Record<keyof typeof views, Load[]> = { plain: [], login: [], frame: [] };
    for (let round = 1; round <= rounds; round++) {
      note(`round ${round} of ${rounds}`);
      for (const name of ['plain', 'login', 'frame'] as const) {
        loads[name].push(await load(browser, node, views[name]));
      }
    }
    const gzip = { login: await gzipSize(node, loads.login), frame: await gzipSize(node, loads.frame) };
    return figures(loads, gzip);
  } finally {
    await browser.close();
    await node?.stop();
  }
}

export const firstPaintSideBySide: SideBySide = async (context, checkouts) => {
  const browser = await launchBrowser();
  const start = (checkout: string) => nodeWithGuests(guests, undefined, checkout);
  return withNodes(checkouts, start, async (nodes) => {
    const sessions = await forBoth((side) => logIn(browser, nodes[side]));
    const loadsOf = (view: (side: Side) => View) =>
      takeTurns(context, sideBySideRounds, (side) => load(browser, nodes[side], view(side)));
    const login = await loadsOf(() => ({ path: '/login' }));
    const frame = await loadsOf((side) => ({ path: '/', shows: 'web-', session: sessions[side] }));
    const name = `first paint logged in, ${guests.toLocaleString('en')} guests`;
    const gzip = await forBoth(async (side) => [await gzipSize(nodes[side], frame[side])]);
    return [
      compared({ name: 'first paint of the login', unit: 'ms' }, login, ({ painted }) => painted),
      compared({ name, unit: 'ms' }, frame, ({ painted }) => painted),
      compared({ name: '  until the tree shows guests', unit: 'ms' }, frame, ({ shown }) => shown),
      compared({ name: '  its files, with gzip', unit: 'kB' }, gzip, (bytes) => bytes / 1000),
      compared({ name: '  requests for them', unit: 'requests' }, frame, ({ urls }) => urls.length),
    ];
  }).finally(() => browser.close());
};

/**
 * Returns the total size in bytes of all files used by these loads, as served to a client that supports only
 * gzip.
 */
async function gzipSize(node: TestNode, loads: readonly Load[]): Promise<number> {
  const client = new HttpClient(node.url);
  try {
    const urls = new Set(loads.flatMap((pageLoad) => pageLoad.urls));
    let bytes = 0;
    for (const url of urls) {
      const { pathname } = new URL(url);
      bytes += (await client.send(pathname, { headers: { 'Accept-Encoding': 'gzip' } })).body.length;
    }
    return bytes;
  } finally {
    client.close();
  }
}

function figures(
  { plain, login, frame }: Readonly<Record<'plain' | 'login' | 'frame', readonly Load[]>>,
  gzip: Readonly<Record<'login' | 'frame', number>>,
): Measured[] {
  const raw = spread(plain.map((pageLoad) => pageLoad.painted));
  const paint = (name: string, loads: readonly Load[], time: (pageLoad: Load) => number): Measured => {
    const ours = spread(loads.map(time));
    return { name, unit: 'ms', ours, raw, comparison: asDifference(ours.median - raw.median, 'ms') };
  };
  const size = (bytes: number): Measured => ({
    name: '  its files, with gzip',
    unit: 'kB',
    ours: single(bytes / 1000),
    target: { text: `at most ${maxGzipBytes / 1000} kB`, met: bytes <= maxGzipBytes },
  });
  const received = (loads: readonly Load[]): Measured => {
    const bytes = Math.max(...loads.map((pageLoad) => pageLoad.files));
    return { name: '  as Chromium received them', unit: 'kB', ours: single(bytes / 1000) };
  };
  const tree = paint('  until the tree shows guests', frame, (pageLoad) => pageLoad.shown);
  const apiBytes = Math.max(...frame.map((pageLoad) => pageLoad.data));
  return [
    paint('first paint of the login / of a plain text file', login, (pageLoad) => pageLoad.painted),
    size(gzip.login),
    received(login),
    paint(
      `first paint logged in, ${guests.toLocaleString('en')} guests`,
      frame,
      (pageLoad) => pageLoad.painted,
    ),
    {
      ...tree,
      row: { id: 'tree', size: `${guests.toLocaleString('en')} guests`, baseline: 'a plain text page' },
      target: { text: `at most ${maxTreeMs} ms on top`, met: tree.ours.median - raw.median <= maxTreeMs },
    },
    size(gzip.frame),
    received(frame),
    { name: '  answers of the API for it', unit: 'kB', ours: single(apiBytes / 1000) },
  ];
}

/** Logs in through the form and returns the browser's storage state. */
export async function logIn(browser: Browser, node: TestNode): Promise<NonNullable<View['session']>> {
  const context = await browser.newContext({ ignoreHTTPSErrors: true, locale: 'en-US' });
  try {
    const page = await context.newPage();
    await page.goto(`${node.url}/login`);
    await page.fill('input[name=username]', 'admin@pve');
    await page.fill('input[name=password]', await node.adminPassword());
    await page.press('input[name=password]', 'Enter');
    await page.waitForURL('**/datacenter**');
    return await context.storageState();
  } finally {
    await context.close();
  }
}

/** Loads a view in a new browser context, which has an empty cache. */
async function load(browser: Browser, node: TestNode, view: View): Promise<Load> {
  const context = await browser.newContext({
    ignoreHTTPSErrors: true,
    locale: 'en-US',
    viewport: { width: 1280, height: 800 },
    ...(view.session ? { storageState: view.session } : {}),
  });
  try {
    return await loadIn(context, `${node.url}${view.path}`, view.shows);
  } finally {
    await context.close();
  }
}

async function loadIn(context: BrowserContext, url: string, shows: string | undefined): Promise<Load> {
  const page = await context.newPage();
  const devtools = await context.newCDPSession(page);
  await devtools.send('Network.enable');
  const urls = new Map<string, string>();
  const bytes = { files: 0, data: 0 };
  const isFile = (requested: string) => !new URL(requested).pathname.startsWith('/api2/');
  devtools.on('Network.requestWillBeSent', ({ requestId, request }) => urls.set(requestId, request.url));
  devtools.on('Network.loadingFinished', ({ requestId, encodedDataLength }) => {
    bytes[isFile(urls.get(requestId) ?? url) ? 'files' : 'data'] += encodedDataLength;
  });
  if (shows !== undefined) await page.addInitScript(watchForText(shows));
  await page.goto(url, { waitUntil: 'load' });
  const shown = shows === undefined ? 0 : await page.evaluate<number>('window.benchShown');
  const painted = await page.evaluate<number>(
    `new Promise((resolve) => new PerformanceObserver((list) => resolve(list.getEntries()[0].startTime))
       .observe({ type: 'paint', buffered: true }))`,
  );
  return { painted, shown, ...bytes, urls: [...urls.values()].filter(isFile) };
}

/**
 * Returns a page script that checks for `text` once per animation frame. The script works without relaxing
 * the Content Security Policy.
 */
const watchForText = (text: string): string => `
  window.benchShown = new Promise((resolve) => {
    const look = () =>
      document.querySelector('[role=tree]')?.textContent.includes(${JSON.stringify(text)})
        ? resolve(performance.now())
        : requestAnimationFrame(look);
    look();
  });`;
