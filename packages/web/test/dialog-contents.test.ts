/** Browser tests, on the mock server, for the choices and labels that dialogs and consoles show. */

import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { isDryRun } from './browser.ts';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });

test('marks the placeholder of a webhook body as an example', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/notifications');
    await button(page, 'Add target').click();
    await page.getByRole('dialog').getByRole('combobox').first().selectOption('webhook');
    expect(await page.getByRole('textbox', { name: 'Body' }).getAttribute('placeholder')).toBe(
      'By default, JSON with the title and message. Example: { "text": {{ json message }} }',
    );
  }));

async function openMoveDialog(page: Page): Promise<void> {
  const data = ['local', 'other'].map((storage) => ({
    storage,
    type: 'dir',
    content: 'images',
    active: 1,
    enabled: 1,
  }));
  await page.route(/nodes\/[^/]+\/storage(\?|$)/, (route) => route.fulfill({ json: { data } }));
  await page.reload();
  await button(page, 'Actions for Hard disk (scsi0)').click();
  await page.getByRole('menuitem', { name: 'Move storage' }).click();
  await page.locator('#target-storage option[value=other]').waitFor({ state: 'attached' });
}

test('lists each storage once as the target of a disk move', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/100/hardware');
    await openMoveDialog(page);
    const labels = await page.locator('#target-storage option').allTextContents();
    const names = labels.map((label) => /^[\w-]+/.exec(label)?.[0]);
    expect(names).toEqual(['local', 'other']);
  }));

test.each([true, false])('deletes a moved disk unless a snapshot uses it (in a snapshot: %s)', (isUsed) =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/100/hardware');
    if (!isUsed) {
      const data = { scsi0: 'local:100/vm-100-disk-9.qcow2' };
      await page.route(/config\?.*snapshot=/, (route) => route.fulfill({ json: { data } }));
    }
    await openMoveDialog(page);
    const checkbox = page.getByRole('checkbox', { name: 'Delete source' });
    await expect.poll(() => checkbox.isDisabled(), { timeout: 15_000 }).toBe(isUsed);
    if (!isUsed) await checkbox.check();
    await page.locator('#target-storage').selectOption('other');
    const [request] = await Promise.all([
      page.waitForRequest((sent) => sent.url().endsWith('/move_disk') && !isDryRun(sent)),
      button(page, 'Move').click(),
    ]);
    expect(new URLSearchParams(request.postData() ?? '').get('delete')).toBe(isUsed ? '0' : '1');
  }),
);

test('leaves unused disks out of the conversion to a template', () =>
  withServer(20, async (server) => {
    const config = { scsi0: 'local:100/vm-100-disk-0.qcow2', unused0: 'local:100/vm-100-disk-1.qcow2' };
    Object.assign(server.data.guests.get(100) ?? {}, { status: 'stopped', config, pending: {} });
    const { page } = await open(server, '/qemu/100/summary');
    await button(page, 'More actions').click();
    await page.getByRole('menuitem', { name: 'Convert to template' }).click();
    const volumes = page.getByRole('dialog').locator('.ry-id-list .ry-id');
    await volumes.first().waitFor();
    expect(await volumes.allTextContents()).toEqual([config.scsi0]);
  }));

async function reloadInJapanese(page: Page): Promise<void> {
  await page.evaluate(() => localStorage.setItem('ryokan.preferences', '{"language":"ja"}'));
  await page.reload();
  await page.locator('h1').waitFor();
}

test('labels the close icon of a dialog and of the palette in Japanese', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/notifications');
    await reloadInJapanese(page);
    const icon = page.getByRole('dialog').getByRole('button').first();
    for (const show of [
      () => button(page, 'ターゲットを追加').click(),
      () => page.keyboard.press('Control+k'),
    ]) {
      await show();
      expect(await icon.getAttribute('aria-label')).toBe('閉じる');
      await icon.click();
      await icon.waitFor({ state: 'detached' });
      await show();
      await icon.press('Escape');
      await icon.waitFor({ state: 'detached' });
    }
  }));

