/** Browser tests, on the mock server, for guest forms that must act on what they show. */
import type { Page, Request } from 'playwright-core';
import { expect, test } from 'vitest';
import { isDryRun } from './browser.ts';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
const paramsOf = (request: Request) => Object.fromEntries(new URLSearchParams(request.postData() ?? ''));

async function submit(page: Page, name: string): Promise<Record<string, string>> {
  const [request] = await Promise.all([
    page.waitForRequest((sent) => sent.method() === 'PUT' && !isDryRun(sent)),
    button(page, name).click(),
  ]);
  return paramsOf(request);
}

async function openWizardStep(page: Page, step: string): Promise<void> {
  await expect.poll(() => page.locator('#vmid').inputValue(), { timeout: 30_000 }).not.toBe('');
  await page.locator('.ry-wizard-steps').getByRole('button', { name: step }).click();
}

test('resizes and deletes a disk only if the config is still the one that the dialog shows', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/100/hardware');
    const menu = button(page, 'Actions for Hard disk (scsi0)');
    await menu.click();
    await page.getByRole('menuitem').first().click();
    await page.locator('#grow').fill('1');
    const resized = page.waitForRequest((sent) => sent.method() === 'PUT');
    await page.keyboard.press('Enter');
    expect.soft(paramsOf(await resized)).toHaveProperty('digest');
    await menu.click();
    await page.getByRole('menuitem', { name: /^Detach/ }).click();
    await page.locator('#destroy').check();
    const digest = expect.any(String);
    expect(await submit(page, 'Delete with data')).toEqual({ delete: 'scsi0', force: '1', digest });
  });
});

test('opens a snippet with its current content, not with the content of an earlier visit', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/100/cloudinit');
    let data = { content: 'old', digest: 'first' };
    await page.route(/snippets\/web\.yaml/, (route) =>
      route.request().method() === 'GET' ? route.fulfill({ json: { data } }) : route.continue(),
    );
    await page.getByRole('row').last().getByRole('button').first().click();
    await page.locator('#file-user').selectOption('local:snippets/web.yaml');
    const edit = page.locator('.ry-select-field button').first();
    const content = () => page.locator('#snippet-text:enabled').inputValue();
    await edit.click();
    expect(await content()).toBe('old');
    await button(page, 'Cancel').click();
    data = { content: 'new', digest: 'second' };
    await edit.click();
    expect(await content()).toBe('new');
    await page.locator('#snippet-text').fill('newer');
    expect(await submit(page, 'Save')).toMatchObject({ content: 'newer', digest: 'second' });
  });
});

test('shows the notes that another user has saved before it replaces them', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/100/summary');
    const panel = page.locator('.ry-panel').filter({ has: page.getByRole('heading', { name: 'Notes' }) });
    await panel.getByRole('button', { name: 'Edit' }).click();
    await panel.getByRole('textbox').fill('mine');
    await page.route(/qemu\/100\/config/, (route) =>
      route.request().method() === 'GET'
        ? route.fulfill({ json: { data: { description: 'theirs', digest: 'later' } } })
        : route.fulfill({ status: 500, json: { data: null, message: 'detected modified configuration' } }),
    );
    expect(await submit(page, 'Save')).toHaveProperty('digest');
    await panel.getByText('theirs').waitFor();
    expect(await submit(page, 'Save')).toEqual({ description: 'mine', digest: 'later' });
  });
});

test('says why a cloud-init address or a CD-ROM drive cannot be saved', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/100/cloudinit');
    await page.getByRole('row').filter({ hasText: 'net0' }).getByRole('button').first().click();
    await page.locator('#mode4').selectOption('static');
    await page.locator('#ip').fill('192.0.2.10');
    await page.keyboard.press('Enter');
    await page.locator('#ip[aria-invalid="true"]').waitFor();
    await page.goto(`${server.url}/qemu/100/hardware`);
    await button(page, 'Add').click();
    await page.getByRole('menuitem', { name: /^CD\/DVD/ }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Add', exact: true }).click({ force: true });
    await page.locator('#iso[aria-invalid="true"]').waitFor();
  });
});

test('the wizard stays on a step whose field shows a value that it would not submit', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/create/qemu?node=pve1');
    const step = () => page.locator('.ry-wizard-form h2').textContent();
    await openWizardStep(page, 'Network');
    await page.locator('#net0-tag').pressSequentially('10e');
    await button(page, 'Next').click();
    expect(await step()).toBe('Network');
    await page.locator('#net0-tag').fill('10');
    await page.locator('#net0-mac').fill('nonsense');
    await button(page, 'Next').click();
    await page.locator('#net0-mac[aria-invalid="true"]').waitFor();
    await page.locator('#net0-mac').fill('');
    await page.locator('.ry-wizard-steps').getByRole('button', { name: 'Memory' }).click();
    await page.locator('#memory-size').fill('');
    await button(page, 'Next').click();
    expect(await step()).toBe('Memory');
  });
});

test('a wizard that was closed announces its result and leaves the user on the current page', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks');
    // The router numbers its entries, and Close goes back only from one that it has added.
    await page.evaluate(
      "history.pushState({ idx: 1 }, '', '/create/qemu?node=pve1'); dispatchEvent(new PopStateEvent('popstate'))",
    );
    await openWizardStep(page, 'Confirm');
    await page.getByText('.iso').first().waitFor();
    let release = (): void => undefined;
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    await page.route(/nodes\/pve1\/qemu$/, async (route) => {
      if (!route.request().postData()?.includes('dry-run')) await released;
      await route.continue();
    });
    const buttons = page.locator('.ry-wizard-buttons button');
    await buttons.nth(1).click();
    await buttons.last().click();
    await page.locator('.ry-wizard').waitFor({ state: 'detached' });
    release();
    await page.locator('.ry-toast .ry-link').waitFor();
    expect(new URL(page.url()).pathname).toBe('/datacenter/tasks');
  });
});

test('the wizards replace the ISO image, the template and the storages that the new node lacks', async () => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/tasks');
    await page.route(/nodes\/pve\d\/storage/, (route) => {
      const { pathname, searchParams } = new URL(route.request().url());
      const storage = `only-${/pve\d/.exec(pathname)?.[0]}`;
      const content = searchParams.get('content');
      const volid = `${storage}:${content}/${storage}.${content === 'iso' ? 'iso' : 'tar'}`;
      const row = pathname.endsWith('/content')
        ? { volid, content }
        : { storage, type: 'dir', content, active: 1 };
      return route.fulfill({ json: { data: [row] } });
    });
    for (const kind of ['qemu', 'lxc']) {
      await page.goto(`${server.url}/create/${kind}?node=pve1`);
      const summary = async () => (await page.locator('.ry-wizard-summary').textContent()) ?? '';
      await expect.poll(summary, { timeout: 30_000 }).toMatch(/only-pve1.*only-pve1/);
      await page.locator('#node').selectOption('pve2');
      await expect.poll(summary, { timeout: 15_000 }).toMatch(/only-pve2.*only-pve2/);
      expect(await summary()).not.toContain('pve1');
    }
  });
});
