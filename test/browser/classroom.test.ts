/** A teacher sets up a class of 30 in the Web UI, and each member logs in. */
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage } from '../support/browser/browser.ts';
import { logInByForm } from '../support/browser/web-ui.ts';
import { type ApiSession, logIn } from '../support/node/api-session.ts';
import { projectRoot, startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;
let browser: Browser;
let admin: ApiSession;
let page: Page;
const password = 'a-long-password';
const members = Array.from({ length: 30 }, (_, index) => `s${10 + index}`);
const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl member';

const addMember = (name: string) =>
  admin.call('POST', '/access/users', { userid: `${name}@pve`, password, groups: 'students' });
const saveKey = (name: string) =>
  admin.call('POST', `/access/users/${name}@pve/ssh-keys`, { 'ssh-public-keys': key });
const keysOf = async (vmid: number) =>
  decodeURIComponent((await admin.get<{ sshkeys: string }>(`${node.path}/qemu/${vmid}/config`)).sshkeys);
const button = (name: string) => page.getByRole('button', { name, exact: true });
const screenshot = (name: string) =>
  page.screenshot({ path: join(projectRoot, 'test-output/pages', `classroom-${name}.png`) });

async function switchUser(name: string): Promise<void> {
  await page.getByRole('banner').getByRole('button', { name: /@pve$/ }).click();
  await page.getByRole('menuitem', { name: 'Log out' }).click();
  await page.locator('#user').fill(name);
  await page.locator('#password').fill(password);
  await page.locator('#realm').selectOption('pve');
  await page.locator('#user').press('Enter');
  await page.getByRole('heading', { name: `Quota of class/${name}` }).waitFor();
}

beforeAll(async () => {
  node = await startNode();
  admin = await node.admin();
  await admin.call('POST', '/access/groups', { groupid: 'students' });
  for (const name of members.slice(0, -1)) await addMember(name);
  const config = { name: 'lab', memory: 32, scsi0: 'local:1', ide2: 'local:cloudinit' };
  await admin.run('POST', `${node.path}/qemu`, { vmid: 9000, template: 1, ...config });
  browser = await openBrowser();
  ({ page } = await openPage(browser));
  page.setDefaultTimeout(45_000);
  await logInByForm(page, node);
}, 300_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

test('one dialog gives each member a pool and a clone', async () => {
  await page.goto(`${node.url}/datacenter/classes`);
  await button('New class').first().click();
  await page.locator('#class-poolid').fill('class');
  await page.locator('#class-source').selectOption('group');
  await page.locator('#class-group').fill('students');
  await page.locator('#class-image-9000').check();
  await page.locator('#class-allow-create').check();
  const submit = page.getByRole('dialog').getByRole('button', { name: 'Create', exact: true });
  await page.locator('#quota-guests').fill('2');
  await page.locator('#quota-disk').fill('10');
  await page.locator('#quota-end').pressSequentially('03312099');
  await page.getByText('Enter both the date and the time.').waitFor();
  expect(await submit.isDisabled()).toBe(true);
  await page.locator('#quota-end').fill('2099-03-31T18:00');
  await screenshot('dialog');
  const [response] = await Promise.all([
    page.waitForResponse((answer) => answer.request().method() === 'POST'),
    submit.click(),
  ]);
  await admin.waitForTask(((await response.json()) as { data: string }).data, 500);
  await page.goto(`${node.url}/datacenter/pools`);
  await page.getByRole('row', { name: /class\/s10.*Guests 1 \/ 2/ }).waitFor();
  await screenshot('pools');
}, 600_000);

test('a second run adds only the new member, and keeps an individual limit', async () => {
  await addMember('s39');
  await saveKey('s39');
  await admin.call('PUT', '/cluster/quotas', { poolid: 'class/s10', disk: 50 });
  await admin.run('POST', '/cluster/member-pools', { poolid: 'class', disk: 20 });
  expect(await admin.get(`${node.path}/qemu`)).toHaveLength(31);
  const [, ...quotas] = await admin.get<{ limits: { disk: number } }[]>('/cluster/quotas');
  expect(quotas.map(({ limits }) => limits.disk)).toEqual([50, ...Array(29).fill(20)]);
  expect(await keysOf(129)).toContain(key);
});

test('a member adds an SSH key and clones up to the quota, but cannot raise it', async () => {
  await saveKey('s10');
  await switchUser('s10');
  expect(await page.locator('.ry-toast').count()).toBe(0);
  await button('Add my SSH keys').waitFor();
  await screenshot('member');
  await button('Add my SSH keys').click();
  await page.getByText('Added.').waitFor();
  expect(await keysOf(100)).toContain(key);
  await button('Clone VM 9000 (lab)').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Clone', exact: true }).click();
  await page.getByText('0 left, 2 used').waitFor();
  await page.locator('.ry-machine').nth(1).waitFor();
  const member = await logIn(node.url, 's10@pve', password);
  const clone = (params: { pool?: string }) =>
    member.call('POST', `${node.path}/qemu/9000/clone`, { newid: 500, ...params });
  await expect(clone({ pool: 'class/s10' })).rejects.toThrow('limits guests to 2');
  for (const request of [
    () => clone({}),
    () => clone({ pool: 'class/s11' }),
    () => member.get(`${node.path}/qemu/101/config`),
    () => member.call('PUT', '/cluster/quotas', { poolid: 'class/s10', guests: 9 }),
  ])
    await expect(request()).rejects.toThrow('Permission check failed');
  expect(await member.get('/cluster/quotas')).toHaveLength(1);
  await member.run('DELETE', `${node.path}/qemu/130`);
  member.close();
}, 300_000);

test('each of 30 members sees only their own guest and what they have left', async () => {
  for (const [index, name] of members.entries()) {
    await switchUser(name);
    await page.getByRole('heading', { name: `VM ${100 + index} (lab-${name})` }).waitFor();
    const text =
      (await page.getByRole('main').ariaSnapshot()) + (await page.locator('.ry-sidebar').ariaSnapshot());
    expect(text).toContain('1 left, 1 used');
    expect(new Set(text.match(/\bs\d\d\b/g))).toEqual(new Set([name]));
  }
}, 600_000);
