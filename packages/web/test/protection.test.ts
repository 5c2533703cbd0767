/** Browser tests for the Protection card, the HA page, backup jobs and restore points, on the mock server. */
import type { Locator, Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

/** Clicks a button and returns the path and the parameters of the change that it sends. */
async function submit(page: Page, button: Locator): Promise<Record<string, string>> {
  const [request] = await Promise.all([
    page.waitForRequest((sent) => sent.method() !== 'GET' && /\/json\/(?:cluster|nodes)\//.test(sent.url())),
    button.click(),
  ]);
  const path = decodeURIComponent(new URL(request.url()).pathname).replace('/api2/json', '');
  return { path, ...Object.fromEntries(new URLSearchParams(request.postData() ?? '')) };
}

const inDialog = (page: Page, name: string) =>
  page.getByRole('dialog').getByRole('button', { name, exact: true });

test('the HA page gives the reason in each row and retries a failed guest', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/ha');
    const row = (text: string) => page.getByRole('row').filter({ hasText: text });
    await row('No node can take over').getByText('which is not shared').waitFor();
    await row('Cannot fail over').getByRole('button', { name: 'Add replication job' }).waitFor();
    await row('pve3').getByText('Offline').waitFor();
    const retry = row('VM 103').getByRole('button', { name: 'Retry' });
    expect(await submit(page, retry)).toMatchObject({ path: '/cluster/ha/resources/vm:103/retry' });
    await row('VM 103').getByText('Protected').waitFor();
  });
});

test('the Protection card sets up a backup job, a replica and HA for its guest', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/104/summary');
    const sent = [];
    for (const name of ['Add to backup job', 'Add replication job', 'Enable HA']) {
      await page.getByRole('button', { name }).click();
      sent.push(await submit(page, inDialog(page, 'Add')));
      await page.getByRole('dialog').waitFor({ state: 'detached' });
    }
    expect(sent).toMatchObject([
      { path: '/cluster/backup/weekly', vmid: '100,101,104' },
      { path: '/cluster/replication', id: '104-0', target: 'pve2' },
      { path: '/cluster/ha/resources', sid: 'vm:104', state: 'started' },
    ]);
  });
});

test('a backup job shows its last run, and a new one gets the backup storage and the picked guests', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/backups');
    const row = page.getByRole('row').filter({ hasText: 'Every day at 22:00 (Asia/Tokyo)' });
    await row.getByRole('button', { name: /^Failed/ }).click();
    await page.getByRole('dialog').getByText('The node has not reported a result').waitFor();
    await page.keyboard.press('Escape');
    await page.getByRole('button', { name: 'Add backup job' }).click();
    await page.locator('#guests').selectOption('some');
    await page.getByLabel('Guests to include').fill('103');
    await page.getByRole('checkbox', { name: /^VM 103/ }).check();
    expect(await submit(page, inDialog(page, 'Add'))).toMatchObject({ storage: 'backup-nfs', vmid: '103' });
  });
});

test('the dialog of a backup job shows the node that the job is limited to, and lifts the limit', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/summary');
    const job = { id: 'limited', type: 'vzdump', enabled: 1, schedule: '22:00', all: 1, node: 'pve2' };
    await page.route(/\/json\/cluster\/backup(?:\?|$)/, (route) => route.fulfill({ json: { data: [job] } }));
    await page.goto(`${server.url}/datacenter/backups`);
    await page.getByRole('button', { name: 'Actions for limited' }).click();
    await page.getByRole('menuitem', { name: 'Edit' }).click();
    await page.getByText('Only the guests on pve2 are backed up.').waitFor();
    await page.getByRole('dialog').locator('#node').selectOption('');
    const sent = await submit(page, inDialog(page, 'Save'));
    expect([sent.delete, sent.node]).toEqual(['node', undefined]);
  });
});

test('saving a backup job without a change sends neither defaults nor deletions', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/111/summary');
    await page.getByText('Problem on offsite').waitFor();
    await page.getByText('Not in the backup: scsi1').waitFor();
    expect(await page.getByText('Backed up', { exact: true }).count()).toBe(0);
    const job = { id: 'tagged', type: 'vzdump', enabled: 1, schedule: '22:00', tags: 'db', exclude: '101' };
    await page.route(/\/json\/cluster\/backup(?:\?|$)/, (route) => route.fulfill({ json: { data: [job] } }));
    await page.goto(`${server.url}/datacenter/backups`);
    await page.getByRole('button', { name: 'Actions for tagged' }).click();
    await page.getByRole('menuitem', { name: 'Edit' }).click();
    await page.getByRole('dialog').getByText('Guests to exclude').first().waitFor();
    expect(await submit(page, inDialog(page, 'Save'))).toEqual({
      path: '/cluster/backup/tagged',
      schedule: '22:00',
    });
  });
});

test('a restore point on a storage shows its boot test and is restored to the chosen node', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/storage/pve1/backup-nfs/backup');
    const row = page.getByRole('row').filter({ hasText: 'VM 100' }).filter({ hasText: 'Test passed' });
    await row.getByRole('button', { name: 'Test passed' }).click();
    await page.getByRole('img', { name: 'Screen of the guest' }).waitFor();
    await page.keyboard.press('Escape');
    await row.getByRole('button', { name: /^Actions for/ }).click();
    await page.getByRole('menuitem', { name: 'Restore', exact: true }).click();
    await page.getByLabel('Target node').selectOption('pve2');
    expect(await submit(page, inDialog(page, 'Restore'))).toMatchObject({ path: '/nodes/pve2/qemu' });
  });
});

test('the HA and reboot dialogs say so if their checks could not be run', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/104/summary');
    await page.route(/cluster\/ha\/advice|quorum-impact/, (route) =>
      route.fulfill({ status: 500, json: { data: null, message: 'no response' } }),
    );
    const warning = page.getByRole('dialog').getByText('could not be checked: no response');
    await page.getByRole('button', { name: 'Enable HA' }).click();
    await warning.waitFor();
    await page.goto(`${server.url}/node/pve1/summary`);
    await page.getByRole('button', { name: 'Power', exact: true }).click();
    await page.getByRole('menuitem').first().click();
    await warning.waitFor();
  });
});
