/** Browser tests, on the mock server, for the UPS, the temperatures, the replacement of a disk and the SAN. */
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { isDryRun } from './browser.ts';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

/** Returns the body of the request that the dialog sends to `path`. */
async function submit(page: Page, button: string, path: string): Promise<string> {
  await page.route(`**${path}`, (route) =>
    route.request().method() === 'GET' ? route.fallback() : route.fulfill({ json: { data: null } }),
  );
  const [request] = await Promise.all([
    page.waitForRequest((sent) => sent.method() !== 'GET' && sent.url().endsWith(path) && !isDryRun(sent)),
    page.getByRole('dialog').getByRole('button', { name: button }).click(),
  ]);
  return decodeURIComponent(request.postData() ?? '');
}

test('shows the UPS and a hot sensor, and saves the UPS settings', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/node/pve1/system');
    await page.getByText('On mains power').waitFor();
    await page.getByText('Too hot').waitFor();
    await page.getByRole('button', { name: 'Edit: UPS' }).click();
    await page.locator('#ups-source').fill('rack@nas');
    expect(await submit(page, 'Save', '/pve1/config')).toContain(
      'ups=source=rack@nas,shutdown=cluster,timeout=120,reserve=180',
    );
  }));

test('preselects the failed disk and shows the steps of its replacement', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/node/pve1/disks');
    await page.getByRole('button', { name: 'Replace disk' }).click();
    await page.getByText('has all data').waitFor();
    expect(await submit(page, 'Replace disk', '/disks/replace')).toContain('member=zfs/tank/12');
  }));

test('erases a LUN only after its WWID is typed, and keeps a volume group by default', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/storage?open=san');
    const button = (name: string) => page.getByRole('dialog').getByRole('button', { name, exact: true });
    await page.route('**/san/setup', (route) => route.fulfill({ status: 500, json: { message: 'offline' } }));
    const sentBy = async (name: string) => {
      const [request] = await Promise.all([page.waitForRequest('**/san/setup'), button(name).click()]);
      return Object.fromEntries(new URLSearchParams(request.postData() ?? ''));
    };
    const [vmfs, group] = ['36001405a1b2c3d4e5f6071829304a5b2', '36001405a1b2c3d4e5f6071829304a5b3'];
    const common = { portal: '192.0.2.1', storage: 'array' };
    await page.locator('#san-portal').fill(common.portal);
    await button('Next').click();
    expect(await page.getByLabel('In use by san').isDisabled()).toBe(true);
    await page.getByLabel('VMware datastore').check();
    await button('Next').click();
    await page.locator('#san-storage').fill(common.storage);
    await page.locator('#san-erase').fill(group);
    expect(await button('Erase LUN and add').getAttribute('aria-disabled')).toBe('true');
    await page.locator('#san-erase').fill(vmfs);
    expect(await sentBy('Erase LUN and add')).toEqual({ ...common, wwid: vmfs, erase: vmfs });
    await button('Back').click();
    await page.getByLabel('Volume group old').check();
    await button('Next').click();
    expect(await sentBy('Add')).toEqual({ ...common, wwid: group, vgname: 'old' });
  }));

test('shows which path of a degraded LUN has failed', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/node/pve1/disks?part=multipath');
    await page
      .getByRole('row', { name: /Degraded Active paths: 1 \/ 2/ })
      .getByRole('button')
      .click();
    await page.getByRole('menuitem', { name: 'Show paths' }).click();
    await page.getByRole('row', { name: /sdc.*Offline/ }).waitFor();
  }));
