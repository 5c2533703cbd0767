/**
 * Loads every route of the Web UI directly on a real node, as after a reload or from a bookmark. A page must not show a
 * raw key, log an error or send a request that the node refuses, even if the user may not use that page.
 * RYOKAN_PAGES is a regular expression that selects paths. Faulty pages are saved in test-output/routes.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Browser, Page, Request } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { switchLanguage } from '../support/browser/page-problems.ts';
import { allRoutes, textKeys } from '../support/browser/routes.ts';
import { writeBusyboxTemplate } from '../support/images/busybox-template.ts';
import { startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';

const password = 'a long test password';
const routes = allRoutes('pve1', 100, 200).filter((path) =>
  new RegExp(process.env.RYOKAN_PAGES ?? '').test(path),
);
let node: TestNode;
let browser: Browser;

beforeAll(async () => {
  node = await startNode({ name: 'pve1', natBridge: true });
  const admin = await node.admin();
  await admin.call('POST', '/access/groups', { groupid: 'students' });
  await admin.call('POST', '/access/users', { userid: 'student@pve', password, groups: 'students' });
  await admin.call('POST', '/access/users', { userid: 'operator@pve', password });
  const net0 = 'virtio,bridge=vmbr0';
  const vm = { name: 'lab', memory: 32, scsi0: 'local:1', ide2: 'local:cloudinit', serial0: 'socket', net0 };
  await admin.run('POST', `${node.path}/qemu`, { vmid: 9000, template: 1, ...vm });
  await admin.run('POST', '/cluster/member-pools', { poolid: 'class', group: 'students', templates: '9000' });
  await admin.run('POST', `${node.path}/qemu/100/status/start`);
  const templates = join(node.dataDir, 'storage/template/cache');
  await mkdir(templates, { recursive: true });
  await writeBusyboxTemplate(join(templates, 'busybox.tar.gz'));
  await admin.run('POST', `${node.path}/lxc`, {
    vmid: 200,
    pool: 'class/student',
    ostemplate: 'local:vztmpl/busybox.tar.gz',
    rootfs: 'local:0.1',
  });
  await admin.call('POST', '/access/roles', { roleid: 'Starter', privs: 'VM.Audit,VM.PowerMgmt' });
  await admin.call('PUT', '/access/acl', { path: '/vms/100', users: 'operator@pve', roles: 'Starter' });
  browser = await openBrowser();
}, 600_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

/** Records refused requests in `problems`. Returns a function that waits until the page has loaded all its data. */
function watchRequests(page: Page, problems: string[]): () => Promise<void> {
  const pending = new Set<Request>();
  let lastActivity = 0;
  const finish = (request: Request) => {
    if (pending.delete(request)) lastActivity = Date.now();
  };
  page.on('request', (request) => {
    if (request.isNavigationRequest()) pending.clear();
    if (request.resourceType() !== 'eventsource') pending.add(request);
  });
  page.on('requestfinished', finish).on('requestfailed', finish);
  page.on('response', (response) => {
    if (response.status() >= 400)
      problems.push(
        `refused: ${response.status()} ${new URL(response.url()).pathname} ${response.statusText()}`,
      );
  });
  const isLoaded = async () =>
    (await page.locator('#root > *').count()) > 0 &&
    (await page.locator('.ry-skeleton').count()) === 0 &&
    pending.size === 0 &&
    Date.now() - lastActivity > 250;
  return async () => void (await waitFor(isLoaded, { timeout: 60, every: 50, what: 'the page to load' }));
}

/** Returns the keys in the text, labels and title of the page. */
async function rawKeys(page: Page): Promise<string[]> {
  const text = await page.evaluate<string>(`[document.title, document.body.innerText,
    ...[...document.querySelectorAll('[aria-label], [title], [placeholder]')]
      .flatMap((element) => [element.ariaLabel, element.title, element.placeholder])].join(' ')`);
  return (text.match(/\w+(?:\.[\w-]+)+/g) ?? [])
    .filter((word) => textKeys.has(word))
    .map((key) => `raw key: ${key}`);
}

// A limited user loads each page in one language and then switches to the other, which halves the duration.
test.each([
  ['admin', 'en-US', undefined],
  ['admin', 'ja-JP', undefined],
  ['student', 'ja-JP', 'en'],
  ['operator', 'en-US', 'ja'],
] as const)(
  '%s loads every route in %s without a raw key, an error or a refused request',
  async (user, locale, otherLanguage) => {
    const { page, context, problems } = await openPage(browser, {
      locale,
      viewport: { width: 1366, height: 768 },
    });
    page.setDefaultTimeout(60_000);
    const waitUntilLoaded = watchRequests(page, problems);
    await page.goto(`${node.url}/login`);
    await waitUntilLoaded();
    problems.push(...(await rawKeys(page)));
    await page.locator('#user').fill(user);
    await page.locator('#password').fill(user === 'admin' ? await node.adminPassword() : password);
    await page.locator('#realm').selectOption('pve');
    await page.locator('#user').press('Enter');
    await page.locator('.ry-frame').waitFor();
    await context.addInitScript("localStorage.removeItem('ryokan.preferences')");
    for (const path of routes) {
      await page.goto(`${node.url}${path}`);
      await waitUntilLoaded().catch((error: unknown) => problems.push(String(error)));
      problems.push(...(await rawKeys(page)));
      if (otherLanguage) {
        await switchLanguage(page, otherLanguage);
        problems.push(...(await rawKeys(page)));
      }
      // The browser also logs each refused request, but without its path.
      const found = new Set(problems.splice(0).filter((text) => !text.includes('Failed to load resource')));
      if (found.size > 0) {
        const picture = await screenshot(page, `routes/${user}-${locale}${path.replace(/\W/g, '-')}`);
        await writeFile(picture.replace(/png$/, 'txt'), [...found].join('\n'));
      }
      expect.soft([...found], path).toEqual([]);
    }
    await context.close();
  },
  900_000,
);
