/**
 * Tests that need a real browser, with up to 10,000 mock guests. They cover the download size of the first
 * page, layout shifts during loading and live events, and the DOM size and speed of the tree and tables.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { Page, Route } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import type { MockServer } from '../dev/mock-server.ts';
import { browserWithPages } from './browser-with-pages.ts';
import { crampedTables } from './cramped-tables.ts';

/** Maximum gzipped size of the JavaScript, CSS and HTML of the first page. */
const loadLimitKiB = 380;
/** Maximum cumulative layout shift. This is half of the Core Web Vitals threshold of 0.1 (see web.dev). */
const shiftLimit = 0.05;

const pages = browserWithPages();
const { open, withServer } = pages;
const phone = { width: 390, height: 844 };

/** Changes the state of all guests at once, which is the largest burst of events that a node can send. */
async function burst(server: MockServer): Promise<void> {
  for (const guest of server.data.guests.values()) {
    server.data.emit('resource', {
      id: `qemu/${guest.vmid}`,
      type: 'qemu',
      vmid: guest.vmid,
      node: guest.node,
      name: guest.name,
      status: 'running',
      cpu: 0.9,
      maxcpu: 2,
      mem: 1,
      maxmem: 2,
      uptime: 5,
    });
  }
}

describe('first page load', () => {
  test(`downloads less than ${loadLimitKiB} KiB and defers the console and plot code`, async () => {
    await withServer(1000, async (server) => {
      const loaded = new Map<string, number>();
      const context = await pages.browser.newContext();
      const page = await context.newPage();
      page.on('response', (response) => {
        const { pathname } = new URL(response.url());
        if (pathname.startsWith('/api2')) return;
        const file = join(pages.dist, pathname);
        const path =
          pathname !== '/' && statSync(file, { throwIfNoEntry: false })?.isFile()
            ? file
            : join(pages.dist, 'index.html');
        if (/\.(js|css|html)$/.test(path)) loaded.set(path, gzipSync(readFileSync(path)).length);
      });
      await page.goto(`${server.url}/login`);
      await page.fill('#user', 'root');
      await page.fill('#password', 'x');
      await page.click('button[type=submit]');
      await page.locator('.ry-summary').waitFor();
      const total = [...loaded.values()].reduce((sum, size) => sum + size, 0) / 1024;
      console.log(`first page: ${Math.round(total)} KiB gzipped in ${loaded.size} files`);
      expect(total).toBeLessThan(loadLimitKiB);
      expect([...loaded.keys()].filter((name) => /vnc-screen|terminal-|plots-/.test(name))).toEqual([]);
    });
  });

  test('has precompressed .gz and .br files for every chunk of 1 KiB or more', () => {
    const names = readdirSync(join(pages.dist, 'assets'));
    const missing = names.filter(
      (name) =>
        /\.(js|css)$/.test(name) &&
        statSync(join(pages.dist, 'assets', name)).size >= 1024 &&
        !(names.includes(`${name}.gz`) && names.includes(`${name}.br`)),
    );
    expect(missing).toEqual([]);
  });
});

describe('with 1,000 guests', () => {
  test.each([
    '/datacenter/summary',
    '/datacenter/search',
    '/node/pve1/summary',
    '/qemu/100/hardware',
    '/qemu/100/summary',
  ])('keeps the layout shift below the limit on %s', async (path) => {
    await withServer(1000, async (server) => {
      const { page, shift } = await open(server, path);
      await page.waitForTimeout(1_500);
      await burst(server);
      await page.waitForTimeout(1_000);
      expect(await shift()).toBeLessThan(shiftLimit);
    });
  });

  test('keeps the layout shift below the limit on a phone', async () => {
    await withServer(1000, async (server) => {
      const { page, shift } = await open(server, '/datacenter/search', phone);
      await page.waitForTimeout(1_500);
      await burst(server);
      await page.waitForTimeout(1_000);
      expect(await shift()).toBeLessThan(shiftLimit);
    });
  });
});

