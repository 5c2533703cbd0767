/** Everyday work in the Web UI of a new node, as an administrator and as users with few permissions. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { chooseInMenu, logInByForm, pressInDialog } from '../support/browser/web-ui.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

const patience = { timeout: 30_000 };
const viewport = { width: 1366, height: 768 };
const password = 'a long test password';
let node: TestNode;
let admin: ApiSession;
let browser: Browser;
let page: Page;

const open = (path: string) => page.goto(`${node.url}${path}`);
const textOf = (selector: string, on = page) =>
  expect.poll(() => on.locator(selector).first().textContent(), patience);
const picture = (name: string, on = page) => screenshot(on, `e2e/everyday-${name}`);

async function logInAs(name: string): Promise<Page> {
  const { page: own } = await openPage(browser, { viewport });
  await own.goto(node.url);
  await own.locator('#user').fill(name);
  await own.locator('#password').fill(password);
  await own.locator('#realm').selectOption('pve');
  await own.locator('#user').press('Enter');
  await own.locator('.ry-frame').waitFor();
  return own;
}

beforeAll(async () => {
  node = await startNode({ natBridge: true });
  admin = await node.admin();
  const vm = {
    memory: 32,
    scsi0: 'local:0.01,format=qcow2',
    ide2: 'local:cloudinit',
    net0: 'virtio,bridge=vmbr0',
  };
  await admin.run('POST', `${node.path}/qemu`, {
    ...vm,
    vmid: 100,
    name: 'web',
    ipconfig0: 'ip=10.77.0.5/24',
    tags: 'shop',
  });
  await admin.run('POST', `${node.path}/qemu`, { ...vm, vmid: 102, name: 'db' });
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 9000,
    name: 'lab',
    template: 1,
    memory: 32,
    scsi0: 'local:0.01',
  });
  await admin.call('POST', '/access/groups', { groupid: 'students' });
  await admin.call('POST', '/access/users', { userid: 'student@pve', password, groups: 'students' });
  await admin.call('POST', '/access/users', { userid: 'starter@pve', password });
  await admin.call('POST', '/access/roles', { roleid: 'Starter', privs: 'VM.Audit,VM.PowerMgmt' });
  browser = await openBrowser();
  ({ page } = await openPage(browser, { viewport }));
  page.setDefaultTimeout(30_000);
  await logInByForm(page, node);
}, 300_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

test("a guest's activity lists the jobs that covered it, under the user who ran them", async () => {
  await admin.call('POST', '/cluster/backup', {
    id: 'nightly',
    schedule: 'yearly',
    vmid: '100,102',
    storage: 'local',
    protected: 1,
  });
  await admin.call('POST', '/cluster/jobs/snapshot', {
    id: 'hourly',
    schedule: 'yearly',
    vmid: '100',
    retention: 'keep-last=2',
  });
  for (const job of ['backup/nightly', 'jobs/snapshot/hourly'])
    for (const upid of await admin.call<string[]>('POST', `/cluster/${job}/run`))
      await admin.waitForTask(upid);
  await open('/qemu/100/tasks');
  await page.getByRole('row', { name: /Back up guests.*admin@pve/ }).waitFor();
  await page.getByRole('row', { name: /hourly.*admin@pve/ }).waitFor();
  await picture('activity');
  const others = await admin.get<{ type: string }[]>(`${node.path}/tasks?vmid=9000`);
  expect(others.map(({ type }) => type)).not.toContain('vzdump');
}, 180_000);

test('the user of one guest sees that a job has backed it up and taken a snapshot', async () => {
  await admin.call('POST', '/access/users', { userid: 'owner@pve', password });
  await admin.call('PUT', '/access/acl', { path: '/vms/100', users: 'owner@pve', roles: 'PVEVMUser' });
  const own = await logInAs('owner');
  await own.goto(`${node.url}/qemu/100/tasks`);
  await own.getByText('Guest 100 was backed up').waitFor();
  await own.getByText('A job took a snapshot of guest 100').waitFor();
  expect(await own.getByRole('main').textContent()).not.toContain('Guest 102');
  await picture('own-backups', own);
  await own.close();
});

test("saving notes is refused once after another user's notes, but not after another option", async () => {
  const config = `${node.path}/qemu/100/config`;
  const stored = async () => (await admin.get<{ description?: string }>(config)).description?.trim();
  const editor = page.getByRole('textbox', { name: 'Notes' });
  const save = () => page.getByRole('button', { name: 'Save', exact: true }).click();
  async function saveAfter(text: string, change: Record<string, string>) {
    await page.getByRole('button', { name: 'Edit', exact: true }).last().click();
    await editor.fill(text);
    await admin.call('PUT', config, change);
    await save();
  }
  await open('/qemu/100/summary');
  await saveAfter('first', { cpuunits: '200' });
  await editor.waitFor({ state: 'detached' });
  expect(await stored()).toBe('first');
  await saveAfter('mine', { description: 'theirs' });
  await page.getByText('Saving replaces this version').waitFor();
  expect([await stored(), await editor.inputValue()]).toEqual(['theirs', 'mine']);
  await save();
  await expect.poll(stored, patience).toBe('mine');
});

test("saving the datacenter's notes is refused once after another user's notes", async () => {
  const stored = async () =>
    (await admin.get<{ description?: string }>('/cluster/options')).description?.trim();
  await open('/datacenter/options?edit=description');
  await page.getByRole('dialog').getByRole('textbox').fill('mine');
  await admin.call('PUT', '/cluster/options', { description: 'theirs' });
  const save = page.getByRole('dialog').getByRole('button', { name: 'Save', exact: true });
  await save.click();
  await textOf('[role=dialog]').toMatch(/Saving replaces this version.*theirs/s);
  expect(await stored()).toBe('theirs');
  await save.click();
  await expect.poll(stored, patience).toBe('mine');
});

test('the address of the gateway gets a warning', async () => {
  expect(await admin.get(`${node.path}/address-check?address=10.77.0.1&bridge=vmbr0`)).toMatchObject({
    warning: expect.stringContaining('address of the gateway'),
  });
});

test('the guest list shows tags, and its menu renames, tags and takes a snapshot', async () => {
  await open('/datacenter/search?kind=guest');
  await page.getByRole('main').getByText('shop', { exact: true }).last().waitFor();
  await page.getByRole('button', { name: /^Actions.*102/ }).click();
  await page.getByRole('menuitem', { name: 'Back up now' }).waitFor();
  const { y = Infinity } = (await page.getByRole('menuitem').last().boundingBox()) ?? {};
  expect(y).toBeLessThan(viewport.height - 20);
  await picture('menu');
  await page.getByRole('menuitem', { name: 'Rename' }).click();
  await expect.poll(() => page.locator('#name').inputValue(), patience).toBe('db');
  await page.locator('#name').fill('database');
  await pressInDialog(page, 'Save');
  await open('/qemu/102/summary');
  await textOf('h1').toBe('VM 102 (database)');
  await chooseInMenu(page, 'More actions', 'Take snapshot');
  await page.locator('#snapname').fill('manual');
  await page.locator('#snapname').press('Enter');
  await expect.poll(() => admin.get(`${node.path}/qemu/102/snapshot`), patience).toHaveLength(2);
  await chooseInMenu(page, 'More actions', 'Tags');
  await page.locator('#added-tags').fill('a/b');
  await page.locator('#removed-tags').focus();
  await textOf('[role=dialog]').toContain("tag 'a/b'. Use a-z");
});

test('an address that another guest has gets a warning, in the dialog and in the response', async () => {
  const check = (more: string) =>
    admin.get(`${node.path}/address-check?address=10.77.0.5&bridge=vmbr0${more}`);
  for (const more of ['&vmid=100', '&tag=5']) expect(await check(more)).toEqual({});
  await open('/qemu/102/cloudinit');
  await page.getByRole('button', { name: /^Edit.*net0/ }).click();
  await page.locator('#mode4').selectOption('static');
  await page.locator('#ip').fill('10.77.0.5/24');
  await textOf('[role=dialog]').toContain('VM 100 (web) already has the address 10.77.0.5');
  await picture('address');
  const { stderr } = await node.cli('qm', 'set', '102', '--ipconfig0', 'ip=10.77.0.5/24');
  expect(stderr).toContain('VM 100 (web) already has the address');
});

test('the diagram of the networks forwards a port and shows it', async () => {
  await open('/datacenter/sdn');
  await page.getByRole('button', { name: 'Port forwarding' }).first().click();
  await page.getByRole('button', { name: 'Forward a port' }).click();
  await page.locator('#guest-port').press('Enter');
  await page.getByText('2200/tcp').waitFor();
  await picture('forward');
  await page.keyboard.press('Escape');
  await textOf('.ry-sdn-segment').toContain(`${node.name}:2200/tcp → 22`);
  await picture('diagram');
});

test('a permission is given to a picked guest, and a typed path without an object gets a warning', async () => {
  await open('/datacenter/permissions');
  await page.getByRole('button', { name: 'Add permission' }).click();
  await page.locator('#acl-object').selectOption('other');
  await page.locator('#acl-path').fill('/vms/1020');
  await textOf('[role=dialog]').toContain('Nothing that you can see has the path /vms/1020');
  await picture('path');
  await page.locator('#acl-object').selectOption({ label: 'VM 100 (web)' });
  await page.locator('#acl-who').selectOption('starter@pve');
  await page.locator('#acl-role').selectOption('Starter');
  await pressInDialog(page, 'Add');
  await page.getByRole('row', { name: /\/vms\/100 .*starter@pve/ }).waitFor();
});

test('the protection of a backup can be lifted after its guest was removed', async () => {
  await admin.run('DELETE', `${node.path}/qemu/102`);
  await open(`/storage/${node.name}/local/backup`);
  const row = page.getByRole('row', { name: /Protected.*102/ });
  await row.getByRole('button', { name: /^Actions/ }).click();
  await page.getByText('Remove the protection first.').waitFor();
  await picture('protected');
  await page.getByRole('menuitem', { name: 'Remove protection' }).click();
  await row.waitFor({ state: 'detached' });
});

test("a template's page leads to the launch form with that image", async () => {
  await open('/qemu/9000/summary');
  await page.getByRole('button', { name: 'Launch', exact: true }).click();
  await expect.poll(() => page.locator('#image').inputValue(), patience).toBe('qemu/9000');
});

test('the audit log says in words who did what', async () => {
  await open('/datacenter/audit');
  await textOf('main').toContain('Permission /vms/100 – Grant');
  await picture('audit');
  expect(await page.locator('tbody').textContent()).not.toMatch(/(?:POST|PUT|DELETE) \//);
  await page.getByText('Permission /vms/100 – Grant').first().click();
  await page.getByText('PUT /access/acl').waitFor();
  await picture('audit-expanded');
});

test('a user who may only start a guest is offered nothing else', async () => {
  const own = await logInAs('starter');
  await own.goto(`${node.url}/qemu/100/console`);
  await own.waitForURL('**/qemu/100/summary');
  await own.getByRole('button', { name: 'Start', exact: true }).waitFor();
  await picture('starter', own);
  for (const name of ['Console', 'Backups', 'Access', 'Images'])
    expect(await own.getByRole('link', { name, exact: true }).count(), name).toBe(0);
  for (const name of ['More actions', 'Create VM or container'])
    expect(await own.getByRole('button', { name, exact: true }).count(), name).toBe(0);
});

