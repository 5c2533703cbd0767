/** The palette's tasks, the Images page, the Protection table and bulk migration, in a mock cluster. */
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

const press = (page: Page, name: string | RegExp) =>
  page.getByRole('button', { name, exact: true, disabled: false }).click();
const select = (page: Page, vmid: number) =>
  page.getByRole('checkbox', { name: `Select VM ${vmid} ` }).check();

function recordRequests(page: Page): string[] {
  const requests: string[] = [];
  page.on('request', (sent) => {
    const path = sent.url().split('/api2/json')[1];
    if (path) requests.push(`${sent.method()} ${path} ${decodeURIComponent(sent.postData() ?? '')}`);
  });
  return requests;
}

test('the palette leads from a task in either language to its form, and changes nothing', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/search');
    const requests = recordRequests(page);
    for (const [query, name] of Object.entries({
      restore: /Restore from backup/,
      'private network': /private network/,
      'reboot node': /Reboot .*pve1/,
      復元: /Restore from backup/,
      プライベートネットワーク: /private network/,
      'ノード 再起動 pve2': /Reboot .*pve2/,
      overview: /^Overview$/,
      'upload iso': /Upload file/,
      '100 クローン': /Clone VM 100/,
      'new user': /Add user/,
      'ストレージ 追加': /Add storage/,
    })) {
      await page.keyboard.press('Control+k');
      await page.fill('#palette-input', query);
      await page.locator('#palette-list[aria-busy=false]').waitFor();
      await page.keyboard.press('Enter');
      await page.getByRole('heading', { name }).waitFor();
      await page.keyboard.press('Escape');
    }
    expect(requests.filter((line) => !/^GET|ticket|dry-run/.test(line))).toEqual([]);
  });
}, 120_000);

test('an image opens the launch form with that image selected', async () => {
  await withServer(3, async (server) => {
    const { page } = await open(server, '/datacenter/images');
    await page
      .getByRole('row', { name: /^debian-13 Container/ })
      .getByRole('link')
      .click();
    expect(await page.inputValue('#image')).toBe('lxc/debian-13');
  });
});

test('a user who may only remove an existing guest sees no Create button', async () => {
  await withServer(3, async (server) => {
    const { page } = await open(server, '/datacenter/search');
    const privileges = { 'VM.Allocate': 1, 'VM.Audit': 1 };
    await page.route(/access\/permissions/, (route) =>
      route.fulfill({ json: { data: { '/vms/100': privileges } } }),
    );
    const session = { username: 'ann@pve', csrf: 'x', cap: { vms: privileges }, renewed: Date.now() };
    await page.addInitScript((text) => localStorage.setItem('ryokan.session', text), JSON.stringify(session));
    await page.goto(`${server.url}/create`);
    await page.getByText('You may not create guests').waitFor();
    expect(await page.getByRole('button', { name: 'Create VM or container' }).count()).toBe(0);
  });
});

test('an auditor is offered no change of users, permissions, realms or mappings', async () => {
  await withServer(3, async (server) => {
    const { page } = await open(server, '/create');
    const privileges = { 'Sys.Audit': 1, 'VM.Audit': 1, 'Mapping.Audit': 1 };
    await page.route(/access\/permissions/, (route) =>
      route.fulfill({ json: { data: { '/': privileges } } }),
    );
    const session = { username: 'ann@pve', csrf: 'x', cap: { dc: privileges }, renewed: Date.now() };
    await page.addInitScript((text) => localStorage.setItem('ryokan.session', text), JSON.stringify(session));
    const views = 'users users?part=groups permissions permissions?part=roles realms mappings';
    for (const view of views.split(' ')) {
      await page.goto(`${server.url}/datacenter/${view}`);
      await page.locator('main :is(table, .pf-v6-c-empty-state)').first().waitFor();
      const offers = page.locator('main :is(.ry-toolbar-actions button, .ry-row-menu)');
      await expect.poll(() => offers.count(), { timeout: 20_000, message: view }).toBe(0);
    }
  });
}, 120_000);

test('a reboot of a selection skips a stopped guest, also in the command', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/search');
    const requests = recordRequests(page);
    for (const vmid of [100, 111]) await select(page, vmid);
    await press(page, 'Reboot');
    const dialog = page.getByRole('dialog', { name: 'Reboot 1 guest?' });
    await dialog.getByText(/Skipped: VM 111 .*not running/).waitFor();
    await press(page, 'Command line');
    expect(await dialog.locator('pre').textContent()).toBe('pvesh create /nodes/pve1/qemu/100/status/reboot');
    await dialog.getByRole('button', { name: 'Reboot' }).click();
    await page.locator('.ry-toast').getByText('Reboot finished for 1 guest').waitFor();
    expect(requests.filter((line) => line.includes('/status/reboot'))).toHaveLength(1);
  });
});

