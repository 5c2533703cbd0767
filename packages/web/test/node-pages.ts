/** Scenarios for the pages and dialogs of a node and its storages. */
import type { Page } from 'playwright-core';
import { type PageScenario, settle } from './page-scenario.ts';

export const nodePages: readonly PageScenario[] = [
  { name: 'node-summary', path: '/node/pve1/summary' },
  { name: 'node-guests', path: '/node/pve1/guests' },
  { name: 'node-network', path: '/node/pve1/network' },
  { name: 'node-certificates', path: '/node/pve1/certificates' },
  ...['upload', 'acme'].map((dialog, place) => ({
    name: `node-certificates-${dialog}`,
    path: '/node/pve1/certificates',
    act: async (page: Page) => {
      await page.locator('.ry-certificates .ry-panel-actions').nth(place).locator('button').first().click();
      await settle(page);
    },
  })),
  { name: 'datacenter-acme', path: '/datacenter/acme' },
  {
    name: 'datacenter-acme-plugin-add',
    path: '/datacenter/acme?part=plugins',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await settle(page);
    },
  },
  { name: 'node-updates', path: '/node/pve1/updates', mockOnly: true },
  { name: 'node-update-history', path: '/node/pve1/updates?part=history', mockOnly: true },
  { name: 'node-repositories', path: '/node/pve1/repositories', mockOnly: true },
  { name: 'datacenter-updates', path: '/datacenter/updates' },
  { name: 'node-disks', path: '/node/pve1/disks' },
  {
    name: 'node-disks-create',
    path: '/node/pve1/disks',
    mockOnly: true,
    act: async (page) => {
      await page.locator('.ry-row-menu').nth(1).click();
      await page.getByRole('menuitem').nth(1).click();
      await page.locator('#disk-kind').selectOption('zfs');
      await settle(page);
    },
  },
  {
    name: 'node-disks-smart',
    path: '/node/pve1/disks',
    mockOnly: true,
    act: async (page) => {
      await page.locator('.ry-row-menu').nth(1).click();
      await page.getByRole('menuitem').first().click();
      await settle(page);
    },
  },
  {
    name: 'node-disks-wipe',
    path: '/node/pve1/disks',
    mockOnly: true,
    act: async (page) => {
      await page.locator('.ry-row-menu').last().click();
      await page.getByRole('menuitem').last().click();
      await settle(page);
    },
  },
  {
    name: 'node-disks-replace',
    path: '/node/pve1/disks',
    mockOnly: true,
    act: async (page) => {
      await page.getByRole('button', { name: /^(?:Replace disk|ディスクを交換)$/ }).click();
      await page.locator('[role=dialog] ol li').waitFor();
      await settle(page);
    },
  },
  { name: 'node-multipath', path: '/node/pve1/disks?part=multipath' },
  {
    name: 'node-system-ups',
    path: '/node/pve1/system',
    mockOnly: true,
    act: async (page) => {
      await page.getByRole('button', { name: /UPS/ }).click();
      await settle(page);
    },
  },
  { name: 'node-system', path: '/node/pve1/system' },
  {
    name: 'node-system-reboot',
    path: '/node/pve1/system',
    act: async (page) => {
      await page.locator('.ry-page-actions button[aria-expanded]').click();
      await page.getByRole('menuitem').first().click();
      await settle(page);
    },
  },
  ...['migrate-all', 'maintenance'].map((dialog, place) => ({
    name: `node-${dialog}`,
    path: '/node/pve1/summary',
    mockOnly: true as const,
    act: async (page: Page) => {
      await page.locator('.ry-page-actions button').nth(place).click();
      await settle(page);
    },
  })),
  { name: 'node-shell', path: '/node/pve1/shell' },
];

export const storagePages: readonly PageScenario[] = [
  {
    name: 'storage-copy',
    path: '/storage/pve1/local/iso',
    act: async (page) => {
      await page.locator('.ry-menu-cell .ry-row-menu').first().click();
      await page.getByRole('menuitem').nth(-2).click();
      await page.locator('#copy-name').waitFor();
      await settle(page);
    },
  },
  { name: 'storage-images', path: '/storage/pve1/local/images' },
  { name: 'storage-summary', path: '/storage/pve1/local/summary' },
  { name: 'storage-iso', path: '/storage/pve1/local/iso' },
  {
    name: 'storage-upload',
    path: '/storage/pve1/local/iso',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await settle(page);
    },
  },
  {
    name: 'storage-download',
    path: '/storage/pve1/local/iso',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').nth(1).click();
      await settle(page);
    },
  },
];

export const templatePages: readonly PageScenario[] = [
  { name: 'storage-templates', path: '/storage/pve1/local/vztmpl' },
  ...['catalogue', 'oci', 'build', 'upload'].map((dialog, index) => ({
    name: `storage-templates-${dialog}`,
    path: '/storage/pve1/local/vztmpl',
    act: async (page: Page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await page.locator('[role=dialog] .ry-dialog-switch button').nth(index).click();
      await settle(page);
    },
  })),
];
