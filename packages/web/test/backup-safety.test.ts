/** Browser tests, on the mock server, for pages and dialogs that must not mislead the user about backups. */
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { isDryRun } from './browser.ts';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

const inDialog = (page: Page, name: string) =>
  page.getByRole('dialog').getByRole('button', { name, exact: true });

/** Lists a single job with the given options, and opens the dialog that edits it. */
async function editJob(page: Page, options: object): Promise<void> {
  const job = {
    id: 'only',
    type: 'vzdump',
    enabled: 1,
    schedule: '22:00',
    storage: 'backup-nfs',
    ...options,
  };
  await page.route(/\/json\/cluster\/backup(?:\?|$)/, (route) => route.fulfill({ json: { data: [job] } }));
  await page.goto(new URL('/datacenter/backups', page.url()).href);
  await page.getByRole('button', { name: 'Actions for only' }).click();
  await page.getByRole('menuitem', { name: 'Edit' }).click();
}

async function saveJob(page: Page): Promise<Record<string, string>> {
  const [request] = await Promise.all([
    page.waitForRequest((sent) => sent.method() === 'PUT'),
    inDialog(page, 'Save').click(),
  ]);
  return Object.fromEntries(new URLSearchParams(request.postData() ?? ''));
}

/** Delays the responses for `url` until the returned function is called. */
async function holdResponses(page: Page, url: RegExp, method = 'GET'): Promise<() => void> {
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  await page.route(url, (route) =>
    route.request().method() === method ? released.then(() => route.continue()) : route.continue(),
  );
  return release;
}

test('a job without a selection is not listed as covering all guests, and can be set to do so', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks');
    await editJob(page, {});
    expect(await page.locator('tbody').first().textContent()).toContain('No guests selected');
    await page.locator('#guests').selectOption('all');
    expect(await saveJob(page)).toMatchObject({ all: '1' });
  });
});

test('editing a job sends what has changed and deletes what was cleared', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks');
    await editJob(page, { all: 1, exclude: '100', comment: 'old', 'prune-backups': { 'keep-last': 3 } });
    await page.locator('#comment').fill('');
    await page.locator('#guests').selectOption('all');
    await page.locator('#enabled').uncheck();
    expect(await saveJob(page)).toEqual({
      schedule: '22:00',
      all: '1',
      enabled: '0',
      delete: 'comment,exclude',
    });
  });
});

test('a job whose retention is set to 0 keeps all backups instead of following the storage', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks');
    await editJob(page, { all: 1, 'prune-backups': { 'keep-last': 30 } });
    await page.locator('#keep-last').fill('0');
    const text = await page.getByRole('dialog').textContent();
    expect(await saveJob(page)).toMatchObject({ 'prune-backups': 'keep-all=1' });
    expect(text).toContain('This job keeps all backups');
  });
});

test('the retention preview counts only the backups of the guests of the job', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks');
    // Guest 9999 no longer exists, and the container backup is of an earlier guest with the VMID 100.
    const data = ['qemu/100', 'qemu/101', 'qemu/9999', 'lxc/100'].flatMap((guest) =>
      ['keep', 'remove', 'remove'].map((mark, ctime) => {
        const [type, vmid] = guest.split('/');
        return { volid: `backup-nfs:${guest}/${ctime}`, ctime, mark, type, vmid: Number(vmid) };
      }),
    );
    await page.route(/prunebackups/, (route) => route.fulfill({ json: { data } }));
    await editJob(page, { vmid: '100', 'prune-backups': { 'keep-last': 1 } });
    const preview = () => page.getByText('These settings remove').textContent();
    expect(await preview()).toContain('2 of the 3 ');
    await page.locator('#guests').selectOption('all');
    expect(await preview()).toContain('4 of the 6 ');
  });
});

test('a dialog cannot be closed while it creates a key that is shown only once', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/protection');
    await page.getByRole('button', { name: /recovery key/i }).click();
    const release = await holdResponses(page, /cluster\/recovery-key/, 'POST');
    await Promise.all([
      page.waitForRequest((sent) => sent.method() === 'POST' && sent.url().includes('recovery-key')),
      page
        .getByRole('dialog')
        .getByRole('button', { name: /recovery key/i })
        .click(),
    ]);
    await page.keyboard.press('Escape');
    expect(await page.getByRole('dialog').count()).toBe(1);
    expect(await inDialog(page, 'Cancel').isDisabled()).toBe(true);
    release();
    await page.getByRole('dialog').getByText('ryokan-key-7K3M').waitFor();
  });
});

