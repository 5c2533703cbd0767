/**
 * Lists every page and dialog that the UI checks visit, with the steps to open it. Used with both the mock
 * server and a real node.
 */
import type { Page } from 'playwright-core';

export interface PageScenario {
  readonly name: string;
  /** URL path. Assumes a node `pve1` with guests 100 (running), 101 and 105. */
  readonly path: string;
  readonly loggedOut?: true;
  /**
   * True if the scenario runs only against the mock server, for example because it needs a guest with a full
   * operating system.
   */
  readonly mockOnly?: true;
  /** True if `act` opens part of the app frame, which stays open after navigating to another page. */
  readonly persistsAcrossPages?: true;
  readonly act?: (page: Page) => Promise<void>;
  /** Additional steps needed to reach the same view on a phone. */
  readonly actOnPhone?: (page: Page) => Promise<void>;
}

const settle = (page: Page) => page.waitForTimeout(500);

/** Runs in the browser. The cast is needed because this project has no DOM types. */
const hasVmid = (): boolean => {
  const page = globalThis as unknown as { document: { querySelector(of: string): { value: string } | null } };
  return Boolean(page.document.querySelector('#vmid')?.value);
};

/** Fills in the container wizard's template step, which has required fields. */
async function fillTemplate(page: Page): Promise<void> {
  await page.selectOption('#ostemplate', { index: 1 });
  await page.fill('#password', 'long enough');
  await page.fill('#password-again', 'long enough');
}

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

