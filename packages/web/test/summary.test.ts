/** Tests the health overview and the first-run checklist of the datacenter summary on the mock server. */
import axe from 'axe-core';
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

test('ranks and merges the findings, and leads to the remedy with one click', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/summary');
    const findings = page.getByRole('region', { name: 'Findings' }).getByRole('row');
    await findings.first().getByText("Node 'pve3' is offline.").waitFor();
    await page
      .getByRole('treeitem')
      .filter({ hasText: /111.*Failed/ })
      .waitFor();
    await page.getByRole('link', { name: /^All findings/ }).click();
    await page.getByRole('button', { name: 'Check now' }).waitFor();
    await findings.getByText('3 HA guests cannot fail over to another node.').waitFor();
    await findings.filter({ hasText: 'mail-to-root' }).getByText('pve1, pve2').waitFor();
    await findings.filter({ hasText: 'is overdue' }).getByRole('link', { name: 'Back up guest' }).click();
    await page.waitForURL('**/qemu/101/backups');
  });
});

test('says at once that a node is offline on its pages and on those of its guests', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/node/pve3/network');
    const notice = page.getByRole('heading', { name: 'pve3 is offline' });
    await notice.waitFor();
    await page.goto(new URL('/qemu/115/summary', page.url()).href);
    await notice.waitFor();
    await page.getByRole('heading', { name: 'Protection' }).waitFor();
    await page.getByRole('link', { name: 'Show what is affected' }).click();
    await page.waitForURL('**/datacenter/summary');
  });
});

test('lists the tasks from other nodes for a guest whose node is offline', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/summary');
    await page.route('**/nodes/pve3/tasks*', (route) => route.abort());
    await page.goto(new URL('/qemu/115/tasks', page.url()).href);
    await page.getByText(/This list may be incomplete.*pve3/).waitFor();
    expect(await page.getByRole('heading', { level: 4 }).count()).toBe(0);
  });
});

test('does not claim health when the findings cannot be read, and hides the checklist on request', async () => {
  await withServer(0, async (server) => {
    const { page } = await open(server, '/datacenter/summary');
    await page.getByText('No problems', { exact: true }).waitFor();
    await page.getByRole('button', { name: 'Launch tiny' }).waitFor();
    await page.getByRole('button', { name: 'Hide', exact: true }).click();
    await page.getByRole('heading', { name: 'First steps' }).waitFor({ state: 'detached' });
    await page.route('**/cluster/health', (route) =>
      route.fulfill({ status: 500, json: { message: 'out of order', data: null } }),
    );
    server.data.emit('warning', {});
    await page.getByText('Not fully checked').waitFor({ timeout: 45_000 });
  });
}, 90_000);

test('opens the summary of a node with the findings of that node only', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/node/pve2/summary');
    const findings = page.getByRole('region', { name: 'Findings' }).getByRole('row');
    await findings.getByText("The ZFS pool 'tank' is degraded.").waitFor();
    expect(await findings.filter({ hasText: 'pve3' }).count()).toBe(0);
    await page.evaluate(axe.source);
    expect(await page.evaluate('axe.run().then(({ violations }) => violations.map(({ id }) => id))')).toEqual(
      [],
    );
  });
});
