/** Browser tests of the sidebar, the datacenter options and the node header, on the mock server. */
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { openSection, pressInDialog } from '../../../test/support/browser/web-ui.ts';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

/** Presses a button of the open dialog and returns the parameters of the change that it sends to `path`. */
async function submitted(page: Page, button: string, path: string): Promise<Record<string, string>> {
  const [request] = await Promise.all([
    page.waitForRequest((candidate) => candidate.method() !== 'GET' && candidate.url().endsWith(path)),
    pressInDialog(page, button),
  ]);
  return Object.fromEntries(new URLSearchParams(request.postData() ?? ''));
}

test('reaches the options on a phone, saves one and resets it', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks', { width: 390, height: 844 });
    await openSection(page, 'Settings');
    const edit = page.getByRole('button', { name: 'Edit: Replication' });
    await edit.click();
    await page.getByLabel('Maximum age').fill('15');
    await page.getByRole('button', { name: 'Use 10.0.2.0/24' }).click();
    expect(await submitted(page, 'Save', '/cluster/options')).toMatchObject({
      replication: 'secure,max-age=15,network=10.0.2.0/24',
    });
    await page.getByRole('row').filter({ hasText: '15 min' }).waitFor();
    await edit.click();
    expect(await submitted(page, 'Reset to default', '/cluster/options')).toMatchObject({
      delete: 'replication',
    });
  });
});

test('offers to migrate the guests before a reboot, and leaves out a guest that cannot migrate', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/node/pve1/tasks');
    await page.route('**/qemu/*/migrate', (route) => {
      const allowed = route.request().url().includes('/101/') ? [] : ['pve2'];
      const data = { running: 1, allowed_nodes: allowed, local_disks: [], local_resources: [] };
      return route.fulfill({ json: { data } });
    });
    await page.getByRole('button', { name: 'Power', exact: true }).click();
    await page.getByRole('menuitem', { name: 'Reboot' }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Migrate all' }).click();
    await page.getByText(/Cannot migrate to pve2 and will stay: .*101/).waitFor();
    const button = (await page.getByRole('button', { name: /^Migrate \d+ guests$/ }).textContent()) ?? '';
    const { target, vms = '' } = await submitted(page, button, '/nodes/pve1/migrateall');
    expect(target).toBe('pve2');
    expect(vms.split(',')).toContain('100');
    expect(vms.split(',')).not.toContain('101');
    expect(button).toBe(`Migrate ${vms.split(',').length} guests`);
  });
});
