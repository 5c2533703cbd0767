/** The Web UI neither changes nor loses input without saying so, and shows the present state after a change. */
import { Secret, TOTP } from 'otpauth';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { logInByForm, pressInDialog } from '../support/browser/web-ui.ts';
import { type ApiSession, logIn } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

const password = 'a long test password';
let node: TestNode;
let admin: ApiSession;
let browser: Browser;
let page: Page;

const button = (name: string | RegExp) => page.getByRole('button', { name, exact: true }).first();
const dialog = () => page.getByRole('dialog');
const open = (path: string) => page.goto(`${node.url}${path}`);

beforeAll(async () => {
  node = await startNode({ natBridge: true });
  admin = await node.admin();
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 100,
    memory: 64,
    net0: 'virtio,bridge=vmbr0',
    ide2: 'local:cloudinit',
    ciuser: 'hanako',
    ipconfig0: 'ip=10.77.0.9/24',
  });
  browser = await openBrowser();
  ({ page } = await openPage(browser, { viewport: { width: 1366, height: 768 } }));
  page.setDefaultTimeout(30_000);
  await logInByForm(page, node);
}, 300_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

test('a cleared memory size is an error at its field', async () => {
  await open('/qemu/100/hardware');
  await button('Edit: Memory').click();
  await page.locator('#memory').fill('');
  await button('Save').click();
  await page.locator('#memory-help').getByText('This field is required.').waitFor();
  expect(Number((await admin.get<{ memory: string }>(`${node.path}/qemu/100/config`)).memory)).toBe(64);
});

test('a negative retention is an error while it is typed, and nothing is predicted from it', async () => {
  await open('/datacenter/backups');
  await button('Add backup job').click();
  for (const field of await dialog().locator('[id^=keep-][type=number]').all()) await field.fill('');
  await page.locator('#keep-last').fill('-1');
  await page.locator('#keep-last-help').getByText('The minimum value is 0.').waitFor();
  await screenshot(page, 'honest/retention');
  expect(await dialog().textContent()).not.toContain('keeps all backups');
});

test('an expiry date must exist, and an expired user and her token are shown as such', async () => {
  await admin.call('POST', '/access/users', { userid: 'old@pve', password });
  await admin.call('POST', '/access/users/old@pve/token/ci');
  await open('/datacenter/users');
  const row = page.getByRole('row', { name: /old@pve/ });
  await row.locator('.ry-row-menu').click();
  await page.getByRole('menuitem', { name: 'Edit' }).click();
  await page.locator('#user-expire').fill('2027-02-31');
  await dialog().getByText('Enter an existing date').waitFor();
  await page.locator('#user-expire').fill('2020-02-29');
  await pressInDialog(page, 'Save');
  await row.getByText('Expired', { exact: true }).waitFor();
  await open('/datacenter/users?part=tokens');
  await row.getByText('User expired').waitFor();
  await screenshot(page, 'honest/tokens');
});

test('leaving a page asks before it discards notes or the input of a dialog', async () => {
  await open('/qemu/100/summary');
  await page
    .locator('section', { has: page.getByText('No notes.') })
    .last()
    .getByRole('button')
    .click();
  const notes = page.getByRole('textbox', { name: 'Notes' });
  await notes.fill('大事なメモ');
  expect(await page.evaluate("dispatchEvent(new Event('beforeunload', { cancelable: true }))")).toBe(false);
  const hardware = page.getByRole('link', { name: 'Hardware', exact: true });
  await hardware.click();
  await dialog().waitFor();
  await screenshot(page, 'honest/leave');
  await pressInDialog(page, 'Keep editing');
  expect(await notes.inputValue()).toBe('大事なメモ');
  await hardware.click();
  await pressInDialog(page, 'Discard');

  await button('Edit: Memory').click();
  await page.locator('#memory').fill('96');
  await page.evaluate('history.back()');
  await button('Keep editing').click();
  expect(await page.locator('#memory').inputValue()).toBe('96');
  await pressInDialog(page, 'Cancel');
  await page.evaluate('history.back()');
  await page.waitForURL('**/summary');
});

test.each(['/create/qemu', '/create/lxc', '/create/launch'])(
  'Cancel on %s stays in the Web UI',
  async (path) => {
    await page.goto('about:blank');
    await open(path);
    await button('Cancel').click();
    await page.waitForURL('**/datacenter/summary');
  },
);

test('Connect follows a port that another client forwards, and its removal on the page', async () => {
  await admin.run('POST', `${node.path}/qemu/100/status/start`);
  // The guest has no SSH server. Only a ready guest is no longer polled.
  await page.route('**/connection', async (route) => {
    const [forward] = await admin.get<{ port: number }[]>(`${node.path}/port-forwards`);
    const command = forward ? `ssh -p ${forward.port} node` : 'ssh 10.77.0.9';
    await route.fulfill({ json: { data: { state: 'ready', command } } });
  });
  await open('/qemu/100/summary');
  const connect = page.locator('.ry-connect');
  await connect.getByText('ssh 10.77.0.9').waitFor();
  await admin.call('POST', `${node.path}/port-forwards`, { vmid: 100, 'guest-port': 22 });
  await connect.getByText('ssh -p 2200 node').waitFor();
  await screenshot(page, 'honest/connect');
  await button('Remove: 2200/tcp').click();
  await pressInDialog(page, 'Remove');
  await connect.getByText('ssh 10.77.0.9').waitFor({ timeout: 8000 });
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  await admin.run('POST', `${node.path}/qemu/100/status/stop`);
});

test('a user with TOTP stays logged in after changing her password, and her other sessions end', async () => {
  await admin.call('POST', '/access/users', { userid: 'ann@pve', password });
  const other = await logIn(node.url, 'ann@pve', password);
  const totp = new TOTP({ secret: new Secret() });
  const factor = { type: 'totp', totp: totp.toString(), value: totp.generate(), description: 'phone' };
  await other.call('POST', '/access/tfa/ann@pve', { ...factor, password });
  const { page: ann, context } = await openPage(browser);
  ann.setDefaultTimeout(30_000);
  await ann.goto(`${node.url}/account/password`);
  await ann.locator('#user').fill('ann');
  await ann.locator('#password').fill(password);
  await ann.locator('#realm').selectOption('pve');
  await ann.locator('#user').press('Enter');
  await ann.locator('#second-factor').fill(totp.generate({ timestamp: Date.now() + 30_000 }));
  await ann.locator('#second-factor').press('Enter');
  await ann.locator('#own-password').fill(password);
  const [before] = await context.cookies();
  for (const id of ['#new-password', '#again-password']) await ann.locator(id).fill('another long password');
  await ann.locator('#again-password').press('Enter');
  await ann.getByText('Password changed').waitFor();
  // Each refusal takes three seconds, as long as the page waits before it reports a lost connection.
  expect((await other.request('GET', '/version')).status).toBe(401);
  expect(await ann.locator('.ry-connection').textContent()).toBe('');
  await ann.getByRole('link', { name: 'Sessions' }).click();
  await ann.getByText('Current session').waitFor();
  if (before) await context.addCookies([before]);
  expect((await context.request.get(`${node.url}/api2/json/version`)).status()).toBe(401);
  await context.close();
});
