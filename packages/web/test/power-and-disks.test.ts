/** Browser tests, on the mock server, for the UPS, the temperatures and the replacement of a disk. */
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

/** Returns the body of the request that the dialog sends to `path`. */
async function submit(page: Page, button: string, path: string): Promise<string> {
  await page.route(`**${path}`, (route) =>
    route.request().method() === 'GET' ? route.fallback() : route.fulfill({ json: { data: null } }),
  );
  const [request] = await Promise.all([
    page.waitForRequest((sent) => sent.method() !== 'GET' && sent.url().endsWith(path)),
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