test('a snapshot and a tag change of a selection skip a locked guest', async () => {
  await withServer(3, async (server) => {
    const { page } = await open(server, '/create');
    await page.route(/cluster\/resources/, async (route) => {
      const { data } = (await (await route.fetch()).json()) as { data: { vmid?: number }[] };
      const rows = data.map((row) => (row.vmid === 102 ? { ...row, lock: 'migrate' } : row));
      await route.fulfill({ json: { data: rows } });
    });
    await page.goto(`${server.url}/datacenter/search`);
    for (const vmid of [100, 102]) await select(page, vmid);
    for (const action of ['Snapshot', 'Tags']) {
      await page.getByRole('toolbar').getByRole('button', { name: action }).click();
      const dialog = page.getByRole('dialog', { name: /1 guest/ });
      await dialog.getByText(/Skipped: VM 102 .*locked/i).waitFor();
      expect(await dialog.locator('.ry-id-list li').allTextContents()).toEqual(['VM 100 (web-1)']);
      await page.keyboard.press('Escape');
    }
  });
});

test('1,000 guests get their backup and snapshot jobs without a request per guest', async () => {
  await withServer(1000, async (server) => {
    const { page } = await open(server, '/create');
    const requests = recordRequests(page);
    await page.goto(`${server.url}/datacenter/protection`);
    await press(page, 'Protect all');
    await page.check('#protect-snapshot');
    await press(page, 'Protect');
    await page
      .getByRole('dialog')
      .getByText(/finished for \d{3} guests/)
      .waitFor();
    const changes = requests.filter((line) => /^P\w+ \/cluster/.test(line));
    expect(changes).toHaveLength(2);
    // A list of today's VMIDs would leave out later guests.
    expect(changes.join()).not.toContain('vmid');
    expect(requests.length).toBeLessThan(50);
  });
});

test('the rows of the Protection table stay in place when an administrator selects one', async () => {
  await withServer(3, async (server) => {
    const { page } = await open(server, '/create', { width: 1366, height: 768 });
    const cap = { dc: { 'Sys.Audit': 1 } };
    const table = { '/': { 'Sys.Audit': 1, 'Sys.Modify': 1, 'VM.Backup': 1 } };
    await page.route(/access\/permissions/, (route) => route.fulfill({ json: { data: table } }));
    const session = { username: 'admin@pve', csrf: 'x', cap, renewed: Date.now() };
    await page.addInitScript((text) => localStorage.setItem('ryokan.session', text), JSON.stringify(session));
    await page.goto(`${server.url}/datacenter/protection`);
    await page.getByText('sudo ryokan login-link').waitFor();
    const top = async () => (await page.getByRole('row', { name: /VM 100/ }).boundingBox())?.y ?? Number.NaN;
    const before = await top();
    await select(page, 100);
    await page.getByText('1 selected').waitFor();
    expect(Math.abs((await top()) - before)).toBeLessThan(5);
  });
});

test('a guest with local disks gets HA only after a replica', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/protection');
    const requests = recordRequests(page);
    await select(page, 113);
    await press(page, 'Protect');
    await page.getByText('Local disks need a replica').waitFor();
    await page.uncheck('#protect-backup');
    await page.check('#protect-replica');
    await page.check('#protect-ha');
    await press(page, 'Protect');
    await page.getByRole('dialog').getByText('finished for 1 guest').waitFor();
    expect(requests.filter((line) => line.startsWith('POST')).join()).toMatch(
      /replication .*113-0.*ha\/resources .*vm:113/,
    );
  });
});

test('a state that cannot be read is shown as unknown, and is not treated as a gap', async () => {
  await withServer(3, async (server) => {
    const { page } = await open(server, '/create');
    await page.route(/json\/cluster\/(backup-info|guest-protection|replication|ha)/, (route) =>
      route.fulfill({ status: 500, json: { message: 'unreadable' } }),
    );
    await page.goto(`${server.url}/datacenter/protection`);
    expect(await page.getByRole('row', { name: /VM 100/ }).textContent()).toMatch(/(Unknown){5}$/);
    await press(page, 'Protect all');
    await page.locator('#protect-ha').waitFor();
    expect(await page.getByRole('dialog').getByRole('checkbox', { disabled: true }).count()).toBe(5);
  });
});

test('a selection migrates in one task, and its own node is not offered', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/search');
    await select(page, 100);
    await press(page, 'More actions');
    await page.getByRole('menuitem', { name: 'Migrate' }).click();
    expect(await page.textContent('#target')).not.toContain('pve1');
    const [sent] = await Promise.all([
      page.waitForRequest(/bulk-action\/guest\/migrate/),
      press(page, 'Migrate 1 guest'),
    ]);
    expect(sent.postData()).toMatch(/vms\W+100/);
  });
});

test('a guest that takes over the VMID of a selected guest is not selected', async () => {
  await withServer(3, async (server) => {
    const { page } = await open(server, '/datacenter/search');
    await select(page, 100);
    await expect.poll(() => server.data.listeners()).toBeGreaterThan(0);
    const guest = { id: 'qemu/100', type: 'qemu', vmid: 100, node: 'pve1', status: 'stopped' };
    server.data.emit('resource', { ...guest, name: 'other', uid: 'other' });
    expect(await page.getByRole('checkbox', { name: 'Select VM 100 (other)' }).isChecked()).toBe(false);
  });
});