// Pages that also exist on a single node are covered by test/browser/pages.test.ts.
test.each(['ha', 'replication'])('the tables of the %s page fit on a phone', async (tab) => {
  await withServer(20, async (server) => {
    const { page } = await open(server, `/datacenter/${tab}`, phone);
    await page.locator('.ry-table tbody tr').first().waitFor();
    expect(await page.evaluate(crampedTables)).toEqual([]);
  });
});

/**
 * Returns the distinct heights of the visible buttons and fields, excluding those inside running text or
 * tables.
 */
const controlHeights = (page: Page) =>
  page.evaluate(() => {
    const found = document.querySelectorAll(
      '.pf-v6-c-button:is(.pf-m-primary, .pf-m-secondary), .pf-v6-c-form-control:not(:has(textarea)), .pf-v6-c-text-input-group, .pf-v6-c-menu-toggle:not(.pf-m-plain)',
    );
    const heights = [...found].map((element) => Math.round(element.getBoundingClientRect().height));
    return [...new Set(heights.filter((height) => height > 0))];
  });

test('all buttons and fields have the same height', async () => {
  await withServer(20, async (server) => {
    for (const path of ['/datacenter/search', '/datacenter/users', '/create/qemu', '/qemu/100/summary']) {
      const { page } = await open(server, path);
      await page.waitForFunction(() => !document.querySelector('.ry-skeleton'));
      expect(await controlHeights(page), path).toEqual([32]);
    }
    const { page } = await open(server, '/qemu/101/hardware');
    await page.getByRole('button', { name: 'Add' }).click();
    await page.getByRole('menuitem').first().click();
    await page.getByRole('dialog').locator('input').first().waitFor();
    expect(await controlHeights(page)).toEqual([32]);
  });
});

/** Overrides the mock server's cluster status for this page, and reloads the page. */
async function showCluster(page: Page, rows: readonly object[]): Promise<void> {
  await page.route('**/cluster/status', (route) => route.fulfill({ json: { data: rows } }));
  await page.reload();
}

describe('cluster', () => {
  const pve1 = { id: 'node/pve1', type: 'node', name: 'pve1', ip: '192.0.2.1', local: 1, online: 1 };

  test('shows join information that a new node can use to join', async () => {
    await withServer(20, async (server) => {
      const { page } = await open(server, '/datacenter/cluster');
      await page.getByRole('button', { name: 'Join information' }).click();
      const text = (await page.getByRole('dialog').locator('pre').textContent()) ?? '';
      await showCluster(page, [pve1]);
      await page.getByRole('button', { name: 'Join cluster' }).click();
      const check = page.getByRole('dialog').getByRole('button', { name: 'Check', exact: true });
      const join = page.getByRole('dialog').getByRole('button', { name: 'Join', exact: true });
      const found = {
        cluster: 'lab',
        checks: [],
        blockers: [],
        conflicts: [],
        notes: [],
        files: { keep: ['nodes/pve1/config'], merge: ['user.cfg'], replace: ['datacenter.cfg'] },
        token: 'from-check',
      };
      await page.route('**/cluster/config/join-check', (route) => route.fulfill({ json: { data: found } }));
      await page.fill('#join-info', text.slice(0, -9));
      await page.getByText('This is not valid join information').waitFor();
      expect(await check.isDisabled()).toBe(true);
      await page.fill('#join-info', text);
      await check.click();
      await page.getByText('datacenter.cfg').waitFor();
      const [request] = await Promise.all([
        page.waitForRequest(
          (candidate) => candidate.method() === 'POST' && candidate.url().endsWith('/cluster/config/join'),
        ),
        join.click(),
      ]);
      const sent = new URLSearchParams(request.postData() ?? '');
      expect(sent.get('hostname')).toBe('192.0.2.1:8007');
      expect(sent.get('fingerprint')).toMatch(/^10:17:1E:/);
      expect(sent.get('join-token')).toBe('from-check');
    });
  });

  test('shows a banner that lists the offline nodes when quorum is lost', async () => {
    await withServer(20, async (server) => {
      const { page } = await open(server, '/qemu/101/summary');
      const banner = page.getByRole('status').filter({ hasText: 'no quorum' });
      expect(await banner.count()).toBe(0);
      await showCluster(page, [
        { id: 'cluster', type: 'cluster', name: 'lab', nodes: 2, quorate: 0 },
        pve1,
        { ...pve1, id: 'node/pve2', name: 'pve2', local: 0, online: 0 },
      ]);
      await banner.filter({ hasText: /Start the offline nodes.*: pve2\./ }).waitFor();
    });
  });
});

