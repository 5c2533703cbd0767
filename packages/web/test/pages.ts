/**
 * Lists every page and dialog that the UI checks visit, with the steps to open it. Used with both the mock
 * server and a real node.
 */
import { cephPages } from './ceph-pages.ts';
import { datacenterPages } from './datacenter-pages.ts';
import { nodePages, storagePages, templatePages } from './node-pages.ts';
import { type PageScenario, settle } from './page-scenario.ts';
import { vmPages } from './vm-pages.ts';
import { wizardPages } from './wizard-pages.ts';

export const pages: readonly PageScenario[] = [
  { name: 'login', path: '/login', loggedOut: true },
  ...datacenterPages,
  ...nodePages,
  ...storagePages,
  ...cephPages,
  ...vmPages,
  { name: 'datacenter-timeline', path: '/datacenter/timeline' },
  { name: 'datacenter-trash', path: '/datacenter/trash' },
  { name: 'node-logs', path: '/node/pve1/logs' },
  { name: 'node-logs-access', path: '/node/pve1/logs?part=access' },
  { name: 'node-logs-report', path: '/node/pve1/logs?part=report' },
  { name: 'guest-gone', path: '/qemu/99999/summary' },
  ...wizardPages,
  ...templatePages,
  {
    name: 'create-menu',
    persistsAcrossPages: true,
    path: '/node/pve1/summary',
    act: async (page) => {
      await page.locator('.ry-masthead button[aria-expanded]').nth(1).click();
      await settle(page);
    },
  },
  {
    name: 'palette',
    persistsAcrossPages: true,
    path: '/datacenter/summary',
    act: async (page) => {
      await page.keyboard.press('Control+k');
      await page.locator('#palette-input').fill('web');
      await settle(page);
    },
  },
  {
    name: 'task-viewer',
    persistsAcrossPages: true,
    path: '/datacenter/tasks',
    act: async (page) => {
      await page.locator('.ry-table .ry-link').nth(3).click();
      await settle(page);
    },
  },
  {
    name: 'task-drawer',
    persistsAcrossPages: true,
    path: '/node/pve1/summary',
    act: async (page) => {
      await page.locator('.ry-drawer-bar').click();
      await settle(page);
      await page.waitForTimeout(300);
    },
  },
  {
    name: 'tree-narrow',
    persistsAcrossPages: true,
    path: '/datacenter/summary',
    actOnPhone: async (page) => {
      await page.locator('.ry-masthead button').first().click();
      await settle(page);
    },
  },
];
