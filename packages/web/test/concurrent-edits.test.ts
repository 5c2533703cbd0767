/** Browser tests, on the mock server, for dialogs that must not overwrite a change that they have not shown. */
import type { Locator, Page } from 'playwright-core';
import { expect, test } from 'vitest';
import type { MockServer } from '../dev/mock-server.ts';
import { isDryRun } from './browser.ts';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

const button = (scope: Page | Locator, name: string) => scope.getByRole('button', { name, exact: true });

/** Serves `data()` for reads of the paths that end with `path`, and accepts all changes. */
const serve = (page: Page, path: string, data: () => unknown) =>
  page.route(
    (url) => decodeURIComponent(url.pathname).endsWith(path),
    (route) => route.fulfill({ json: { data: route.request().method() === 'GET' ? data() : null } }),
  );

/** Clicks a button and returns the parameters of the change that it sends. */
async function submit(page: Page, target: Locator): Promise<Record<string, string>> {
  const [request] = await Promise.all([
    page.waitForRequest((sent) => ['PUT', 'DELETE'].includes(sent.method()) && !isDryRun(sent)),
    target.click(),
  ]);
  const { searchParams } = new URL(request.url());
  return Object.fromEntries([...searchParams, ...new URLSearchParams(request.postData() ?? '')]);
}

const submitDialog = (page: Page, name: string) => submit(page, button(page.getByRole('dialog'), name));

/** Makes the page refetch its queries, as it does after a reconnect. */
const refetchAll = (server: MockServer) => server.data.emit('hello', {});

test('firewall dialogs send the digest of the list that they were opened from', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks');
    let options: object = { enable: 1, digest: 'first' };
    await serve(page, '/firewall/options', () => options);
    await serve(page, '/firewall/aliases', () => [{ name: 'nas', cidr: '192.0.2.1', digest: 'aliases' }]);
    await serve(page, '/firewall/ipset', () => [{ name: 'admins', digest: 'sets' }]);
    await serve(page, '/firewall/ipset/admins', () => [{ cidr: '192.0.2.2', digest: 'members' }]);
    await page.goto(`${server.url}/datacenter/firewall`);
    for (const [name, digest] of [
      ['nas', 'aliases'],
      ['192.0.2.2', 'members'],
    ]) {
      await button(page, `Remove: ${name}`).click();
      expect.soft(await submitDialog(page, 'Remove')).toMatchObject({ digest });
      await page.keyboard.press('Escape');
    }
    await page
      .getByRole('button', { name: /^Edit: / })
      .first()
      .click();
    options = { enable: 1, policy_in: 'REJECT', digest: 'second' };
    refetchAll(server);
    await page.locator('td', { hasText: 'REJECT' }).waitFor();
    expect(await submitDialog(page, 'Save')).toMatchObject({ digest: 'first' });
  });
});

test('reverting a pending change, Wake-on-LAN and the removal of a storage send a digest', async () => {
  await withServer(20, async (server) => {
    Object.assign(server.data.guests.get(100)?.pending ?? {}, { memory: '1024' });
    const { page } = await open(server, '/qemu/100/hardware');
    const revert = page.getByRole('button', { name: /^Revert/ }).first();
    expect.soft(await submit(page, revert)).toHaveProperty('digest');
    await page.goto(`${server.url}/node/pve1/system`);
    await button(page, 'Edit: Power').click();
    expect.soft(await submitDialog(page, 'Save')).toHaveProperty('digest');
    await serve(page, '/json/storage', () => [
      { storage: 'old', type: 'dir', path: '/old', digest: 'shown' },
    ]);
    await page.goto(`${server.url}/datacenter/storage`);
    await button(page, 'Actions for old').click();
    await page.getByRole('menuitem', { name: 'Remove' }).click();
    expect(await submitDialog(page, 'Remove')).toMatchObject({ digest: 'shown' });
  });
});

