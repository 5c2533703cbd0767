/** Tests of the behavior that all dialogs share, against the mock server. */
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();
const patience = { timeout: 30_000 };

/** Records the calls that change something. */
function recordChanges(page: Page): string[] {
  const changes: string[] = [];
  page.on('request', (request) => {
    const path = new URL(request.url()).pathname.split('/').at(-1);
    if (request.method() !== 'GET') changes.push(`${path} ${decodeURIComponent(request.postData() ?? '')}`);
  });
  return changes;
}

const focusedId = (page: Page) => page.evaluate(() => document.activeElement?.id);

test('shows missing, invalid and rejected values at their fields', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/users');
    const changes = recordChanges(page);
    await page.getByRole('button', { name: 'Add user' }).click();
    const dialog = page.getByRole('dialog');
    const submit = dialog.getByRole('button', { name: 'Add', exact: true });
    await submit.click({ force: true });
    await dialog.locator('#user-name-help').getByText('This field is required.').waitFor();

    await dialog.locator('#user-realm').selectOption('pam');
    await dialog.locator('#user-name').fill('two words');
    await submit.click();
    await dialog.locator('#user-name[aria-invalid=true]').waitFor();
    expect(changes).toEqual([]);

    await page.route('**/access/users', (route) =>
      route.fulfill({ status: 400, json: { data: null, errors: { comment: 'not this one' } } }),
    );
    await dialog.locator('#user-name').fill('hanako');
    await submit.click();
    const error = dialog.locator('#user-comment-help').getByText('not this one');
    await error.waitFor();
    await expect.poll(() => focusedId(page), patience).toBe('user-comment');
    expect(await dialog.locator('.ry-error-notice').count()).toBe(0);
    await dialog.locator('#user-comment').fill('another');
    await error.waitFor({ state: 'detached' });
  });
});

test('opens a collapsed section with an error, and does not submit a hidden field', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/100/hardware');
    const changes = recordChanges(page);
    await page.getByRole('button', { name: 'Edit: Network device (net0)' }).click();
    const dialog = page.getByRole('dialog');
    const advanced = dialog.getByRole('button', { name: 'Advanced' });
    const submit = dialog.getByRole('button', { name: 'Save' });
    await advanced.click();
    await dialog.locator('#mtu').fill('70000');
    await advanced.click();
    await submit.click();
    await dialog.locator('#mtu-help').getByText('The maximum value is').waitFor();

    await dialog.locator('#mtu').fill('');
    await dialog.locator('#tag').fill('5');
    await dialog.locator('#bridge').selectOption('');
    await submit.click();
    await dialog.waitFor({ state: 'detached' });
    expect(changes).toEqual([expect.stringMatching(/^config net0=/)]);
    expect(changes[0]).not.toMatch(/tag=|bridge=/);
  });
});

test('ejects a local ISO image, migrates, and announces the end of the task', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/102/summary');
    const changes = recordChanges(page);
    await page.getByRole('button', { name: 'More actions' }).first().click();
    await page.getByRole('menuitem', { name: 'Migrate' }).click();
    await page.getByRole('button', { name: 'Eject and migrate' }).click();
    await page
      .locator('.ry-toast')
      .getByText(/^VM 102 \(.+\) – Migrate$/)
      .waitFor();
    expect(changes).toEqual([
      expect.stringMatching(/^config ide2=(file=)?none/),
      expect.stringMatching(/^migrate /),
    ]);
  });
});
