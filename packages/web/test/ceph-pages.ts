/** Scenarios for the Ceph page. Most need a running Ceph cluster, so they use the mock server. */
import type { Page } from 'playwright-core';
import { type PageScenario, settle, submitDialog } from './page-scenario.ts';

const path = '/datacenter/ceph';

async function click(page: Page, selector: string, index = 0): Promise<void> {
  await page.locator(selector).nth(index).click();
  await settle(page);
}

const fromToolbar = (button: number) => (page: Page) => click(page, '.ry-toolbar-actions button', button);

/** Opens an entry of a row's menu. Negative indexes count from the end. */
const fromMenu = (row: number, entry: number) => async (page: Page) => {
  await page.locator('.ry-menu-cell .ry-row-menu').nth(row).click();
  await (await page.getByRole('menuitem').all()).at(entry)?.click();
  await settle(page);
};

/** Reloads the page as if Ceph were not installed. */
export async function withoutCeph(page: Page): Promise<void> {
  const data = { state: 'not-installed', health: 'unknown', text: '', problems: [], daemons: [] };
  await page.route('**/cluster/ceph/summary*', (route) => route.fulfill({ json: { data } }));
  await page.reload();
  await page.locator('.pf-v6-c-empty-state button').waitFor();
}

/** Opens the wizard and advances it by the given number of steps. */
const inWizard = (steps: number) => async (page: Page) => {
  await withoutCeph(page);
  await click(page, '.pf-v6-c-empty-state button');
  if (steps > 0) {
    await submitDialog(page);
    await click(page, '[role=dialog] form p button');
  }
  if (steps > 1) await submitDialog(page);
  await settle(page);
};

const scenario = (name: string, part: string, act?: PageScenario['act']): PageScenario => {
  return { name: `ceph-${name}`, path: `${path}?part=${part}`, mockOnly: true, ...(act ? { act } : {}) };
};

export const cephPages: readonly PageScenario[] = [
  { name: 'ceph', path },
  { name: 'node-ceph', path: '/node/pve1/ceph?part=osds' },
  ...['osds', 'daemons', 'pools', 'fs', 'flags', 'crush', 'config', 'log'].map((part) =>
    scenario(part, part),
  ),
  scenario('osd-create', 'osds', async (page) => {
    await fromToolbar(0)(page);
    await click(page, '[role=dialog] .pf-v6-c-expandable-section button');
  }),
  scenario('rolling-restart', 'osds', fromToolbar(1)),
  scenario('osd-details', 'osds', fromMenu(0, 0)),
  scenario('osd-stop', 'osds', fromMenu(0, 2)),
  scenario('osd-replace', 'osds', fromMenu(3, -2)),
  scenario('osd-destroy', 'osds', fromMenu(3, -1)),
  scenario('monitor-create', 'daemons', (page) => click(page, '.ry-panel-actions button')),
  scenario('pool-create', 'pools', async (page) => {
    await fromToolbar(0)(page);
    await page.locator('#pool-type').selectOption('erasure');
    await click(page, '[role=dialog] .pf-v6-c-expandable-section button');
  }),
  scenario('pool-destroy', 'pools', async (page) => {
    await fromMenu(0, 1)(page);
    await page.locator('#confirm').fill('ceph-vm');
    await submitDialog(page);
    await page.locator('#safety-override').waitFor();
  }),
  scenario('fs-create', 'fs', fromToolbar(0)),
  scenario('welcome', 'status', withoutCeph),
  scenario('setup-network', 'status', inWizard(0)),
  scenario('setup-disks', 'status', inWizard(1)),
  scenario('setup-review', 'status', inWizard(2)),
];
