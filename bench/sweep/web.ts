/**
 * Opens each view of the Web UI in Chromium, on the node with 1,000 guests. The figure is the CPU time of the page's
 * main thread. A view that renders or requests something per guest also exceeds a count. RYOKAN_BENCH_ROWS is a regular
 * expression that selects paths.
 */
import type { CDPSession, Page, Request } from 'playwright-core';
import { allRoutes } from '../../test/support/browser/routes.ts';
import { waitFor } from '../../test/support/node/wait.ts';
import { launchBrowser, logIn } from '../first-paint.ts';
import { type Bench, type Measured, single } from '../lib/figure.ts';
import { firstContainer, isSelected, ownVm, withInstallation } from './installation.ts';

const limits = { cpuMs: 1000, requests: 30, elements: 5000 };
/** A view counts as loaded once it has had neither a request nor a placeholder for this long. */
const quietMs = 300;
/** These have no data of the installation, or leave the frame. */
const skipped = /^\/(console|confirm-network|login|no)\b|\/(console|serial|shell)$/;

export const sweepWeb: Bench = ({ note }) =>
  withInstallation({ guests: 1000, nodes: 1 }, note, async ({ node }) => {
    await using browser = await launchBrowser();
    const storageState = await logIn(browser, node);
    const viewport = { width: 1366, height: 768 };
    const page = await browser.newPage({ ignoreHTTPSErrors: true, locale: 'en-US', viewport, storageState });
    const devtools = await page.context().newCDPSession(page);
    await devtools.send('Performance.enable', { timeDomain: 'threadTicks' });
    await page.goto(`${node.url}/account`);
    await page.locator('[role=tree]').waitFor();
    const backupLists = ['tar', 'dedup'].map((storage) => `/storage/${node.name}/${storage}/backup`);
    const paths = [...allRoutes(node.name, ownVm, firstContainer), ...backupLists];
    const figures: Measured[] = [];
    for (const path of paths.filter((name) => isSelected(name) && !skipped.test(name))) {
      const figure = await measureView(page, devtools, path);
      note(`${path}: ${figure.ours.median.toFixed(0)} ms; ${figure.comparison}`);
      figures.push(figure);
    }
    return figures.sort((a, b) => b.ours.median - a.ours.median);
  });

async function measureView(page: Page, devtools: CDPSession, path: string): Promise<Measured> {
  const cpuNowMs = async () => {
    const { metrics } = await devtools.send('Performance.getMetrics');
    return 1000 * (metrics.find(({ name }) => name === 'TaskDuration')?.value ?? Number.NaN);
  };
  const pending = new Set<Request>();
  const [cpuBeforeMs, startedAt] = [await cpuNowMs(), performance.now()];
  let [requests, busyAt] = [0, startedAt];
  const begin = (request: Request) => {
    if (request.resourceType() !== 'eventsource') pending.add(request);
    if (request.url().includes('/api2/')) requests++;
  };
  const end = (request: Request) => {
    if (pending.delete(request)) busyAt = performance.now();
  };
  page.on('request', begin).on('requestfinished', end).on('requestfailed', end);
  await page.evaluate(
    `history.pushState({}, '', ${JSON.stringify(path)}); dispatchEvent(new PopStateEvent('popstate'))`,
  );
  const isLoaded = async () => {
    const askedAt = performance.now();
    const hasPlaceholder = await page.evaluate<boolean>(`document.querySelector('.ry-skeleton') !== null`);
    const wasRendering = performance.now() - askedAt > quietMs / 2;
    if (hasPlaceholder || wasRendering || pending.size > 0) busyAt = performance.now();
    return performance.now() - busyAt > quietMs;
  };
  const hasLoaded = await waitFor(isLoaded, { timeout: 30, every: 50, what: path }).catch(() => false);
  page.off('request', begin).off('requestfinished', end).off('requestfailed', end);
  const cpuMs = (await cpuNowMs()) - cpuBeforeMs;
  const elements = await page.evaluate<number>(`document.querySelectorAll('*').length`);
  return {
    name: path,
    unit: 'ms',
    ours: single(cpuMs),
    comparison: `${(busyAt - startedAt).toFixed(0)} ms elapsed; ${requests} requests; ${elements} elements`,
    target: {
      text: `at most ${limits.cpuMs} ms, ${limits.requests} requests and ${limits.elements} elements`,
      met: hasLoaded && cpuMs <= limits.cpuMs && requests <= limits.requests && elements <= limits.elements,
    },
  };
}
