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

test('shows the request as a command without sending it or revealing the password', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/users');
    const changes = recordChanges(page);
    await page.getByRole('button', { name: 'Add user' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByRole('button', { name: 'Command line' }).click();
    await dialog.getByText('The command appears when').waitFor();
    await dialog.locator('#user-name').fill('hanako');
    await dialog.locator('#user-comment').fill('$HOME');
    for (const id of ['#new-password', '#again-password']) await dialog.locator(id).fill('long-enough');
    expect(await dialog.locator('pre').textContent()).toBe(
      `pvesh create /access/users --comment '$HOME' --userid hanako@pve --password="\${SECRET_PASSWORD:?}"`,
    );
    expect(changes).toEqual([]);
    await dialog.getByRole('button', { name: 'Add', exact: true }).click();
    await expect
      .poll(() => changes, patience)
      .toEqual(['users comment=$HOME&userid=hanako@pve&password=long-enough']);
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
    expect(changes.filter((change) => !change.includes('dry-run'))).toEqual([
      expect.stringMatching(/^config ide2=(file=)?none/),
      expect.stringMatching(/^migrate /),
    ]);
  });
});

test('announces the result of a bulk action and names the guest whose task failed', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/search');
    const stop = async () => {
      for (const vmid of [100, 102]) await page.getByRole('checkbox', { name: `Select VM ${vmid} ` }).check();
      await page.getByRole('button', { name: 'Stop', exact: true }).click();
      await page.getByRole('dialog').getByRole('button', { name: 'Stop' }).click();
    };
    await stop();
    await page.locator('.ry-toast').getByText('Stop finished for 2 guests').waitFor();

    const upid = 'UPID:pve1:00000001:00000001:00000001:qmstop:100:root@pam:';
    await page.route('**/qemu/100/status/stop', (route) => route.fulfill({ json: { data: upid } }));
    await page.route(
      (url) => decodeURIComponent(url.pathname).endsWith(`${upid}/status`),
      (route) => route.fulfill({ json: { data: { status: 'stopped', exitstatus: 'got timeout' } } }),
    );
    await stop();
    const failure = page.locator('.ry-toast').filter({ hasText: 'Stop failed for 1 of 2 guests' });
    expect(await failure.locator('.ry-toast-body').textContent()).toBe('VM 100 (web-1): got timeout');
  });
});

test('checks a template before it is pulled, built or uploaded', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/storage/pve1/local/vztmpl');
    const changes = recordChanges(page);
    await page.locator('.ry-toolbar-actions button').first().click();
    const dialog = page.getByRole('dialog');
    const source = (index: number) => dialog.locator('.ry-dialog-switch button').nth(index).click();
    const submit = () => dialog.locator('footer button').first().dispatchEvent('click');

    await source(1);
    await dialog.locator('#oci-reference').fill('Team App:1');
    await submit();
    await dialog.getByText('Enter a repository in lowercase').waitFor();

    await source(2);
    await dialog.locator('#build-suite').fill('24.04');
    await submit();
    await dialog.getByText('Enter the code name in lowercase').waitFor();

    await source(3);
    await submit();
    await dialog.getByText('Select a file.').waitFor();
    const file = { name: 'app.tar.gz', mimeType: 'application/gzip', buffer: Buffer.from('app') };
    await dialog.getByTestId('upload-file').setInputFiles(file);
    await dialog.locator('#upload-algorithm').selectOption('sha256');
    await dialog.locator('#upload-sum').fill('abc');
    await submit();
    await dialog.getByText('Enter 64 hexadecimal digits for SHA256.').waitFor();
    expect(changes).toEqual([]);
  });
});

test.each([
  ['ann@pam', 'ann@pam'],
  ['ann@example.com', 'ann@example.com@pam'],
])('adds the user name %s as %s', async (typed, userid) => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/users');
    const changes = recordChanges(page);
    await page.getByRole('button', { name: 'Add user' }).click();
    await page.locator('#user-realm').selectOption('pam');
    await page.locator('#user-name').fill(typed);
    await page.keyboard.press('Enter');
    await expect.poll(() => changes, patience).toHaveLength(1);
    expect(changes[0]?.match(/ann[\w@.]+/)?.[0]).toBe(userid);
  });
});

test('shows a rejected current password at its field', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/account/password');
    await page.route('**/access/password', (route) =>
      route.fulfill({ status: 400, json: { data: null, errors: { 'confirmation-password': 'not this' } } }),
    );
    for (const label of ['Current password', 'New password', 'Confirm password'])
      await page.getByLabel(label).fill('long enough');
    await page.keyboard.press('Enter');
    await page.getByText('not this').waitFor();
    expect(await page.getByLabel('Current password').getAttribute('aria-invalid')).toBe('true');
  });
});

test('proposes the language of the Web UI for a new notification target', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/notifications');
    await page.evaluate(() => localStorage.setItem('ryokan.preferences', '{"language":"ja"}'));
    await page.reload();
    await page.getByRole('button', { name: 'ターゲットを追加' }).click();
    expect(await page.getByRole('dialog').getByLabel('言語').inputValue()).toBe('ja');
  });
});

test('offers CephFS as a shared storage, not as one for backups only', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/storage');
    await page.getByRole('button', { name: 'Add storage' }).click();
    expect(await page.getByRole('group', { name: 'Shared by all nodes' }).textContent()).toContain('CephFS');
    expect(await page.getByRole('group', { name: 'For backups only' }).textContent()).not.toContain('CephFS');
  });
});
