/** Browser tests, on the mock server, for the nodes, storages and pools that dialogs offer as targets. */
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import type { Resource } from '../src/api/rows.ts';
import { isDryRun } from './browser.ts';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();
const patience = { timeout: 30_000 };

const withPage = (use: (page: Page) => Promise<void>) =>
  withServer(20, async (server) => use((await open(server, '/datacenter/tasks')).page));

const respond = (page: Page, url: RegExp, data: unknown) =>
  page.route(url, (route) => route.fulfill({ json: { data } }));

/** Opens a page with changed rows in the resource list. The event stream would revert them, so it is blocked. */
async function visit(page: Page, path: string, change: (row: Resource) => object | false = () => false) {
  const response = await page.request.get(new URL('/api2/json/cluster/resources', page.url()).href);
  const { data } = (await response.json()) as { data: Resource[] };
  await respond(
    page,
    /cluster\/resources/,
    data.map((row) => ({ ...row, ...change(row) })),
  );
  await page.route(/\/events/, (route) => route.abort());
  await page.goto(new URL(path, page.url()).href);
}

async function choose(page: Page, menu: string | RegExp, entry: string): Promise<void> {
  await page.getByRole('main').getByRole('button', { name: menu }).first().click();
  await page.getByRole('menuitem', { name: entry, exact: true }).click();
}

async function submit(page: Page, name: string): Promise<Record<string, string>> {
  const [request] = await Promise.all([
    page.waitForRequest((sent) => sent.method() === 'POST' && !isDryRun(sent)),
    page.getByRole('dialog').getByRole('button', { name, exact: true }).click(),
  ]);
  return Object.fromEntries(new URLSearchParams(request.postData() ?? ''));
}

const dialogText = (page: Page) => expect.poll(() => page.getByRole('dialog').textContent(), patience);

const migratable = {
  running: 1,
  allowed_nodes: ['pve2', 'pve3'],
  not_allowed_nodes: {},
  local_disks: [{ volid: 'local:100/vm-100-disk-0.qcow2', size: 1 }],
  local_resources: [],
};

test.each([
  ['Restore', /^Actions for/],
  ['Clone', /^More actions/],
])('%s creates the guest in a pool only if the user may not create it elsewhere', (action, menu) =>
  withPage(async (page) => {
    await visit(page, '/qemu/100/backups', ({ vmid }) => vmid === 100 && { pool: 'team' });
    await choose(page, menu, action);
    expect(await submit(page, action)).not.toHaveProperty('pool');
    await page.addInitScript(() => {
      const cap = { storage: { 'Datastore.AllocateSpace': 1 } };
      const session = { username: 'bob@pve', csrf: 'x', cap, renewed: Date.now() };
      localStorage.setItem('ryokan.session', JSON.stringify(session));
    });
    const privileges = { 'VM.Allocate': 1, 'VM.Audit': 1, 'VM.Backup': 1, 'VM.Clone': 1 };
    await respond(page, /access\/permissions/, {
      '/pool/team': privileges,
      '/vms/100': privileges,
      '/storage': { 'Datastore.AllocateSpace': 1 },
    });
    await page.reload();
    await choose(page, menu, action);
    expect(await submit(page, action)).toMatchObject({ pool: 'team' });
  }),
);

test('a migration offers no other storage for an HA guest, because HA would ignore it', () =>
  withPage(async (page) => {
    await respond(page, /qemu\/100\/migrate/, migratable);
    await visit(page, '/qemu/100/summary', ({ vmid }) => vmid === 100 && { hastate: 'started' });
    await choose(page, 'More actions', 'Migrate');
    await dialogText(page).toContain('HA keeps each disk on its storage');
    expect(await page.locator('#target-storage option').count()).toBe(1);
  }));

test('a migration avoids a node in maintenance mode, and warns if the user selects it', () =>
  withPage(async (page) => {
    await respond(page, /qemu\/100\/migrate/, migratable);
    await respond(page, /ha\/status\/current/, [
      { id: 'lrm:pve2', type: 'lrm', node: 'pve2', state: 'maintenance' },
    ]);
    await visit(page, '/qemu/100/summary', ({ type }) => type === 'node' && { status: 'online' });
    await choose(page, 'More actions', 'Migrate');
    await expect.poll(() => page.locator('#target').inputValue(), patience).toBe('pve3');
    await page.locator('#target').selectOption('pve2');
    await dialogText(page).toContain('pve2 is in maintenance mode');
  }));

test('the wizard does not offer a node that is offline', () =>
  withPage(async (page) => {
    await visit(page, '/create/qemu', ({ id }) => id === 'node/pve2' && { status: 'offline' });
    expect(await page.locator('#node option[value="pve2"]').getAttribute('disabled')).not.toBeNull();
  }));

test('a backup job warns of a storage that no node can use', () =>
  withPage(async (page) => {
    await visit(
      page,
      '/datacenter/backups',
      ({ storage }) => storage === 'backup-nfs' && { status: 'disabled' },
    );
    await page.getByRole('button', { name: 'Add backup job' }).click();
    await page.locator('#storage').selectOption('backup-nfs');
    await dialogText(page).toContain('This storage is disabled or unreachable');
  }));
