/** Browser tests on the mock server for the login link and the storage wizard. */
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';
import { chooseStorageType, submitDialog } from './page-scenario.ts';

const pages = browserWithPages();
const { open, withServer } = pages;

test('a login link replaces the session, and sends its code only in a request body', async () => {
  await withServer(5, async (server) => {
    const page = await (await pages.browser.newContext({ locale: 'en-US' })).newPage();
    await page.goto(`${server.url}/login`);
    await page.fill('#user', 'admin@pve');
    await page.fill('#password', 'x');
    await page.click('button[type=submit]');
    await page.waitForURL('**/datacenter/summary');
    const heads: string[] = [];
    page.on('request', (request) =>
      heads.push(JSON.stringify([request.url().split('#')[0], request.headers()])),
    );
    await page.goto(`${server.url}/login-link#used`);
    await page.getByText('This login link has expired').waitFor();
    expect(page.url()).toBe(`${server.url}/login-link`);
    await page.goto(`${server.url}/login-link#s3cr3t`);
    await page.waitForURL('**/datacenter/summary');
    expect(await page.evaluate("localStorage.getItem('ryokan.session')")).toContain('root@pam');
    expect(heads.filter((head) => head.includes('s3cr3t'))).toEqual([]);
  });
});

test('the storage wizard checks each step and submits only the options that it shows', async () => {
  await withServer(5, async (server) => {
    const { page } = await open(server, '/datacenter/storage');
    await page.getByRole('button', { name: 'Add storage' }).first().click();
    await chooseStorageType(page, 'dir');
    await page.fill('#storage-name', 'local');
    await page.getByText('A storage named local already exists.').waitFor();
    await page.fill('#storage-name', 'archive');
    await page.fill('#storage-path', '/mnt/archive');
    await submitDialog(page);
    await page.check('#storage-content-backup');
    for (const rule of ['weekly', 'monthly']) await page.fill(`#storage-keep-${rule}`, '');
    await page.selectOption('#storage-encryption', 'new');
    await page.uncheck('#storage-deduplicate');
    await page.uncheck('#storage-nodes');
    await page.uncheck('#storage-node-pve1');
    await page.getByRole('button', { name: 'Back' }).click();
    expect(await page.inputValue('#storage-path')).toBe('/mnt/archive');
    await submitDialog(page);
    await submitDialog(page);
    await page.getByText('Daily: 7').waitFor();
    const request = page.waitForRequest(
      (sent) => sent.method() === 'POST' && sent.url().endsWith('/storage'),
    );
    await submitDialog(page);
    const sent = Object.fromEntries(new URLSearchParams((await request).postData() ?? ''));
    expect(sent).toMatchObject({ type: 'dir', storage: 'archive', 'prune-backups': 'keep-daily=7' });
    expect(sent.nodes).toMatch(/^pve2/);
    expect(sent).not.toHaveProperty('encryption-key');
  });
});

test('the storage wizard saves "Keep all", so that the retention of the node does not apply', async () => {
  await withServer(5, async (server) => {
    const { page } = await open(server, '/datacenter/storage');
    await page.getByRole('button', { name: 'Add storage' }).first().click();
    await chooseStorageType(page, 'dir');
    await page.fill('#storage-name', 'archive');
    await page.fill('#storage-path', '/mnt/archive');
    await submitDialog(page);
    await page.check('#storage-content-backup');
    for (const rule of ['daily', 'weekly', 'monthly']) await page.fill(`#storage-keep-${rule}`, '');
    await submitDialog(page);
    await page.getByText('Keep all', { exact: true }).waitFor();
    const [request] = await Promise.all([
      page.waitForRequest((sent) => sent.method() === 'POST' && sent.url().endsWith('/storage')),
      submitDialog(page),
    ]);
    expect(new URLSearchParams(request.postData() ?? '').get('prune-backups')).toBe('keep-all=1');
  });
});
