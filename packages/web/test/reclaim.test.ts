/** Browser tests, on the mock server, for reclaimable space and the retention of a new backup job. */
import { expect, test } from 'vitest';
import { isDryRun } from './browser.ts';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

test('an adoption shows what the next prune removes, and is bound to that preview', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/reclaim');
    await page.getByText("Node 'pve3' does not respond.").waitFor();
    await page.getByRole('row').filter({ hasText: 'Last backup' }).getByRole('button').last().click();
    await page.getByRole('menuitem', { name: 'Adopt backups' }).click();
    await page.getByText('The next prune removes 1 of 1.').waitFor();
    const [request] = await Promise.all([
      page.waitForRequest((sent) => sent.method() === 'POST' && sent.url().includes('backup-adoption')),
      page.getByRole('dialog').getByRole('button', { name: 'Adopt backups' }).click(),
    ]);
    expect(request.postData()).toContain('digest=previewed');
  }));

test('removes a disk of unknown origin only after a separate confirmation', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/reclaim');
    await page.getByRole('row').filter({ hasText: 'vm-300-disk-0' }).getByRole('button').last().click();
    await page.getByRole('menuitem', { name: 'Remove' }).click();
    const remove = page.getByRole('dialog').getByRole('button', { name: 'Remove' });
    expect(await remove.isDisabled()).toBe(true);
    await page.getByLabel('I have checked that no other host needs it').check();
    const [request] = await Promise.all([
      page.waitForRequest((sent) => sent.method() === 'DELETE' && !isDryRun(sent)),
      remove.click(),
    ]);
    expect(request.url()).toContain('unknown-origin=1');
  }));

test.each([
  ['fills in a retention on an empty storage', false],
  ['only offers a retention if the guests have backups', true],
])('the dialog for a new job %s', (_title, hasBackups) =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/backups');
    if (!hasBackups) await page.route(/prunebackups/, (route) => route.fulfill({ json: { data: [] } }));
    await page.getByRole('button', { name: 'Add backup job' }).click();
    if (hasBackups) await page.getByRole('button', { name: 'Keep 7 daily' }).click();
    await page.getByText('Backups kept per guest: 17.').waitFor();
  }),
);

test.each([
  [
    'the available space, not the size minus the usage',
    { json: { data: { active: 1, total: 1024 ** 5, used: 0, avail: 1024 ** 2 } } },
    /may not fit: the storage has 1[.0]*\sMiB free/,
  ],
  ['an offline storage', { json: { data: { active: 0, avail: 0 } } }, /free space on .* is unknown/],
  ['an unreadable status', { status: 500, json: { data: null } }, /free space on .* is unknown/],
])('the dialog for a new job warns of %s', (_, response, warning) =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/backups');
    await page.route(/\/storage\/[^/]+\/status/, (route) => route.fulfill(response));
    await page.getByRole('button', { name: 'Add backup job' }).click();
    await page.getByRole('button', { name: 'Keep 7 daily' }).click();
    await page.getByText(warning).first().waitFor();
  }),
);
