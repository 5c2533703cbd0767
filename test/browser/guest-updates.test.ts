/** Checks and updates two Debian containers in the Web UI, and rolls a failed update back. */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { logInByForm } from '../support/browser/web-ui.ts';
import { notesService, type PatchSite, startPatchSite } from '../support/containers/patch-site.ts';

const timeout = 600_000;
let site: PatchSite;
let browser: Browser;

beforeAll(async () => {
  site = await startPatchSite('patch');
  browser = await openBrowser();
  for (const guest of ['shop', 'trial']) await site.launch(guest);
  for (const guest of ['shop', 'trial']) await site.install(guest);
  await site.publish(2, notesService(2, { isBroken: true }));
}, 1_800_000);

afterAll(async () => {
  await browser?.close();
  await site?.stop();
}, timeout);

test('tries an update on the chosen guest, and rolls it back from its row', { timeout }, async () => {
  const { page } = await openPage(browser);
  page.setDefaultTimeout(120_000);
  await logInByForm(page, site.node);
  await page.goto(`${site.node.url}/datacenter/guest-updates`);
  const row = (name: string) => page.getByRole('row').filter({ hasText: name });
  const dialog = page.getByRole('dialog');
  await row('shop').getByText('Not checked yet').waitFor();
  await page.getByRole('button', { name: 'Check for updates' }).click();
  for (const guest of ['shop', 'trial']) {
    await row(guest).getByText('Packages: 1 · Security: 1').waitFor();
    await row(guest).getByRole('checkbox').check();
  }
  await page.getByRole('button', { name: 'Update', exact: true }).click();
  await dialog.getByLabel('Try first on').selectOption('101');
  await screenshot(page, 'guest-updates-dialog');
  await dialog.getByRole('button', { name: 'Update', exact: true }).click();
  await row('trial').getByText('notes.service').waitFor();
  await screenshot(page, 'guest-updates-failed');
  await row('trial').getByRole('button', { name: 'Roll back' }).click();
  await dialog.getByRole('button', { name: 'Roll back' }).click();
  await expect.poll(() => site.served('trial'), { timeout: 120_000, interval: 1000 }).toBe(1);
  expect(await site.served('shop')).toBe(1);
});

test('shows the guests of an update job in the order of its run', { timeout }, async () => {
  await site.ryokan('update-job add weekly --vmid 101,100 --schedule 2099-01-01');
  expect(await site.ryokan('update-job list')).toContain('101,100');
  const { page } = await openPage(browser);
  await logInByForm(page, site.node);
  await page.goto(`${site.node.url}/datacenter/update-jobs`);
  const row = page.getByRole('row').filter({ hasText: '101 → 100' });
  await row.getByRole('button', { name: /weekly/ }).click();
  await page.getByRole('menuitem', { name: 'Edit' }).click();
  await page.getByRole('dialog').getByText('101 → 100').waitFor();
});