export const pages: readonly PageScenario[] = [
  { name: 'login', path: '/login', loggedOut: true },
  { name: 'datacenter-summary', path: '/datacenter/summary' },
  { name: 'datacenter-health', path: '/datacenter/health' },
  { name: 'datacenter-health-checks', path: '/datacenter/health?part=checks' },
  { name: 'datacenter-health-history', path: '/datacenter/health?part=history' },
  {
    name: 'datacenter-health-details',
    path: '/datacenter/health',
    mockOnly: true,
    act: async (page) => {
      await page.locator('.ry-finding-link').first().click();
      await settle(page);
    },
  },
  { name: 'datacenter-search', path: '/datacenter/search' },
  { name: 'datacenter-cluster', path: '/datacenter/cluster' },
  { name: 'datacenter-ha', path: '/datacenter/ha' },
  { name: 'datacenter-storage', path: '/datacenter/storage' },
  {
    name: 'datacenter-storage-add',
    path: '/datacenter/storage',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await page.locator('#storage-type').selectOption('btrfs');
      await settle(page);
    },
  },
  {
    name: 'datacenter-storage-nfs',
    path: '/datacenter/storage',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await page.locator('#storage-type').selectOption('nfs');
      await settle(page);
    },
  },
  {
    name: 'datacenter-storage-edit',
    path: '/datacenter/storage',
    act: async (page) => {
      await page.locator('.ry-row-menu').first().click();
      await page.getByRole('menuitem').first().click();
      await page.locator('#storage-enabled').waitFor();
      await settle(page);
    },
  },
  { name: 'datacenter-users', path: '/datacenter/users' },
  {
    name: 'datacenter-users-add',
    path: '/datacenter/users',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await settle(page);
    },
  },
  ...['edit', 'password', 'factors'].map((what, place) => ({
    name: `datacenter-users-${what}`,
    path: '/datacenter/users',
    act: async (page: Page) => {
      await page.locator('.ry-row-menu').first().click();
      await page.getByRole('menuitem').nth(place).click();
      await settle(page);
    },
  })),
  { name: 'datacenter-tokens', path: '/datacenter/users?part=tokens' },
  { name: 'datacenter-realms', path: '/datacenter/realms' },
  ...['ldap', 'ad', 'openid'].map((type) => ({
    name: `datacenter-realms-add-${type}`,
    path: '/datacenter/realms',
    act: async (page: Page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await page.locator('#realm-type').selectOption(type);
      await settle(page);
    },
  })),
  { name: 'datacenter-permissions', path: '/datacenter/permissions' },
  {
    name: 'datacenter-permissions-add',
    path: '/datacenter/permissions',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await settle(page);
    },
  },
  { name: 'datacenter-roles', path: '/datacenter/permissions?part=roles' },
  {
    name: 'datacenter-roles-add',
    path: '/datacenter/permissions?part=roles',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await settle(page);
    },
  },
  {
    name: 'datacenter-role',
    path: '/datacenter/permissions?part=roles',
    act: async (page) => {
      await page.locator('.ry-table tbody button.ry-id').last().click();
      await settle(page);
    },
  },
  {
    name: 'datacenter-token-add',
    path: '/datacenter/users?part=tokens',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await settle(page);
    },
  },
  { name: 'datacenter-notifications', path: '/datacenter/notifications' },
  {
    name: 'datacenter-notifications-add',
    path: '/datacenter/notifications',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await settle(page);
    },
  },
  {
    name: 'datacenter-notifications-matcher',
    path: '/datacenter/notifications?part=matchers',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await page.locator('.ry-rule button').last().click();
      await settle(page);
    },
  },
  { name: 'datacenter-notifications-history', path: '/datacenter/notifications?part=history' },
  { name: 'datacenter-metrics', path: '/datacenter/metrics' },
  { name: 'datacenter-metrics-prometheus', path: '/datacenter/metrics?part=prometheus' },
  {
    name: 'datacenter-metrics-add',
    path: '/datacenter/metrics',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await settle(page);
    },
  },
  { name: 'guest-backups', path: '/qemu/100/backups' },
  { name: 'datacenter-backups', path: '/datacenter/backups' },
  {
    name: 'datacenter-backups-add',
    path: '/datacenter/backups',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await settle(page);
    },
  },
  {
    name: 'datacenter-backups-edit',
    // The real node has no jobs.
    mockOnly: true,
    path: '/datacenter/backups',
    act: async (page) => {
      await page.locator('.ry-table .ry-row-menu').first().click();
      await page.getByRole('menuitem').nth(1).click();
      await settle(page);
    },
  },
  { name: 'datacenter-backups-guests', path: '/datacenter/backups?part=guests' },
  { name: 'datacenter-backups-retention', path: '/datacenter/backups?part=retention' },
  ...['over', 'disk', 'config'].map((mode) => ({
    name: `guest-backups-restore-${mode}`,
    // The real node has no backups.
    mockOnly: true,
    // Only a stopped guest can be overwritten.
    path: mode === 'disk' ? '/qemu/100/backups' : '/qemu/105/backups',
    act: async (page: Page) => {
      await page.locator('.ry-menu-cell .ry-row-menu').first().click();
      await page.getByRole('menuitem').first().click();
      await page.locator(`#restore-${mode}`).click({ force: true });
      await settle(page);
    },
  })),
  {
    name: 'datacenter-backups-key',
    // This scenario leaves behind a storage that points to a nonexistent server.
    mockOnly: true,
    path: '/datacenter/storage',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await page.locator('#storage-type').selectOption('pbs');
      await page.locator('#storage-name').fill('server');
      for (const field of ['server', 'datastore', 'username'])
        await page.locator(`#storage-${field}`).fill('a.b');
      await page.locator('#storage-encryption').selectOption('new');
      await page.locator('.pf-v6-c-modal-box__footer button').first().click();
      await page.locator('.ry-print').waitFor();
      await settle(page);
    },
  },
  {
    name: 'datacenter-backups-storage',
    path: '/datacenter/storage',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await page.locator('#storage-type').selectOption('pbs');
      await settle(page);
    },
  },
  { name: 'datacenter-mappings', path: '/datacenter/mappings' },
  ...['pci', 'usb', 'dir'].map((kind) => ({
    name: `datacenter-mappings-add-${kind}`,
    path: '/datacenter/mappings',
    act: async (page: Page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await page.locator('#mapping-kind').selectOption(kind);
      await settle(page);
    },
  })),
  { name: 'datacenter-tasks', path: '/datacenter/tasks' },
  { name: 'datacenter-audit', path: '/datacenter/audit' },
  { name: 'account', path: '/account' },
  { name: 'account-sessions', path: '/account/sessions' },
  {
    name: 'account-totp-add',
    path: '/account/factors',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await settle(page);
    },
  },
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
  { name: 'node-system', path: '/node/pve1/system' },
  {
    name: 'node-system-reboot',
    path: '/node/pve1/system',
    act: async (page) => {
      await page.locator('.ry-page-actions button[aria-expanded]').click();
      await page.getByRole('menuitem').nth(1).click();
      await settle(page);
    },
  },
  { name: 'node-shell', path: '/node/pve1/shell' },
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
  { name: 'datacenter-timeline', path: '/datacenter/timeline' },
  { name: 'node-logs', path: '/node/pve1/logs' },
  { name: 'node-logs-access', path: '/node/pve1/logs?part=access' },
  { name: 'node-logs-report', path: '/node/pve1/logs?part=report' },
  { name: 'guest-gone', path: '/qemu/99999/summary' },
  ...['general', 'os', 'system', 'disks', 'cpu', 'memory', 'network', 'confirm'].map((step, index) => ({
    name: `wizard-${index}-${step}`,
    path: '/create/qemu?node=pve1',
    act: async (page: Page) => {
      // Wait for the next free VMID from the server. The first step cannot be completed without it.
      await page.waitForFunction(hasVmid);
      for (let i = 0; i < index; i++) {
        if (i === 1) await page.selectOption('#iso', { index: 1 });
        await page.locator('.ry-wizard-buttons button').nth(1).click();
        await page.waitForTimeout(200);
      }
      await settle(page);
    },
  })),
  ...(['template', 'network', 'dns', 'confirm'] as const).map((step) => ({
    name: `container-wizard-${step}`,
    path: '/create/lxc?node=pve1',
    act: async (page: Page) => {
      const index = { template: 1, network: 5, dns: 6, confirm: 7 }[step];
      for (let i = 0; i < index; i++) {
        if (i === 1) await fillTemplate(page);
        await page.locator('.ry-wizard-buttons button').nth(1).click();
        await page.waitForTimeout(200);
      }
      await settle(page);
    },
  })),
  {
    name: 'container-wizard-privileged',
    path: '/create/lxc?node=pve1',
    act: async (page) => {
      await page.locator('#unprivileged').uncheck();
      await page.locator('#nesting').scrollIntoViewIfNeeded();
      await settle(page);
    },
  },
  {
    name: 'container-wizard-everything',
    path: '/create/lxc?node=pve1',
    act: async (page) => {
      const next = () => page.locator('.ry-wizard-buttons button').nth(1).click();
      await next();
      await fillTemplate(page);
      await next();
      await page.locator('.ry-wizard-form > div > button').last().click();
      await page.locator('.pf-v6-c-expandable-section__toggle button').last().click();
      await page.locator('#mp0-path').scrollIntoViewIfNeeded();
      await settle(page);
    },
  },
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
