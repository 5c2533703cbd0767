/** Sets up Ceph and manages it through the Web UI, on a lab node with real daemons. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { chooseInMenu, pressInDialog } from '../support/browser/web-ui.ts';
import { CephLab } from '../support/ceph/ceph-lab.ts';

const lab = new CephLab(1);
let browser: Browser;
let page: Page;
let problems: string[];
const testTimeoutMs = 400_000;

beforeAll(async () => {
  await lab.start('nothing');
  browser = await openBrowser();
  ({ page, problems } = await openPage(browser));
  page.setDefaultTimeout(90_000);
  const link = await lab.node().cli(['pvesh', 'create', '/access/login-link', '--output-format', 'json']);
  await page.goto(`${lab.node().url}/login-link#${(JSON.parse(link) as { code: string }).code}`);
  await page.waitForURL('**/datacenter/**');
}, 600_000);

afterAll(async () => {
  await browser?.close();
  await lab.remove();
}, 120_000);

const button = (name: string) => page.getByRole('button', { name, exact: true });
const row = (text: string) => page.getByRole('row').filter({ hasText: text });
const showSection = (name: string) =>
  page.getByRole('navigation', { name: 'Ceph' }).getByText(name, { exact: true }).click();

test(
  'the wizard turns the unused disks into a storage',
  async () => {
    await page.goto(`${lab.node().url}/datacenter/ceph`);
    await button('Set up Ceph').click();
    await button('Next').click();
    await button('Select all').click();
    await button('Next').click();
    await page.getByRole('dialog').getByText('Usable capacity').waitFor();
    await screenshot(page, 'ceph/plan');
    await pressInDialog(page, 'Start setup');
    const progress = page.getByRole('heading', { name: 'Setting up Ceph' });
    await progress.waitFor();
    await screenshot(page, 'ceph/progress');
    await progress.waitFor({ state: 'detached', timeout: 300_000 });
    expect(await lab.api.call('GET', '/cluster/ceph/setup')).not.toHaveProperty('run');
    expect(await lab.api.call('GET', '/storage/ceph-vm')).toMatchObject({ type: 'rbd' });
    await page.getByText('3 of 3 running').waitFor();
    await screenshot(page, 'ceph/status');
  },
  testTimeoutMs,
);

test(
  'each section shows the state of Ceph',
  async () => {
    const expected = {
      OSDs: 'osd.2',
      Daemons: 'Active',
      Pools: '3 copies, at least 2',
      CephFS: 'No file systems',
      Flags: 'noout',
      CRUSH: 'host pve1',
      Configuration: 'mon_host',
      Log: 'mon.pve1',
    };
    for (const [section, text] of Object.entries(expected)) {
      await showSection(section);
      await page.locator('.ry-section-body').getByText(text).first().waitFor();
      await screenshot(page, `ceph/${section.toLowerCase()}`);
    }
    expect(problems).toEqual([]);
  },
  testTimeoutMs,
);

test(
  'a pool with data is destroyed only with the override',
  async () => {
    await showSection('Pools');
    await button('Create pool').click();
    await page.locator('#pool-name').fill('scratch');
    await pressInDialog(page, 'Create');
    await lab.run('pve1', ['rbd', 'create', '--size', '1', 'scratch/vm-100-disk-0']);
    await chooseInMenu(page, 'Actions for scratch', 'Destroy');
    await page.getByLabel('Type scratch to confirm').fill('scratch');
    await button('Destroy').click();
    await page.getByLabel('Override the safety check').check();
    await screenshot(page, 'ceph/pool-refused');
    expect(await lab.cephJson('osd', 'pool', 'ls')).toContain('scratch');
    await pressInDialog(page, 'Destroy');
    await row('scratch').waitFor({ state: 'detached' });
    expect(await lab.cephJson('osd', 'pool', 'ls')).not.toContain('scratch');
  },
  testTimeoutMs,
);

test(
  'one OSD can be stopped and started, but a second one cannot be stopped',
  async () => {
    await lab.waitUntilClean(3);
    await showSection('OSDs');
    await chooseInMenu(page, 'Actions for osd.0', 'Stop');
    await page.getByText('Ceph can spare this daemon now.').waitFor();
    await pressInDialog(page, 'Stop');
    await row('osd.0').getByText('Down').waitFor();
    await chooseInMenu(page, 'Actions for osd.1', 'Stop');
    await page.getByLabel('Override the safety check').waitFor();
    expect(await button('Stop').getAttribute('aria-disabled')).toBe('true');
    await screenshot(page, 'ceph/stop-refused');
    await pressInDialog(page, 'Cancel');
    await chooseInMenu(page, 'Actions for osd.0', 'Start');
    await row('osd.0').getByText('Running').waitFor();
  },
  testTimeoutMs,
);