test('runs a load balancing plan after confirmation, and then proposes no further migrations', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/ha');
    await page.getByRole('button', { name: 'Migrate these guests' }).click();
    const dialog = page.getByRole('dialog', { name: 'Migrate 1 guest?' });
    await dialog.getByText(/^VM 104 .*: pve1 → pve2$/).waitFor();
    const migrate = dialog.getByRole('button', { name: 'Migrate', exact: true });
    const refuse = (route: Route) =>
      route.fulfill({ status: 500, json: { message: 'guest 104 is locked', data: null } });
    await page.route('**/cluster/ha/balance', refuse);
    await migrate.click();
    await dialog.getByText('guest 104 is locked').waitFor();
    await page.unroute('**/cluster/ha/balance', refuse);
    const [request] = await Promise.all([
      page.waitForRequest(
        (candidate) => candidate.method() === 'POST' && candidate.url().endsWith('/cluster/ha/balance'),
      ),
      migrate.click(),
    ]);
    expect(new URLSearchParams(request.postData() ?? '').getAll('moves')).toEqual(['104:pve2']);
    const progress = page.getByRole('status').filter({ hasText: 'Load balancing' });
    await progress.getByRole('button', { name: 'Cancel task' }).waitFor();
    await page.getByText('No migrations are recommended.').waitFor();
    expect(await progress.count()).toBe(0);
  });
});

describe('error toast', () => {
  /** Opens a tab of a stopped guest and triggers a start that the server rejects. */
  async function failStart(server: MockServer, tab: string, ready: string) {
    const { page } = await open(server, `/qemu/105/${tab}`);
    // Wait for the tab, whose code may still be loading. The position of the toast depends on the page
    // content.
    await page.locator(ready).waitFor();
    await page.route('**/status/start', (route) =>
      route.fulfill({ status: 500, json: { message: 'not enough memory', data: null } }),
    );
    await page.locator('.ry-page-actions button').first().click();
    // Measure the toast immediately, because it is dismissed automatically.
    const box = await page.locator('.ry-toast').filter({ hasText: 'not enough memory' }).boundingBox();
    return { page, box };
  }

  test('is compact, appears behind dialogs, and remains listed in the task bar', async () => {
    await withServer(20, async (server) => {
      const { page, box } = await failStart(server, 'summary', '.ry-page-actions');
      expect(box?.width).toBeLessThanOrEqual(380);
      await page.keyboard.press('Control+k');
      await page.locator('#palette-input').waitFor();
      const onTop = `document.elementFromPoint(${(box?.x ?? 0) + 60}, ${(box?.y ?? 0) + 10}).closest('.ry-toast')`;
      expect(await page.evaluate(onTop)).toBeNull();
      await page.keyboard.press('Escape');
      await page.locator('.ry-drawer-bar').click();
      await page.locator('.ry-drawer-table').getByText('not enough memory').first().waitFor();
    });
  });

  test('never covers a console', async () => {
    await withServer(20, async (server) => {
      const { page, box } = await failStart(server, 'console', '.ry-console');
      const console = await page.locator('.ry-console').boundingBox();
      expect((box?.x ?? 0) + (box?.width ?? 0)).toBeLessThanOrEqual(console?.x ?? 0);
    });
  });
});

