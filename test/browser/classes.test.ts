/** A teacher who is not an administrator creates a class from a roster file, runs it and removes it. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { writeXlsx } from 'hucre';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { accessibilityFindings, openBrowser, openPage } from '../support/browser/browser.ts';
import { projectRoot, startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;
let browser: Browser;
let page: Page;

const password = 'a-long-password';
const button = (name: string) => page.getByRole('button', { name, exact: true });
const screenshot = (name: string) =>
  page.screenshot({ path: join(projectRoot, 'test-output/pages', `classes-${name}.png`) });
const chooseRoster = (file: string | Buffer) =>
  page
    .getByTestId('roster-file')
    .setInputFiles({ name: 'names.csv', mimeType: 'text/csv', buffer: Buffer.from(file) });

beforeAll(async () => {
  node = await startNode();
  const admin = await node.admin();
  const config = { name: 'lab', memory: 32, scsi0: 'local:1', ide2: 'local:cloudinit' };
  await admin.run('POST', `${node.path}/qemu`, { vmid: 9000, template: 1, ...config });
  await admin.call('POST', '/access/users', { userid: 'sato@pve', password });
  await admin.call('PUT', '/access/acl', { path: '/vms/9000', users: 'sato@pve', roles: 'PVETemplateUser' });
  await admin.call('PUT', '/cluster/classes/ceiling', {
    poolid: 'school',
    teacher: 'sato@pve',
    storage: 'local',
  });
  browser = await openBrowser();
  ({ page } = await openPage(browser));
  page.setDefaultTimeout(60_000);
  await page.goto(node.url);
  await page.locator('#user').fill('sato');
  await page.locator('#password').fill(password);
  await page.locator('#realm').selectOption('pve');
  await page.locator('#user').press('Enter');
  await page.locator('.ry-sidebar').waitFor();
}, 300_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

test('a teacher chooses the sheet, the header, a column and the rows of a workbook', async () => {
  const rows = [['Wer', 'Kennung'], ['Ann Lee', 's1'], ['Bo Kim', 's2'], ['Cy Ito', 's3'], ['Mittelwert']];
  // The answer of the sandbox is longer than one line of its output may be.
  const notes = Array.from({ length: 2000 }, (_, at) => [`A note about the exercise number ${at}`]);
  const workbook = await writeXlsx({
    sheets: [
      { name: 'Notes', rows: notes },
      { name: 'Kurs', rows },
    ],
  });
  await page.goto(`${node.url}/datacenter/classes`);
  await button('New class').click();
  await page.locator('#class-poolid').fill('school/x');
  await chooseRoster(Buffer.from(workbook.subarray(0, 2000)));
  await page.getByText(/workbook cannot be read/).waitFor();
  await chooseRoster(Buffer.from(workbook));
  await page.getByLabel('Sheet').selectOption('Kurs');
  await page.getByLabel('Header row').selectOption('1');
  await page.locator('#class-login-column').selectOption('2');
  await page.getByLabel('Full name').selectOption('1');
  await page.getByText(/Row 5 has no value in the column/).waitFor();
  await screenshot('mapping');
  expect(await accessibilityFindings(page)).toEqual([]);
  await button('Skip this row').click();
  await page.getByLabel('Row 3: s2@pve Bo Kim').click();
  await page.getByText('Members: 2.').waitFor();
  await page.getByRole('dialog').getByRole('button', { name: 'Create', exact: true }).click();
  await page.getByText('2 of 2 ready').waitFor();
  const admin = await node.admin();
  expect(await admin.get('/cluster/classes/members?poolid=school/x')).toMatchObject([
    { userid: 's1@pve', name: 'Ann Lee' },
    { userid: 's3@pve', name: 'Cy Ito' },
  ]);
  await admin.run('POST', `${node.path}/classes/remove`, { poolid: 'school/x' });
}, 200_000);

test('a teacher creates a class, sees the screen of a member and removes the class', async () => {
  await page.goto(`${node.url}/datacenter/classes`);
  await button('New class').click();
  await page.locator('#class-poolid').fill('school/c');
  await chooseRoster('login,name\nann,山田 杏\nsato,佐藤\n');
  await page.getByText("Row 3: The account 'sato@pve' already exists").waitFor();
  await screenshot('dialog');
  await chooseRoster('Linux 101\nlogin,name\nann,Ann\n,Points Possible\n');
  await page.getByText(/Row 1 is above the header/).waitFor();
  expect(await page.getByRole('dialog').textContent()).not.toContain('--');
  await screenshot('questions');
  await button('Skip these 2 rows').click();
  await page.getByText('Row 4 is not a member').waitFor();
  // This file in Shift JIS is too short for its encoding to be detected.
  await chooseRoster(Buffer.from('login,name\nann,\x97\xd1\nbob,Bob\n', 'latin1'));
  await page.getByText(/cannot be read as text/).waitFor();
  await page.getByLabel('Encoding').selectOption('shift_jis');
  await page.getByText('Row 3: bob@pve Bob').waitFor();
  await page.locator('#class-image-9000').check();
  await page.getByRole('dialog').getByRole('button', { name: 'Create', exact: true }).click();
  await page.getByText('2 of 2 ready').waitFor();

  const [download] = await Promise.all([page.waitForEvent('download'), button('Export logins').click()]);
  expect(await readFile(await download.path(), 'utf8')).toContain('林');
  await page
    .getByRole('row', { name: /\bann\b/ })
    .locator('.ry-row-menu')
    .click();
  await page.getByRole('menuitem', { name: 'Start' }).click();
  await page.locator('.ry-thumbnail img').waitFor();
  await screenshot('table');

  await button('More actions').click();
  await page.getByRole('menuitem', { name: 'Remove class' }).click();
  await page.getByRole('dialog').getByText("User 'bob@pve'").waitFor();
  await page.locator('#confirm').fill('school/c');
  await screenshot('removal');
  await button('Remove').click();
  await page.getByText('No classes').waitFor();
}, 400_000);

test('a user who becomes a teacher sees the classes without logging in again', async () => {
  const admin = await node.admin();
  await admin.call('POST', '/access/users', { userid: 'late@pve', password });
  const { page: late } = await openPage(browser);
  await late.goto(node.url);
  await late.locator('#user').fill('late');
  await late.locator('#password').fill(password);
  await late.locator('#realm').selectOption('pve');
  await late.locator('#user').press('Enter');
  await late.locator('.ry-sidebar').waitFor();
  await admin.call('PUT', '/cluster/classes/ceiling', {
    poolid: 'evening',
    teacher: 'late@pve',
    storage: 'local',
  });
  await late.goto(`${node.url}/datacenter/classes`);
  await late.getByRole('button', { name: 'New class' }).first().waitFor();
  await late.goto(`${node.url}/datacenter/audit`);
  await late.waitForURL('**/datacenter/summary');
});
