/** Scenarios for the VM pages and dialogs. */
import type { Page } from 'playwright-core';
import { type PageScenario, settle } from './page-scenario.ts';

/** Devices that can be added to a VM, in menu order. */
const addable = [
  'disk',
  'cdrom',
  'network',
  'efidisk',
  'tpm',
  'cloudinit',
  'usb',
  'pci',
  'directory',
  'serial',
  'parallel',
  'audio',
  'rng',
  'watchdog',
  'sharedmemory',
  'numanode',
];

/** Devices that only root@pam can add. */
const rootOnlyDevices: ReadonlySet<string> = new Set(['parallel', 'sharedmemory']);

/**
 * Opens the edit dialog of a row in the cloud-init table. The index is zero-based, and -1 is the last row.
 */
const onRow = (row: number) => async (page: Page) => {
  const buttons = page.locator('.ry-hardware-table tbody tr').nth(row).locator('.ry-actions-cell button');
  await buttons.last().click();
  await settle(page);
};

/** Opens a device's edit dialog, its menu, or the menu entry with the given index. */
const onDevice = (key: string, what: 'edit' | 'menu' | number) => async (page: Page) => {
  const buttons = page
    .getByRole('row')
    .filter({ hasText: `(${key})` })
    .locator('.ry-actions-cell button');
  if (what === 'edit') await buttons.nth(-2).click();
  else await buttons.last().click();
  if (typeof what === 'number') await page.getByRole('menuitem').nth(what).click();
  await settle(page);
};

export const vmPages: readonly PageScenario[] = [
  { name: 'guest-summary', path: '/qemu/100/summary' },
  {
    name: 'guest-console',
    path: '/qemu/100/console',
    // The buttons are enabled once the console connects. Ignore the timeout, because the mock server has no
    // console to connect to.
    act: (page) =>
      page
        .locator('.ry-console-bar button:enabled')
        .first()
        .waitFor({ timeout: 10_000 })
        .catch(() => {}),
  },
  { name: 'guest-serial', path: '/qemu/100/serial' },
  { name: 'guest-hardware', path: '/qemu/100/hardware' },
  ...addable.map((device) => ({
    name: `guest-hardware-add-${device}`,
    path: '/qemu/101/hardware',
    ...(rootOnlyDevices.has(device) ? { mockOnly: true as const } : {}),
    act: async (page: Page) => {
      await page.locator('.ry-toolbar button').first().click();
      const items = page.getByRole('menuitem');
      const offered =
        (await items.count()) === addable.length
          ? addable
          : addable.filter((candidate) => !rootOnlyDevices.has(candidate));
      await items.nth(offered.indexOf(device)).click();
      await settle(page);
    },
  })),
  ...['memory', 'processor', 'display'].map((device, index) => ({
    name: `guest-hardware-edit-${device}`,
    path: '/qemu/100/hardware',
    act: async (page: Page) => {
      const row = page.locator('.ry-hardware-table tbody tr').nth([0, 1, 3][index] ?? 0);
      await row.locator('.ry-actions-cell button').last().click();
      await settle(page);
    },
  })),
  { name: 'guest-hardware-edit-disk', path: '/qemu/100/hardware', act: onDevice('scsi0', 'edit') },
  { name: 'guest-hardware-edit-cdrom', path: '/qemu/100/hardware', act: onDevice('ide2', 'edit') },
  { name: 'guest-hardware-menu', path: '/qemu/100/hardware', act: onDevice('scsi0', 'menu') },
  ...['grow', 'move', 'reassign', 'remove'].map((name, index) => ({
    name: `guest-hardware-${name}`,
    path: '/qemu/100/hardware',
    act: onDevice('scsi0', index),
  })),
  { name: 'guest-options', path: '/qemu/100/options' },
  {
    name: 'guest-options-boot',
    path: '/qemu/100/options',
    act: async (page) => {
      await page.getByRole('row').filter({ hasText: 'scsi0, ide2' }).getByRole('button').first().click();
      await settle(page);
    },
  },
  {
    name: 'guest-remove',
    path: '/qemu/105/summary',
    act: async (page) => {
      await page.locator('.ry-page-actions button').last().click();
      await page.getByRole('menuitem').last().click();
      await settle(page);
    },
  },
  {
    name: 'guest-power-menu',
    path: '/qemu/100/summary',
    act: async (page) => {
      await page.locator('.ry-page-actions button[aria-expanded]').first().click();
      await settle(page);
    },
  },
  { name: 'guest-snapshots', path: '/qemu/100/snapshots' },
  {
    name: 'guest-snapshot-take',
    path: '/qemu/100/snapshots',
    act: async (page) => {
      await page.locator('.ry-toolbar button').first().click();
      await settle(page);
    },
  },
  {
    name: 'guest-snapshot-rollback',
    path: '/qemu/100/snapshots',
    act: async (page) => {
      await page.locator('.ry-snapshots .ry-actions-cell button').first().click();
      await settle(page);
    },
  },
  { name: 'guest-cloudinit', path: '/qemu/100/cloudinit' },
  ...[
    ['password', 1],
    ['keys', 2],
    ['addresses', 3],
    ['files', -1],
  ].map(([name, row]) => ({
    name: `guest-cloudinit-${name}`,
    path: '/qemu/100/cloudinit',
    act: onRow(Number(row)),
  })),
  {
    name: 'guest-cloudinit-snippet',
    path: '/qemu/100/cloudinit',
    act: async (page) => {
      await onRow(-1)(page);
      await page.locator('.ry-select-field button').first().click();
      await settle(page);
    },
  },
  { name: 'guest-agent', path: '/qemu/100/agent' },
  {
    name: 'guest-agent-password',
    mockOnly: true,
    path: '/qemu/100/agent',
    act: async (page) => {
      await page.locator('.ry-panel-actions button').last().click();
      await settle(page);
    },
  },
  { name: 'guest-agent-absent', path: '/qemu/101/agent' },
  {
    name: 'guest-hibernate',
    path: '/qemu/100/summary',
    act: async (page) => {
      await page.locator('.ry-page-actions button[aria-expanded]').first().click();
      await page.getByRole('menuitem').nth(2).click();
      await settle(page);
    },
  },
  {
    name: 'guest-template',
    path: '/qemu/105/summary',
    act: async (page) => {
      await page.locator('.ry-page-actions button').last().click();
      await page.getByRole('menuitem').nth(2).click();
      await settle(page);
    },
  },
  {
    name: 'guest-clone',
    path: '/qemu/100/summary',
    act: async (page) => {
      await page.locator('.ry-page-actions button').last().click();
      await page.getByRole('menuitem').nth(1).click();
      await settle(page);
    },
  },
  { name: 'guest-tasks', path: '/qemu/100/tasks' },
  { name: 'guest-timeline', path: '/qemu/100/timeline' },
];
