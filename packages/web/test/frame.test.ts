/** Keeps the navigation small, and the URLs of earlier releases valid. Runs on the mock server's cluster. */
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();
const laptop = { width: 1366, height: 768 };

const guestViews = 'summary console firewall options snapshots backups permissions tasks timeline';
/** The object, its maximum number of tabs, and the views that release 0.2.0 had. */
const objects = [
  [
    '/datacenter',
    7,
    `summary health search cluster storage reclaim ceph mappings sdn firewall updates import backups snapshots
     replication ha users users?part=tokens users?part=groups permissions permissions?part=roles realms pools
     tasks timeline audit options notifications metrics acme`,
  ],
  [
    '/node/pve1',
    8,
    `summary guests shell system network disks disks?part=pools disks?part=multipath ceph firewall certificates
     updates updates?part=history repositories tasks logs logs?part=access logs?part=report`,
  ],
  ['/qemu/101', 7, `${guestViews} serial hardware cloudinit agent`],
  ['/lxc/200', 7, `${guestViews} resources network dns`],
  ['/storage/pve1/local', 8, 'summary iso vztmpl backup permissions'],
] as const;

/** Navigates without loading the application again, and waits until a link is marked as the open page. */
async function visit(page: Page, url: string): Promise<void> {
  await page.evaluate((to) => {
    history.pushState(null, '', to);
    dispatchEvent(new PopStateEvent('popstate'));
  }, url);
  await page.waitForFunction((to) => document.querySelector(`nav a[aria-current][href="${to}"]`), url);
}

/** Returns the text of each menu that scrolls, wraps or cuts off a label. */
const crampedMenus = () =>
  [...document.querySelectorAll('.ry-sidebar nav, .ry-section-links span, .ry-tabs')]
    .filter((menu) => {
      const lines = new Set([...menu.querySelectorAll('li')].map(({ offsetTop }) => offsetTop));
      const scrolls = menu.scrollWidth > menu.clientWidth || menu.scrollHeight > menu.clientHeight + 1;
      return scrolls || (menu.matches('.ry-tabs') && lines.size > 1);
    })
    .map((menu) => menu.textContent);

test('opens every earlier URL, with menus that fit a laptop in Japanese', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks', laptop, 'ja');
    // The sample data has no container.
    await page.route('**/cluster/resources*', async (route) => {
      const { data } = await (await route.fetch()).json();
      const container = { id: 'lxc/200', type: 'lxc', vmid: 200, node: 'pve1', status: 'stopped' };
      await route.fulfill({ json: { data: [...data, container] } });
    });
    await page.reload();
    await page.locator('h1').waitFor();
    expect(await page.locator('.ry-section-links a').count()).toBeLessThanOrEqual(10);
    for (const [base, maxTabs, views] of objects) {
      for (const url of views.split(/\s+/).map((view) => `${base}/${view}`)) {
        await expect(visit(page, url), url).resolves.toBeUndefined();
        expect(await page.evaluate(crampedMenus), url).toEqual([]);
        expect(await page.locator('.ry-tabs:not(.ry-subtabs) a').count(), url).toBeLessThanOrEqual(maxTabs);
      }
    }
  });
}, 180_000);

test('shows findings, guests and free capacity on the first screen, and a guest with its ways in', async () => {
  await withServer(1000, async (server) => {
    const { page } = await open(server, '/datacenter/summary', laptop, 'ja');
    const expectInView = async (selector: string) => {
      const bottomOf = (what: string) =>
        page
          .locator(what)
          .first()
          .evaluate((element) => element.getBoundingClientRect().bottom);
      expect(await bottomOf(selector), selector).toBeLessThan(await bottomOf('main'));
    };
    for (const selector of ['.ry-strip', '.ry-health', '.ry-panel:has(td .ry-object-link)'])
      await expectInView(selector);
    await visit(page, '/qemu/100/summary');
    for (const selector of ['.ry-screen-preview img', 'text=ssh root@192.0.2.10'])
      await expectInView(selector);
  });
});

test('keeps the actions for a selection of 1,000 guests on one line in Japanese', async () => {
  await withServer(1000, async (server) => {
    const { page } = await open(server, '/datacenter/search', laptop, 'ja');
    await page.locator('thead input[type=checkbox]').check();
    expect((await page.locator('.ry-bulk').boundingBox())?.height).toBeLessThan(48);
  });
});

test('offers a user of guests only the sections that they may open, by keyboard', async () => {
  await withServer(3, async (server) => {
    const { page } = await open(server, '/datacenter/tasks', laptop);
    const session = { username: 'kai@pve', csrf: 'x', cap: { vms: { 'VM.Audit': 1 } }, renewed: Date.now() };
    await page.addInitScript((text) => localStorage.setItem('ryokan.session', text), JSON.stringify(session));
    await page.goto(`${server.url}/datacenter/users?part=groups`);
    await page.waitForURL('**/datacenter/summary');
    const sections = page.getByRole('navigation', { name: 'Datacenter' });
    expect(await sections.textContent()).not.toMatch(/Storage|Networks|Cluster|Settings/);
    await sections.getByRole('link', { name: 'Overview' }).press('Tab');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { level: 1, name: 'Guests' }).waitFor();
  });
});
