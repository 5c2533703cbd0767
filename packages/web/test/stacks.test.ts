/** Creating, inspecting and changing a Compose stack, in a mock cluster. */
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import type { MockServer } from '../dev/mock-server.ts';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

const compose = 'services:\n  web:\n    image: nginx:stable\n';
const broken = compose.replace('stable', 'broken');
const failure = 'DB_PASSWORD is not set';

const click = (page: Page, name: string) =>
  page.getByRole('button', { name, exact: true, disabled: false }).click();

/** Returns the parameters of the request that a button sends. */
async function submit(page: Page, name: string): Promise<Record<string, string>> {
  const [request] = await Promise.all([
    page.waitForRequest((sent) => sent.method() === 'POST'),
    click(page, name),
  ]);
  return Object.fromEntries(new URLSearchParams(request.postData() ?? ''));
}

async function openStack(server: MockServer): Promise<Page> {
  const guest = server.data.guests.get(100);
  if (guest) guest.stack = { compose, env: 'A=1\n', failure: '' };
  return (await open(server, '/qemu/100/summary')).page;
}

test('keeps the texts of a rejected launch, and shows the last lines of a failed one', async () => {
  await withServer(3, async (server) => {
    const { page } = await open(server, '/create');
    await page.getByRole('link', { name: 'Launch Compose stack' }).click();
    await page.fill('#name', 'wiki');
    await page.fill('#compose', 'web:');
    const file = { name: '.env', mimeType: 'text/plain', buffer: Buffer.from('A=1\r\n') };
    await page.getByTestId('compose-env-file').setInputFiles(file);
    await expect.poll(() => page.inputValue('#compose-env')).toBe('A=1\n');
    await page.getByTestId('compose-env-file').setInputFiles({ ...file, buffer: Buffer.alloc(70_000, 'x') });
    await page.getByText('.env was not loaded').waitFor();
    const shiftJis = Buffer.from('543d8e529363', 'hex');
    await page.getByTestId('compose-env-file').setInputFiles({ ...file, buffer: shiftJis });
    await page.getByText('it is not UTF-8 text').waitFor();
    await click(page, 'Launch');
    await page.getByRole('dialog').getByText('Compose rejects the file').waitFor();
    expect(await page.inputValue('#compose')).toBe('web:');

    await page.fill('#compose', broken);
    const sent = await submit(page, 'Launch');
    expect(sent).toMatchObject({ image: 'debian-13-docker', compose: broken, 'compose-env': 'A=1\n' });
    expect(sent).not.toHaveProperty('size');
    await click(page, 'The last launch or change failed');
    await page.getByText(failure).waitFor();
    await click(page, 'Edit Compose file');
    expect(await page.inputValue('#compose')).toBe(broken);
  });
});

test('shows the difference before a change, and keeps the text of a failed change', async () => {
  await withServer(3, async (server) => {
    const page = await openStack(server);
    const dialog = page.getByRole('dialog');
    await click(page, 'Edit Compose file');
    await page.fill('#compose', 'web:');
    await click(page, 'Review changes');
    await page.locator('#compose-help').getByText('Compose rejects the file').waitFor();
    await page.fill('#compose', broken);
    await click(page, 'Review changes');
    await dialog.getByText('These variables are not set').waitFor();
    expect(await dialog.locator('ins').allTextContents()).toEqual(['+    image: nginx:broken\n']);
    await page.keyboard.press('Escape');
    await click(page, 'Keep editing');
    expect(await submit(page, 'Apply')).toEqual({
      compose: broken,
      digest: `${compose.length}-4`,
      snapshot: '1',
    });
    await dialog.getByText(failure).waitFor();
    await click(page, 'Cancel');

    await click(page, 'Edit Compose file');
    expect(await page.inputValue('#compose')).toBe(compose);
    await click(page, 'Restore that text');
    expect(await page.inputValue('#compose')).toBe(broken);
    await page.fill('#compose', compose);
    await page.fill('#compose-env', '');
    await click(page, 'Review changes');
    await click(page, 'Apply');
    await dialog.waitFor({ state: 'detached' });
    expect(server.data.guests.get(100)?.stack).toEqual({ compose, env: '', failure: '' });
  });
});

test('links to a service, shows its log, restarts it and updates the images', async () => {
  await withServer(3, async (server) => {
    const page = await openStack(server);
    const link = page.getByRole('link', { name: '192.0.2.100:8080' });
    expect(await link.getAttribute('href')).toBe('http://192.0.2.100:8080/');
    const choose = async (name: string) => {
      await page.getByRole('row').filter({ hasText: 'postgres' }).getByRole('button').click();
      await page.getByRole('menuitem', { name }).click();
    };
    await choose('Show log');
    await page.getByText('db is ready for <b>connections</b>').waitFor();
    await page.keyboard.press('Escape');
    await choose('Restart service');
    expect(await submit(page, 'Restart service')).toEqual({ service: 'db' });
    await click(page, 'Update images');
    expect(await submit(page, 'Update')).toEqual({ pull: '1', snapshot: '1' });
  });
});

test('offers a limited user only the actions that the privileges allow', async () => {
  await withServer(3, async (server) => {
    const page = await openStack(server);
    await page.addInitScript(() => {
      const session = { username: 'student@pve', csrf: 'x', cap: {}, renewed: Date.now() };
      localStorage.setItem('ryokan.session', JSON.stringify(session));
    });
    const buttonsWith = async (...privileges: string[]) => {
      const held = Object.fromEntries(['VM.Audit', ...privileges].map((name) => [name, 1]));
      await page.route('**/access/permissions*', (route) =>
        route.fulfill({ json: { data: { '/vms/100': held } } }),
      );
      await Promise.all([page.waitForResponse('**/access/permissions*'), page.reload()]);
      await page.getByRole('link', { name: '192.0.2.100:8080' }).waitFor();
      return page.locator('.ry-stack').getByRole('button').count();
    };
    expect(await buttonsWith('VM.Console', 'VM.PowerMgmt')).toBe(0);
    expect(await buttonsWith('VM.Console', 'VM.GuestAgent.Unrestricted')).toBe(3);
    expect(await buttonsWith('VM.Console', 'VM.GuestAgent.Unrestricted', 'VM.PowerMgmt')).toBe(5);
    await click(page, 'Update images');
    expect(await submit(page, 'Update')).toEqual({ pull: '1', snapshot: '0' });
  });
});
