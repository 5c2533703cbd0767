/** Display names, views, bulk actions and the palette, on a single real node with stopped VMs. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { accessibilityFindings, openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { logInByForm, pressInDialog } from '../support/browser/web-ui.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;
let admin: ApiSession;
let browser: Browser;
let page: Page;

const vm = (vmid: number, rest: string) => `${node.path}/qemu/${vmid}/${rest}`;
const configOf = (vmid: number) => admin.get<Record<string, unknown>>(vm(vmid, 'config'));
const dialog = () => page.getByRole('dialog');

beforeAll(async () => {
  [node, browser] = await Promise.all([startNode({ name: 'pve1' }), openBrowser()]);
  admin = await node.admin();
  for (const vmid of [100, 101, 102, 103]) {
    const named = vmid === 100 ? { 'display-name': '経理サーバ', description: 'notes' } : {};
    await admin.run('POST', `${node.path}/qemu`, {
      vmid,
      name: `web-${vmid}`,
      memory: 64,
      tags: 'old;web',
      ...named,
    });
  }
  await admin.call('PUT', vm(101, 'config'), { lock: 'rollback' });
  await admin.call('POST', '/pools', { poolid: 'class' });
  ({ page } = await openPage(browser));
  await logInByForm(page, node);
}, 300_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

/** Selects the VMs 100 to 102 with a Shift-click and opens the dialog of a bulk action. */
async function openBulkAction(name: string): Promise<void> {
  await page.goto(`${node.url}/datacenter/search?tag=web`);
  await page.getByRole('checkbox', { name: 'Select VM 102 ' }).click();
  await page.getByRole('checkbox', { name: 'Select VM 100 ' }).click({ modifiers: ['Shift'] });
  await page.getByRole('toolbar').getByRole('button', { name, exact: true }).click();
}

async function submit(summary: string): Promise<string[]> {
  await dialog().locator('button.pf-m-primary:not([aria-disabled=true])').click();
  await dialog().getByText(summary).waitFor({ timeout: 90_000 });
  return dialog().locator('tbody tr').allTextContents();
}

async function submitWithoutLockedGuest(): Promise<void> {
  await dialog().getByText('Skipped: VM 101').waitFor();
  const rows = [/^VM 100 \(経理サーバ\)OK/, /^VM 102.*OK/].map((row) => expect.stringMatching(row));
  expect(await submit('finished for 2 guests')).toEqual(rows);
}

test('changes the tags of a range of guests and keeps their other tags', async () => {
  await openBulkAction('Tags');
  await page.getByLabel('Tags to add').fill('Exam');
  await page.getByLabel('Tags to remove').fill('old');
  await screenshot(page, 'bulk-tags');
  await submitWithoutLockedGuest();
  expect(await configOf(100)).toMatchObject({ tags: 'exam;web', name: 'web-100', description: 'notes' });
  expect(await configOf(103)).toMatchObject({ tags: 'old;web' });
});

test('takes a snapshot of each guest that is not locked', async () => {
  await openBulkAction('Snapshot');
  await page.fill('#snapname', 'before');
  await submitWithoutLockedGuest();
  expect(await configOf(102)).toMatchObject({ parent: 'before' });
});

test('backs up guests with a result for each, and restores the display name', async () => {
  await openBulkAction('Backup');
  await submitWithoutLockedGuest();
  await screenshot(page, 'bulk-results');
  const [backup] = await admin.get<{ volid: string }[]>(
    `${node.path}/storage/local/content?content=backup&vmid=100`,
  );
  await admin.call('PUT', vm(100, 'config'), { delete: 'display-name' });
  expect(await configOf(100)).not.toHaveProperty('display-name');
  await admin.run('POST', `${node.path}/qemu`, { vmid: 100, archive: backup?.volid, force: 1 });
  expect(await configOf(100)).toMatchObject({ 'display-name': '経理サーバ', description: 'notes' });
});

test('moves guests to a pool, lists them under it, and takes them out again', async () => {
  await openBulkAction('Pool');
  await page.selectOption('#pool', 'class');
  await submit('finished for 3 guests');
  await page.keyboard.press('Escape');
  await page.getByLabel('Tree view').selectOption('pool');
  await page.getByRole('treeitem', { name: 'class (3)' }).click();
  await page.getByRole('checkbox', { name: 'Select VM 103 ' }).waitFor({ state: 'detached' });
  await screenshot(page, 'view-by-pool');
  expect(await accessibilityFindings(page)).toEqual([]);
  await openBulkAction('Pool');
  await page.selectOption('#pool', { label: 'No pool' });
  await submit('finished for 3 guests');
  expect(await admin.get('/pools/class')).toMatchObject({ members: [] });
});

test('sets a display name in the options, which a clone does not inherit', async () => {
  await page.goto(`${node.url}/qemu/103/options`);
  await page.getByRole('button', { name: 'Edit: Display name' }).click();
  await dialog().getByRole('textbox').fill('1 組 山田');
  await pressInDialog(page, 'Save');
  await page.getByRole('heading', { name: 'VM 103 (1 組 山田)' }).waitFor();
  await admin.run('POST', vm(103, 'clone'), { newid: 104 });
  expect(await configOf(104)).not.toHaveProperty('display-name');
});

test('lists no cluster features on a single node, but opens links to them', async () => {
  await page.goto(`${node.url}/datacenter/replication`);
  const views = page.getByRole('navigation', { name: 'Views' });
  await views.getByRole('link', { name: 'Replication' }).waitFor();
  await views.getByRole('link', { name: 'Backups' }).click();
  await views.getByRole('link', { name: 'Replication' }).waitFor({ state: 'detached' });
});

test('finds guests, pages, settings and manual topics in both languages', async () => {
  await page.goto(`${node.url}/datacenter/search`);
  await page.locator('h1').waitFor();
  const find = async (query: string) => {
    if (!(await dialog().isVisible())) await page.keyboard.press('Control+k');
    await page.fill('#palette-input', query);
    await page.locator('#palette-list[aria-busy=false]').waitFor({ state: 'attached' });
    return dialog().getByRole('option').allTextContents();
  };
  for (const [query, title] of Object.entries({
    経理さーばー: 'VM 100',
    証明書: 'Certificates',
    ﾀｲﾑｿﾞｰﾝ: 'Time zone',
    ＮＴＰ: 'Time synchronization',
    '2fa': 'Two-factor',
    ldap: 'Realms',
    とーくん: 'API tokens',
    高可用性: 'High availability',
    'join cluster': 'Join cluster',
    'web-102 boot order': 'Boot order',
    uninstall: 'Uninstall',
    あんいんすとーる: 'アンインストール',
  }))
    expect.soft((await find(query)).slice(0, 2).join(), query).toContain(title);
  // This word ranks higher in the Japanese manual.
  expect((await find('web')).join()).toContain('Security › The Web UI');
  await find('language 日本語');
  await page.keyboard.press('Enter');
  await page.getByRole('navigation', { name: 'データセンター' }).waitFor();
  expect((await find('proxy'))[0]).toContain('プロキシ');
  await screenshot(page, 'palette-japanese');
  await page.keyboard.press('Enter');
  await page.getByRole('dialog', { name: /プロキシ/ }).waitFor();
});