describe('multiple browser tabs', () => {
  test('share one event stream, and another tab takes over when the tab that owns the stream closes', async () => {
    await withServer(20, async (server) => {
      const { page: first } = await open(server, '/qemu/101/summary');
      await expect.poll(() => server.data.listeners()).toBe(1);
      const second = await first.context().newPage();
      await second.goto(`${server.url}/qemu/101/summary`);
      await second.locator('h1').waitFor();
      const rename = async (name: string, page: Page, timeout = 30_000) => {
        const guest = server.data.guests.get(101);
        if (guest) guest.name = name;
        server.data.emit('resource', {
          id: 'qemu/101',
          type: 'qemu',
          vmid: 101,
          node: 'pve1',
          name,
          status: 'running',
        });
        await page.getByRole('heading', { name }).waitFor({ timeout });
      };
      await rename('seen-by-both', first);
      await rename('seen-by-both', second);
      expect(server.data.listeners()).toBe(1);
      await first.close();
      // The server may not have noticed yet that the closed tab's stream has ended, so an event sent now can
      // be lost. Resend the event until the page receives it.
      const heading = second.getByRole('heading', { name: 'seen-by-the-second' });
      await expect
        .poll(
          async () => {
            await rename('seen-by-the-second', second, 1000).catch(() => undefined);
            return heading.isVisible();
          },
          { timeout: 30_000 },
        )
        .toBe(true);
      await expect.poll(() => server.data.listeners()).toBe(1);
    });
  });

  test('take over the event stream from an unresponsive tab', async () => {
    await withServer(20, async (server) => {
      const { page: first } = await open(server, '/qemu/101/summary');
      await expect.poll(() => server.data.listeners()).toBe(1);
      const second = await first.context().newPage();
      await second.goto(`${server.url}/qemu/101/summary`);
      await second.locator('h1').waitFor();
      await second.bringToFront();
      // Block the first tab for longer than the test runs. It is destroyed when the context closes.
      void first.evaluate('for (const end = Date.now() + 60_000; Date.now() < end;);').catch(() => undefined);
      await expect.poll(() => server.data.listeners(), { timeout: 20_000 }).toBe(2);
      // Retry the event. The page refetches everything when it opens the new stream, and a response with the
      // old name can arrive after the first event.
      const heading = second.getByRole('heading', { name: 'seen-all-the-same' });
      const renamed = async () => {
        server.data.emit('resource', {
          id: 'qemu/101',
          type: 'qemu',
          vmid: 101,
          node: 'pve1',
          name: 'seen-all-the-same',
          status: 'running',
        });
        await heading.waitFor({ timeout: 1000 }).catch(() => undefined);
        return heading.isVisible();
      };
      await expect.poll(renamed, { timeout: 20_000 }).toBe(true);
    });
  }, 60_000);
});

describe('with 10,000 guests', () => {
  test('tree and table render only visible rows and respond to the keyboard and live events', async () => {
    await withServer(10_000, async (server) => {
      const { page } = await open(server, '/datacenter/search');
      const tree = page.getByRole('tree');
      await tree.getByText('web-1', { exact: false }).first().waitFor();
      expect(await tree.getByRole('treeitem').count()).toBeLessThan(80);
      expect(await page.locator('.ry-table tbody tr').count()).toBeLessThan(80);

      await tree.focus();
      await page.keyboard.press('End');
      await page.locator('[role=treeitem]', { hasText: 'local' }).last().waitFor();
      // Send the keys concurrently, as fast as a user types. On a busy machine, awaiting each key would cause
      // pauses between them.
      await Promise.all([...'10099'].map((letter) => page.keyboard.press(letter)));
      await page.keyboard.press('Enter');
      await page.waitForURL('**/qemu/10099/**');
      expect(await page.locator('h1').textContent()).toContain('10099');
      const selected = page.locator('[role=treeitem][aria-selected=true]');
      await selected.waitFor();
      expect(await selected.getAttribute('aria-level')).toBe('3');

      await page.goto(`${server.url}/datacenter/search`);
      await page.getByRole('textbox', { name: 'Filter', exact: true }).fill('10099');
      await page.locator('.ry-table tbody tr').nth(1).waitFor({ state: 'detached' });
      const row = page.locator('.ry-table tbody tr').first();
      const before = performance.now();
      await burst(server);
      await row.getByText('90%').waitFor();
      console.log(`10,000 live changes on the page after ${Math.round(performance.now() - before)} ms`);
    });
  });
});