test('the replication and HA dialogs refuse to overwrite values that have changed since they opened', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/100/summary');
    const cases = [
      {
        path: '/cluster/replication/100-0',
        shown: { schedule: '*/15' },
        change: { disable: 1 },
        edit: () => page.locator('#replication-rate').fill('5'),
      },
      {
        path: '/cluster/ha/resources/vm:100',
        shown: { state: 'started' },
        change: { state: 'disabled' },
        edit: () => page.locator('#ha-state').selectOption('stopped'),
      },
    ];
    const editButtons = button(page.locator('.ry-protection'), 'Edit');
    await editButtons.nth(1).waitFor();
    for (const [index, { path, shown, change, edit }] of cases.entries()) {
      let stored: object = { ...shown, ...change, digest: 'changed' };
      await serve(page, path, () => stored);
      await editButtons.nth(index).click();
      await edit();
      await button(page.getByRole('dialog'), 'Save').click();
      await page.getByText('was changed by someone else').waitFor({ timeout: 15_000 });
      stored = { ...shown, digest: 'current' };
      expect(await submitDialog(page, 'Save')).toMatchObject({ digest: 'current' });
      await page.getByRole('dialog').waitFor({ state: 'detached' });
    }
  });
});

test('the repair dialog sends the digest of the text that the user has edited', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks');
    await page.route(/cluster\/resources|qemu\/100\/status\/current/, async (route) => {
      const { data } = (await (await route.fetch()).json()) as { data: object };
      const broken = (row: { vmid?: number }) => (row.vmid === 100 ? { ...row, error: 'invalid line' } : row);
      await route.fulfill({ json: { data: Array.isArray(data) ? data.map(broken) : broken(data) } });
    });
    let stored = { text: 'old', digest: 'first', problems: [] as object[] };
    await serve(page, '/qemu/100/document', () => stored);
    await page.goto(`${server.url}/qemu/100/summary`);
    await button(page, 'Repair configuration').click();
    await page.locator('#document').fill('mine');
    stored = { text: 'theirs', digest: 'second', problems: [{ line: 1, problem: 'their mistake' }] };
    refetchAll(server);
    await page.getByText('their mistake').waitFor();
    expect(await submitDialog(page, 'Save')).toEqual({ text: 'mine', digest: 'first' });
    await page.unrouteAll({ behavior: 'ignoreErrors' });
  });
});

test('the backup job dialog does not drop a guest that was added since it opened', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks');
    let vmid = '100';
    await serve(page, '/cluster/backup', () => [{ id: 'some', schedule: '22:00', storage: 'local', vmid }]);
    await page.goto(`${server.url}/datacenter/backups`);
    await button(page, 'Actions for some').click();
    await page.getByRole('menuitem', { name: 'Edit' }).click();
    await page.getByLabel('Guests to include').fill('103');
    await page.getByRole('checkbox', { name: /^VM 103/ }).check();
    vmid = '100,101';
    await button(page.getByRole('dialog'), 'Save').click();
    await page.getByText('was changed by someone else').waitFor({ timeout: 15_000 });
  });
});

test('adding a guest to a backup job keeps a guest that was added since the dialog opened', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/104/summary');
    const job = { id: 'some', schedule: '22:00', 'next-run': 2 ** 31, vmid: '100' };
    await serve(page, '/cluster/backup', () => [job]);
    await button(page, 'Add to backup job').click();
    await page.locator('#job').waitFor();
    // Events of the mock server would refresh the list of jobs.
    await page.evaluate("Object.defineProperty(document, 'hidden', { value: true }) && undefined");
    job.vmid = '100,101';
    expect(await submitDialog(page, 'Add')).toEqual({ vmid: '100,101,104' });
  });
});

test('creating the node recovery key does not replace a key that was created since the page loaded', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/protection');
    const dialog = page.getByRole('dialog');
    await button(page, 'Show node recovery key').click();
    await dialog.waitFor();
    await serve(page, '/cluster/recovery-key', () => ({ created: 1 }));
    await button(dialog, 'Show node recovery key').click();
    await dialog.getByText('was changed by someone else').waitFor();
    await button(dialog, 'Replace node recovery key').waitFor();
  });
});