test('a storage marks a damaged backup that has passed its boot test, and its restore dialog warns', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks');
    const volume = {
      volid: 'backup-nfs:backup/vm/100/2026-12-03T01:00:00Z',
      content: 'backup',
      format: 'pbs-vm',
      vmid: 100,
      size: 1,
      'boot-test': { time: 1 },
      verification: { state: 'failed', upid: '' },
    };
    await page.route(/backup-nfs\/content/, (route) => route.fulfill({ json: { data: [volume] } }));
    await page.goto(`${server.url}/storage/pve1/backup-nfs/backup`);
    const row = page.getByRole('row').filter({ hasText: 'Test passed' });
    expect(await row.textContent()).toContain('Damaged');
    await row.getByRole('button', { name: /^Actions for/ }).click();
    await page.getByRole('menuitem', { name: 'Restore', exact: true }).click();
    await page.getByRole('dialog').getByText('This backup is damaged').waitFor();
  });
});

test('a shared storage lists its backups again when a task ends on another node', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/storage/pve1/backup-nfs/backup');
    await page.getByText('Test passed').first().waitFor();
    await page.waitForLoadState('load');
    await page.route(/backup-nfs\/content/, (route) => route.fulfill({ json: { data: [] } }));
    server.data.startTask('pve2', 'imgdel', '100', 500);
    await expect.poll(() => page.getByText('Test passed').count(), { timeout: 20_000 }).toBe(0);
  });
});

test('a node cannot be rebooted before the quorum check has a result', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/node/pve1/summary');
    const release = await holdResponses(page, /quorum-impact/);
    await page.getByRole('button', { name: 'Power' }).click();
    await page.getByRole('menuitem', { name: 'Reboot' }).click();
    expect(await inDialog(page, 'Reboot').getAttribute('aria-disabled')).toBe('true');
    release();
    await page.getByRole('dialog').getByText('Checking…').waitFor({ state: 'detached' });
  });
});

test('a manual backup does not apply the retention of the storage by default', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/100/backups');
    await page.getByRole('button', { name: 'Back up now' }).click();
    const [request] = await Promise.all([
      page.waitForRequest((sent) => sent.method() === 'POST'),
      inDialog(page, 'Back up').click(),
    ]);
    expect(new URLSearchParams(request.postData() ?? '').get('remove')).toBe('0');
  });
});

test('a job without its own rules previews what the retention of the storage removes', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks');
    const data = ['keep', 'remove', 'remove'].map((mark, ctime) => ({
      volid: `backup-nfs:${ctime}`,
      ctime,
      mark,
      type: 'qemu',
      vmid: 100,
    }));
    await page.route(/prunebackups/, (route) => route.fulfill({ json: { data } }));
    await editJob(page, { vmid: '100' });
    await expect
      .poll(() => page.getByRole('dialog').textContent(), { timeout: 30_000 })
      .toContain('remove 2 of the 3 ');
  });
});

test('the backups of a guest name an unavailable storage instead of reporting that there are none', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks');
    const data = [{ storage: 'nas', type: 'nfs', content: 'backup', enabled: 1, active: 0 }];
    await page.route(/nodes\/\w+\/storage\?/, (route) => route.fulfill({ json: { data } }));
    await page.route(/\/content\?/, (route) => route.fulfill({ json: { data: [] } }));
    await page.goto(`${server.url}/qemu/100/backups`);
    await page.getByText('These storages are unavailable: nas').waitFor();
    expect(await page.locator('main').textContent()).not.toMatch(/No backups|No storage accepts/);
  });
});

test('the restore dialog does not offer to replace a protected guest', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/storage/pve1/backup-nfs/backup');
    await page.route(/qemu\/100\/config/, (route) => route.fulfill({ json: { data: { protection: 1 } } }));
    const row = page.getByRole('row').filter({ hasText: 'VM 100' }).first();
    await row.getByRole('button', { name: /^Actions for/ }).click();
    await page.getByRole('menuitem', { name: 'Restore', exact: true }).click();
    await expect.poll(() => page.getByText('The guest is protected').count(), { timeout: 30_000 }).toBe(3);
    expect(await page.locator('#restore-over').isDisabled()).toBe(true);
  });
});

test('the restore dialog asks for a snapshot and a confirmation before a differential restore', async () => {
  await withServer(20, async (server) => {
    Object.assign(server.data.guests.get(100) ?? {}, { status: 'stopped' });
    const { page } = await open(server, '/storage/pve1/backup-nfs/backup');
    await page.route(/\/feature/, (route) => route.fulfill({ json: { data: { hasFeature: 1, nodes: [] } } }));
    const vmid = '100';
    await page
      .getByRole('row')
      .filter({ hasText: 'VM 100' })
      .first()
      .getByRole('button', { name: /^Actions for/ })
      .click();
    await page.getByRole('menuitem', { name: 'Restore', exact: true }).click();
    await page.locator('#restore-changes').check();
    await page.getByRole('dialog').getByRole('textbox').fill(vmid);
    const [request] = await Promise.all([
      page.waitForRequest((sent) => sent.url().includes('restore-differential') && !isDryRun(sent)),
      inDialog(page, 'Restore').click(),
    ]);
    expect(Object.fromEntries(new URLSearchParams(request.postData() ?? ''))).toMatchObject({
      vmid,
      snapshot: '1',
    });
  });
});
