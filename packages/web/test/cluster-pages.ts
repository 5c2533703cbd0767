/**
 * Scenarios for the HA, replication, migration and backup pages and dialogs. They are checked only against
 * the mock server.
 */
import type { Page } from 'playwright-core';
import { chooseStorageType, type PageScenario } from './page-scenario.ts';

const waitForDialog = (page: Page) => page.locator('[role=dialog]').waitFor();

/** Opens an entry of a row's menu. Both indexes are zero-based. */
const fromMenu = (row: number, entry: number) => async (page: Page) => {
  await page.locator('.ry-menu-cell .ry-row-menu').nth(row).click();
  await page.getByRole('menuitem').nth(entry).click();
  await waitForDialog(page);
  await page.waitForTimeout(500);
};

/** Clicks a panel header button by its zero-based index. */
const fromPanel = (button: number) => async (page: Page) => {
  await page.locator('.ry-panel-actions button').nth(button).click();
  await waitForDialog(page);
};

const add = async (page: Page) => {
  await page.locator('.ry-toolbar-actions button').first().click();
  await waitForDialog(page);
  await page.waitForTimeout(500);
};

/** Clicks the last element that matches the selector, which opens a dialog. */
const click = (selector: string) => async (page: Page) => {
  await page.locator(selector).last().click();
  await waitForDialog(page);
  await page.waitForTimeout(500);
};

/** Opens the first action in a row of the Protection card. `row` is one-based. */
const fromProtection = (row: number) =>
  click(`.ry-protection > :nth-child(${row}) .ry-protection-actions > :first-child`);

const openRecoveryKey = click('.ry-page-note button');

const ha = '/datacenter/ha';

export const clusterPages: readonly PageScenario[] = [
  { name: 'ha-add', path: ha, act: fromPanel(0) },
  { name: 'ha-rule', path: ha, act: fromPanel(2) },
  { name: 'ha-rule-edit', path: ha, act: fromMenu(8, 0) },
  { name: 'ha-balance', path: ha, act: fromPanel(3) },
  { name: 'ha-what-if', path: ha, act: fromMenu(4, 0) },
  { name: 'reclaim', path: '/datacenter/reclaim' },
  { name: 'reclaim-adopt', path: '/datacenter/reclaim', act: fromMenu(0, 0) },
  { name: 'snapshot-jobs', path: '/datacenter/snapshots' },
  { name: 'snapshot-job-edit', path: '/datacenter/snapshots', act: fromMenu(0, 1) },
  { name: 'oversized-guests', path: '/datacenter/search?kind=oversized' },
  { name: 'guest-updates', path: '/datacenter/guest-updates' },
  { name: 'guest-update', path: '/datacenter/guest-updates', act: fromMenu(0, 0) },
  { name: 'update-jobs', path: '/datacenter/update-jobs' },
  { name: 'update-job-edit', path: '/datacenter/update-jobs', act: fromMenu(0, 1) },
  { name: 'power-jobs', path: '/datacenter/power' },
  { name: 'power-job-edit', path: '/datacenter/power', act: fromMenu(0, 1) },
  { name: 'replication', path: '/datacenter/replication' },
  { name: 'replication-add', path: '/datacenter/replication', act: add },
  {
    name: 'migrate',
    path: '/qemu/100/summary',
    act: async (page) => {
      await page.locator('.ry-page-actions button').last().click();
      await page.getByRole('menuitem').nth(2).click();
      await waitForDialog(page);
      await page.waitForTimeout(500);
    },
  },
  { name: 'protection-gaps', path: '/qemu/101/summary' },
  { name: 'protection-failed', path: '/qemu/103/summary' },
  { name: 'protection-test', path: '/qemu/100/summary', act: fromProtection(2) },
  { name: 'protection-job', path: '/qemu/104/summary', act: fromProtection(1) },
  { name: 'protection-replica', path: '/qemu/104/summary', act: fromProtection(3) },
  { name: 'protection-ha', path: '/qemu/104/summary', act: fromProtection(4) },
  { name: 'backup-runs', path: '/datacenter/backups', act: click('.ry-table tbody tr:first-child .ry-link') },
  {
    name: 'backup-picker',
    path: '/datacenter/backups',
    act: async (page) => {
      await add(page);
      await page.locator('#guests').selectOption('some');
      await page.locator('.ry-picker input').first().check();
    },
  },
  { name: 'backup-now', path: '/qemu/100/backups', act: add },
  { name: 'backup-files', path: '/qemu/100/backups', act: fromMenu(0, 1) },
  { name: 'backup-test', path: '/qemu/100/backups', act: fromMenu(0, 2) },
  { name: 'protection-all', path: '/datacenter/protection', act: add },
  { name: 'backup-key', path: '/datacenter/protection', act: openRecoveryKey },
  {
    name: 'backup-key-made',
    path: '/datacenter/protection',
    act: async (page) => {
      await openRecoveryKey(page);
      await page.locator('[role=dialog] .pf-v6-c-modal-box__footer button').first().click();
      await page.locator('.ry-qr').waitFor();
    },
  },
  { name: 'storage-backups', path: '/storage/pve1/backup-nfs/backup' },
  { name: 'storage-backups-restore', path: '/storage/pve1/backup-nfs/backup', act: fromMenu(0, 0) },
  {
    name: 'storage-scan',
    path: '/datacenter/storage',
    act: async (page) => {
      await add(page);
      await chooseStorageType(page, 'nfs');
      await page.locator('#storage-server').fill('nas.example.com');
      await page.locator('.ry-select-field button').click();
      await page.locator('.ry-found button').first().click();
    },
  },
  {
    name: 'storage-scan-failed',
    path: '/datacenter/storage',
    act: async (page) => {
      await add(page);
      await chooseStorageType(page, 'nfs');
      await page.locator('#storage-name').fill('1nas');
      await page.locator('#storage-server').fill('wrong');
      await page.locator('.ry-select-field button').click();
      await page.locator('.ry-error-notice').scrollIntoViewIfNeeded();
    },
  },
  { name: 'disks-pools', path: '/node/pve1/disks?part=pools' },
  { name: 'disks-pools-status', path: '/node/pve1/disks?part=pools', act: fromMenu(2, 0) },
  { name: 'disks-pools-remove', path: '/node/pve1/disks?part=pools', act: fromMenu(2, 1) },
  {
    name: 'disks-create-raid',
    path: '/node/pve1/disks',
    act: async (page) => {
      await fromMenu(1, 1)(page);
      await page.locator('#disk-kind').selectOption('zfs');
      for (const box of await page.locator('[role=dialog] input[type=checkbox]').all()) await box.check();
      await page
        .locator('#disk-raid')
        .selectOption('raidz2')
        .catch(() => undefined);
    },
  },
];
