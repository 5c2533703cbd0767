/**
 * Forms a cluster in the browser. Root creates the cluster on one node and pastes the join information into a
 * second node. The second node reports any problems before changing anything. Runs in English and Japanese
 * and takes screenshots.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LabCluster, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { Machine } from '@ryokan/admin/lab/lab-machine.ts';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { newLabFolder } from '../support/cluster/lab-folder.ts';
import { projectRoot } from '../support/node/node.ts';

const folder = newLabFolder();
const lab = (...words: string[]) =>
  run(join(projectRoot, 'ryokan'), ['lab', ...words, '--data', folder], { timeout: 300_000 });
/** Root password that is valid only on the lab machines, which get their own shadow file. */
const password = 'root of the lab';
const longTimeout = { timeout: 90_000 };

let browser: Browser;
let first: LabNode;
let second: LabNode;

beforeAll(async () => {
  await lab('up', '--nodes', '2');
  const { nodes } = new LabCluster(folder);
  [first, second] = nodes as [LabNode, LabNode];
  const hash = (await run('openssl', ['passwd', '-6', '-stdin'], { input: `${password}\n` })).stdout.trim();
  const accounts = join(folder, 'accounts');
  writeFileSync(accounts, `root:${hash}:20000:0:99999:7:::\n`, { mode: 0o600 });
  for (const node of [second, first]) {
    await node.cli(['pvecm', 'leave']);
    await new Machine(node.name, folder).run('mount', ['--bind', accounts, '/etc/shadow']);
  }
  await first.cli(['qm', 'create', '100', '--name', 'web', '--memory', '32']);
  await second.cli(['qm', 'create', '100', '--name', 'mail', '--memory', '32']);
  browser = await openBrowser();
});
afterAll(async () => {
  await browser?.close();
  await lab('down');
});

async function openCluster(node: LabNode, locale: 'en-US' | 'ja-JP'): Promise<Page> {
  const { page } = await openPage(browser, { locale, viewport: { width: 1440, height: 1100 } });
  await page.goto(node.url ?? '');
  await logIn(page);
  await page.waitForURL('**/datacenter/**', longTimeout);
  await page.goto(`${node.url}/datacenter/cluster`);
  return page;
}

async function logIn(page: Page): Promise<void> {
  await page.locator('#user').fill('root', longTimeout);
  await page.locator('#password').fill(password);
  await page.locator('#realm').selectOption('pam');
  await page.locator('#user').press('Enter');
}

const dialogOf = (page: Page) => page.getByRole('dialog');
const submit = (page: Page) => dialogOf(page).locator('button.pf-m-primary').click();

/** Returns the join information, which is different each time. */
async function joinInformation(page: Page, button: string): Promise<string> {
  await page.getByRole('button', { name: button }).first().click();
  const text = (await dialogOf(page).locator('pre').textContent(longTimeout)) ?? '';
  await page.keyboard.press('Escape');
  await dialogOf(page).waitFor({ state: 'detached' });
  return text;
}

const modifyJoinInfo = (info: string, change: object): string =>
  btoa(JSON.stringify({ ...(JSON.parse(atob(info.trim())) as object), ...change }));

test('creates a cluster on one node and joins the other using the join information', async () => {
  const page = await openCluster(first, 'en-US');
  await page.getByRole('button', { name: 'Create cluster' }).click();
  await page.fill('#cluster-name', 'office');
  await dialogOf(page).getByText('Votes: 1').waitFor(longTimeout);
  await screenshot(page, 'cluster/1-create');
  await submit(page);
  await page.getByText('office').first().waitFor(longTimeout);
  const old = await joinInformation(page, 'Join information');
  // Invalidate the old token. Only the five newest tokens are valid.
  for (let count = 0; count < 5; count++) await first.cli(['pvecm', 'token']);
  const info = await joinInformation(page, 'Join information');
  const { fingerprint } = JSON.parse(atob(info.trim())) as { readonly fingerprint: string };
  const wrong = fingerprint.replace(/^../, (digits) => (digits === '00' ? '11' : '00'));

  for (const [locale, button] of [
    ['en-US', 'Join cluster'],
    ['ja-JP', 'クラスタに参加'],
  ] as const) {
    const other = await openCluster(second, locale);
    const takeScreenshot = (name: string) => screenshot(other, `cluster/${locale.slice(0, 2)}-${name}`);
    const failure = dialogOf(other).locator('[aria-live=assertive] .pf-v6-c-alert');
    const refused = async (name: string, text: RegExp) => {
      await submit(other);
      await failure.waitFor(longTimeout);
      await takeScreenshot(name);
      expect(await failure.textContent()).toMatch(text);
    };
    await other.getByRole('button', { name: button }).click();
    await other.fill('#join-info', modifyJoinInfo(info, { fingerprint: wrong }));
    await refused('wrong-fingerprint', new RegExp(fingerprint));
    await other.fill('#join-info', old);
    await refused('old-information', /pvecm token/);
    await other.locator('#join-way').selectOption('password');
    await other.fill('#join-address', '10.99.0.1');
    await other.fill('#join-fingerprint', fingerprint);
    await other.fill('#join-password', 'not this');
    await refused('wrong-password', /./);
    await other.locator('#join-way').selectOption('info');
    await other.fill('#join-info', info);
    await submit(other);
    await dialogOf(other).getByText('VMID 100').first().waitFor(longTimeout);
    await takeScreenshot('conflict');
    if (locale !== 'ja-JP') continue;
    await submit(other);
    // Log in again, because the node uses the cluster's authentication after joining.
    await logIn(other);
    await other.getByRole('link', { name: 'pve1' }).first().waitFor(longTimeout);
    await takeScreenshot('joined');
  }
  expect(await first.cli(['qm', 'list'])).toContain('web');
  expect(await second.cli(['qm', 'config', '101'])).toContain('name: mail');
  await page.reload();
  await page.getByRole('link', { name: 'pve2' }).first().waitFor(longTimeout);
  await screenshot(page, 'cluster/2-members');
});
