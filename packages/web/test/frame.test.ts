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
  ['/qemu/100', 7, `${guestViews} serial hardware cloudinit agent`],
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