test('labels the input of a terminal in Japanese', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/node/pve1/shell');
    await reloadInJapanese(page);
    expect(await page.locator('.xterm textarea').getAttribute('aria-label')).toBe('ターミナルの入力');
  }));

test('describes firewall macros in Japanese, and an unknown macro as the server does', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/100/firewall');
    const data = [
      { macro: 'SMTP', descr: 'Mail transfer' },
      { macro: 'New', descr: 'New service' },
    ];
    await page.route('**/firewall/macros', (route) => route.fulfill({ json: { data } }));
    await page.route('**/firewall/rules', (route) => route.fulfill({ json: { data: [] } }));
    await reloadInJapanese(page);
    await button(page, 'ルールを追加').first().click();
    expect(await page.locator('option[value=SMTP]').textContent()).toBe('SMTP: メール転送');
    expect(await page.locator('option[value=New]').textContent()).toBe('New: New service');
  }));

test('the VM wizard fits the disk to the selected storage until a size is entered', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/create/qemu?node=pve1');
    const data = Object.entries({ local: 20, other: 500 }).map(([storage, freeGib]) => ({
      ...{ storage, type: 'dir', content: 'images', active: 1, enabled: 1 },
      avail: freeGib * 1024 ** 3,
    }));
    await page.route(/nodes\/[^/]+\/storage(\?|$)/, (route) => route.fulfill({ json: { data } }));
    await page.reload();
    await button(page, 'Disks').click();
    const [storage, size] = [page.locator('#scsi0-storage'), page.locator('#scsi0-size')];
    await expect.poll(() => size.inputValue(), { timeout: 15_000 }).toBe('18');
    await storage.selectOption('other');
    await expect.poll(() => size.inputValue(), { timeout: 15_000 }).toBe('32');
    await size.fill('100');
    await storage.selectOption('local');
    await page.getByText('Enter a smaller size').waitFor();
    expect(await size.inputValue()).toBe('100');
  }));

test('the switches of a container set ordinary options', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/');
    // The mock server has no containers.
    const container = { id: 'lxc/200', type: 'lxc', vmid: 200, node: 'pve1', name: 'box', status: 'stopped' };
    await page.route(/cluster\/resources/, async (route) => {
      const { data } = (await (await route.fetch()).json()) as { data: object[] };
      await route.fulfill({ json: { data: [...data, container] } });
    });
    await page.route(/api2.*lxc\/200\/(?:pending|config|status\/current)/, (route) => {
      const data = route.request().url().includes('pending')
        ? [{ key: 'unprivileged', value: 1 }]
        : container;
      return route.fulfill({ json: { data: route.request().method() === 'GET' ? data : null } });
    });
    await page.goto(`${server.url}/lxc/200/options`);
    const save = async (row: string, checkbox: RegExp) => {
      await page.getByRole('row').filter({ hasText: row }).getByRole('button').last().click();
      await page.getByRole('checkbox', { name: checkbox }).check();
      const sent = page.waitForRequest(
        (request) => request.method() === 'PUT' && !/dry-run/.test(request.postData() ?? ''),
      );
      await button(page, 'Save').click();
      const values = [...new URLSearchParams((await sent).postData() ?? '').values()];
      await page.getByRole('dialog').waitFor({ state: 'detached' });
      return values;
    };
    expect(await save('VPN device', /VPN device/)).toContain('/dev/net/tun');
    expect(await save('GPU or USB device', /GPU: Intel/)).toContain('/dev/dri/renderD128,mode=0666');
  }));

test.each(['/create/lxc?node=pve1', '/create/launch?node=pve1&image=lxc/%2Bregistry'])(
  '%s offers the switches of a container',
  (path) =>
    withServer(20, async (server) => {
      const { page } = await open(server, '/create');
      await page.goto(server.url + path);
      for (const name of ['Docker inside', 'VPN device', 'GPU: Intel']) {
        const checkbox = page.getByRole('checkbox', { name });
        await checkbox.check();
        expect(await checkbox.isChecked()).toBe(true);
      }
    }),
);
