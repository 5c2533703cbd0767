/**
 * Browser tests for the container creation wizard: downloading a template from the catalog, the wizard steps,
 * validation and the phone layout.
 */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { accessibilityFindings, openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { chooseSource, logInByForm } from '../support/browser/web-ui.ts';
import { type CatalogServer, startCatalogServer } from '../support/containers/catalog-server.ts';
import { ContainerLab } from '../support/containers/containers.ts';
import { writeBusyboxTemplate } from '../support/images/busybox-template.ts';
import { startNode } from '../support/node/node.ts';

let lab: ContainerLab;
let catalogue: CatalogServer;
let browser: Browser;
let page: Page;
let problems: string[];
let session: Awaited<ReturnType<ReturnType<Page['context']>['storageState']>>;

beforeAll(async () => {
  const node = await startNode({ name: 'newct1', natBridge: true });
  lab = new ContainerLab(node, await node.admin(), true);
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-busybox-'));
  await writeBusyboxTemplate(join(folder, 'busybox_1.36.tar.gz'));
  catalogue = await startCatalogServer(node.namespace, join(folder, 'busybox_1.36.tar.gz'));
  await rm(folder, { recursive: true });
  await lab.admin.run('POST', `${node.path}/qemu`, { vmid: 101, name: 'taken' });
  browser = await openBrowser();
  const opened = await openPage(browser);
  ({ page, problems } = opened);
  page.setDefaultTimeout(30_000);
  await logInByForm(page, node);
  session = await opened.context.storageState();
}, 600_000);

afterAll(async () => {
  await browser?.close();
  await lab?.close();
  await catalogue?.stop();
});

const heading = (step: string, on = page) => on.getByRole('heading', { name: step, level: 2 }).waitFor();
const field = (name: string, on = page) => on.getByRole('textbox', { name, exact: true });
const number = (name: string, on = page) => on.getByRole('spinbutton', { name, exact: true });
const next = (on = page) => on.getByRole('button', { name: 'Next', exact: true }).click();
const waitForText = (text: string | RegExp) => page.getByText(text).first().waitFor();
/** Asserts that the summary of the new container is visible without horizontal scrolling. */
async function expectSummaryVisible(on: Page): Promise<void> {
  const box = await on.getByText('Unprivileged, nesting').boundingBox();
  const width = on.viewportSize()?.width ?? 0;
  expect((box?.x ?? width) + (box?.width ?? 0)).toBeLessThan(width);
}

test('shows validation errors at their fields and stays on the step', async () => {
  await chooseSource(page, 'Create container');
  await heading('General');
  await number('VMID').fill('101');
  await waitForText('VMID 101 is already in use.');
  await field('Host name').fill('not a name');
  await next();
  await waitForText(/^Enter a valid host name/);
  await heading('General');
  await number('VMID').fill('200');
  await field('Host name').fill('web-1');
  await field('Display name').fill('経理 Wiki');
  await next();

  await heading('Template');
  await next();
  await waitForText('Enter a password or an SSH public key.');
  await page.getByLabel('Password', { exact: true }).fill('first-secret');
  await page.getByLabel('Confirm password').fill('other-secret');
  await page.getByTestId('ssh-keys-file').setInputFiles({
    name: 'id_ed25519',
    mimeType: 'text/plain',
    buffer: Buffer.from('-----BEGIN OPENSSH PRIVATE KEY-----\n'),
  });
  await waitForText('The passwords do not match.');
  await waitForText(/is not an SSH public key|is a private key/);
  await screenshot(page, 'e2e/container-1-wrong');
  expect(await accessibilityFindings(page)).toEqual([]);
  await page.getByLabel('Confirm password').fill('first-secret');
  await page
    .getByLabel('SSH public keys')
    .fill('ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl me@laptop');
  await next();
  await waitForText('No templates available. Add one below.');
  expect(await page.locator('#ostemplate').getAttribute('aria-invalid')).toBe('true');
});

test('configures a catalog and downloads a template without leaving the wizard', async () => {
  await page.getByRole('button', { name: 'Add template' }).click();
  const dialog = page.getByRole('dialog', { name: 'Add template' });
  await dialog.getByRole('row').filter({ hasText: 'debian' }).first().waitFor();
  await dialog.getByRole('button', { name: 'Catalog settings' }).click();
  // An unreachable URL shows an error and can be corrected.
  await dialog.getByLabel('Catalog URL').fill('https://127.0.0.1:9/aplinfo.dat');
  await dialog.getByRole('button', { name: 'Save' }).click();
  await dialog.getByText('Failed to load the template catalog').waitFor();
  await dialog.getByText(/Check the URL and whether the node can connect to it/).waitFor();
  await screenshot(page, 'e2e/container-2-unreachable');
  await dialog.getByLabel('Catalog URL').fill(catalogue.url);
  await dialog.getByLabel('Keyring (file on the node)').fill(catalogue.keyring);
  await dialog.getByRole('button', { name: 'Save' }).click();
  const row = dialog.getByRole('row').filter({ hasText: 'busybox' });
  await row.waitFor();
  await dialog.getByLabel('Section').selectOption('mail');
  await row.waitFor({ state: 'detached' });
  await dialog.getByLabel('Section').selectOption('system');
  await row.getByRole('button', { name: 'busybox', exact: true }).click();
  await dialog.getByText('For tests.').waitFor();
  await screenshot(page, 'e2e/container-3-catalogue');
  expect(await accessibilityFindings(page)).toEqual([]);
  await row.getByRole('button', { name: /^Download/ }).click();
  await dialog.waitFor({ state: 'detached' });
  await expect.poll(() => page.locator('#ostemplate').inputValue()).toBe('local:vztmpl/busybox_1.36.tar.gz');
});

test('completes the remaining steps with the keyboard and starts the container', async () => {
  const press = async (step: string) => {
    await page.getByRole('button', { name: 'Next', exact: true }).focus();
    await page.keyboard.press('Enter');
    await heading(step);
  };
  await press('Disks');
  await number('Size').fill('0.1');
  await page.getByRole('button', { name: 'Add mount point' }).focus();
  await page.keyboard.press('Enter');
  await page.locator('#mp0-path').fill('srv');
  await page.locator('#mp0-size').fill('0.05');
  await next();
  await waitForText('The path must start with /.');
  await page.locator('#mp0-path').fill('/srv');
  // Only root@pam may bind-mount host directories, so the source field is hidden.
  expect(await page.locator('#mp0-source').count()).toBe(0);
  await press('CPU');
  await press('Memory');
  await number('Memory').fill('64');
  await press('Network');
  await expect.poll(() => page.locator('#net0-bridge').inputValue()).toBe('vmbr0');
  await page.locator('#net0-ip-mode').selectOption('static');
  await field('IPv4 address/prefix').fill('10.10.10.20');
  await next();
  await waitForText(/^Enter a valid IPv4 address with its prefix length/);
  await field('IPv4 address/prefix').fill('10.10.10.20/24');
  await press('DNS');
  // The summary is shown next to every step.
  await page.getByRole('complementary', { name: 'Summary' }).getByText('10.10.10.20/24').waitFor();
  await press('Confirm');
  await waitForText('Configuration is valid.');
  await page.getByRole('button', { name: 'Command line and API' }).click();
  await waitForText(/pvesh create \/nodes\/\S+\/lxc .*--hostname web-1/);
  await expectSummaryVisible(page);
  await screenshot(page, 'e2e/container-4-confirm');
  expect(await accessibilityFindings(page)).toEqual([]);
  expect(await page.content()).not.toContain('first-secret');
  expect(await page.evaluate('JSON.stringify(sessionStorage)')).not.toContain('first-secret');

  const request = page.waitForRequest(
    (candidate) => candidate.method() === 'POST' && /\/lxc$/.test(candidate.url()),
  );
  await page.getByRole('button', { name: 'Create', exact: true }).focus();
  await page.keyboard.press('Enter');
  await page.waitForURL('**/lxc/200/console', { timeout: 60_000 });
  expect((await lab.status(200)).status).toBe('running');
  expect(await lab.config(200)).toMatchObject({
    hostname: 'web-1',
    'display-name': '経理 Wiki',
    unprivileged: 1,
    features: 'nesting=1',
    memory: 64,
    net0: expect.stringContaining('ip=10.10.10.20/24'),
    mp0: expect.stringContaining('mp=/srv'),
  });
  expect(await lab.inside(200, 'df /srv | tail -1')).toMatch(/ \/srv$/);
  // A plain BusyBox template gets no distribution-specific setup, so check the credentials in the request
  // instead of inside the container.
  const submitted = new URLSearchParams((await request).postData() ?? '');
  expect(submitted.get('password')).toBe('first-secret');
  expect(submitted.get('ssh-public-keys')).toMatch(/^ssh-ed25519 AAAA\S+ me@laptop$/);
  // The browser logs an expected error for the unreachable catalog URL.
  expect(
    problems.filter((text) => !/aplinfo\.dat failed: the server refuses connections/.test(text)),
  ).toEqual([]);
});

test('creates a container on a phone, starting from a template in the storage view', async () => {
  const phone = await openPage(browser, { session, viewport: { width: 390, height: 844 } });
  await phone.page.goto(`${lab.node.url}/storage/${lab.node.name}/local/vztmpl`);
  await phone.page.locator('table .ry-row-menu').first().click();
  await phone.page.getByRole('menuitem', { name: 'Create container' }).click();
  for (const step of ['General', 'Template', 'Disks', 'CPU', 'Memory', 'Network', 'DNS']) {
    await heading(step, phone.page);
    if (step === 'Template') {
      await phone.page.getByLabel('Password', { exact: true }).fill('phone-secret');
      await phone.page.getByLabel('Confirm password').fill('phone-secret');
    }
    if (step === 'Disks') await number('Size', phone.page).fill('0.1');
    expect(await phone.page.evaluate('document.documentElement.scrollWidth'), step).toBe(390);
    await next(phone.page);
  }
  await heading('Confirm', phone.page);
  await phone.page.getByLabel('Start after creation').uncheck();
  await phone.page.getByText('Configuration is valid.').waitFor();
  await expectSummaryVisible(phone.page);
  await screenshot(phone.page, 'e2e/container-5-phone');
  await phone.page.getByRole('button', { name: 'Create', exact: true }).click();
  await phone.page.waitForURL('**/lxc/*/summary', { timeout: 60_000 });
  expect(phone.problems).toEqual([]);
});