test('a user is offered a backup only after she may use a storage', async () => {
  const own = await logInAs('owner');
  const backUp = own.getByRole('button', { name: 'Back up now' });
  await own.goto(`${node.url}/qemu/100/summary`);
  await own
    .locator('.ry-protection')
    .getByText(/No backup/)
    .waitFor();
  expect(await backUp.count()).toBe(0);
  const grant = { path: '/storage/local', users: 'owner@pve', roles: 'PVEDatastoreUser' };
  await admin.call('PUT', '/access/acl', grant);
  await own.reload();
  await backUp.waitFor();
  await own.close();
});

test("a student sees neither the teacher's ceiling nor what she cannot use", async () => {
  await admin.call('PUT', '/cluster/classes/ceiling', { poolid: 'school', memory: 65_536 });
  await admin.run('POST', `${node.path}/classes`, {
    poolid: 'school/a',
    group: 'students',
    image: '9000',
    guests: 2,
  });
  const own = await logInAs('student');
  await textOf('main', own).toContain('1 left, 1 used');
  await picture('student', own);
  expect(await own.locator('main').textContent()).not.toContain('MiB left');
  expect(await own.getByRole('link', { name: 'Access', exact: true }).count()).toBe(0);
  expect(await own.getByRole('button', { name: 'Create VM or container' }).count()).toBe(0);
}, 120_000);
