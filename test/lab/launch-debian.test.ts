/** From a node without a bridge or a saved key to an SSH login into Debian, through the Web UI. */

import { chmod, copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { accessibilityFindings, openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { chooseSource, logInByForm } from '../support/browser/web-ui.ts';
import { type ContainerLab, openContainerLab } from '../support/containers/containers.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildDebianImage } from '../support/images/debian-image.ts';
import { debianSshTemplate } from '../support/images/debian-ssh-template.ts';
import { startImageServer } from '../support/images/image-server.ts';
import { waitFor } from '../support/node/wait.ts';

let lab: ContainerLab;
let browser: Browser;

beforeEach(async () => {
  lab = await openContainerLab('launch2', { natBridge: true, controlGroups: true });
  await lab.admin.run('DELETE', `${lab.node.path}/network/nat-bridge`, { iface: 'vmbr0' });
  browser = await openBrowser();
}, 600_000);
afterEach(async () => {
  await browser?.close();
  await lab?.close();
}, 600_000);

/** Launches the image, runs the command that the dialog shows, and returns the user, host name and distribution. */
async function launchAndLogIn(image: string, bootSeconds: number): Promise<string> {
  const { page, problems } = await openPage(browser);
  page.setDefaultTimeout(60_000);
  await logInByForm(page, lab.node);
  await chooseSource(page, 'Launch from image');
  await page.locator('#name').fill('web');
  await page.locator('#display-name').fill('経理');
  await page.locator('#image').selectOption(image);
  await page.getByText(/A NAT bridge with DHCP will be created/).waitFor();
  await screenshot(page, 'e2e/launch-form');
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Create and download a key' }).click(),
  ]);
  const key = join(lab.folder, download.suggestedFilename());
  await download.saveAs(key);
  await chmod(key, 0o600);
  await page.getByRole('button', { name: 'Launch', exact: true }).click();
  await page
    .getByText('SSH is ready.')
    .waitFor({ timeout: bootSeconds * 1000 })
    .finally(() => screenshot(page, 'e2e/launch-result'));
  const command = await page.getByRole('dialog').getByRole('region', { name: '100 (web)' }).textContent();
  const options = [
    '-F/dev/null',
    '-oBatchMode=yes',
    '-oStrictHostKeyChecking=no',
    '-oUserKnownHostsFile=/dev/null',
  ];
  const logIn = () =>
    lab.run(
      'env',
      '-C',
      lab.folder,
      ...String(command).split(' '),
      ...options,
      'whoami; hostname; grep ^ID= /etc/os-release',
    );
  // pam_nologin refuses users other than root until the boot has finished.
  const unlessBooting = (error: unknown) =>
    /booting up/.test(String(error)) ? undefined : Promise.reject(error);
  const output = await waitFor(() => logIn().catch(unlessBooting), {
    timeout: bootSeconds,
    every: 5000,
    what: 'the login',
  });
  expect.soft(await accessibilityFindings(page)).toEqual([]);
  expect
    .soft(await lab.admin.get('/cluster/resources'))
    .toContainEqual(expect.objectContaining({ name: 'web', 'display-name': '経理' }));
  expect.soft(problems).toEqual([]);
  return output;
}

test('launches a Debian container and logs in with the shown command', async () => {
  const file = join(lab.node.dataDir, 'storage/template/cache/debian-13-standard_13_amd64.tar.zst');
  await copyFile(await debianSshTemplate(), file);
  expect(await launchAndLogIn('lxc/debian-13', 300)).toBe('root\nweb\nID=debian\n');
}, 1_800_000);

test('downloads a cloud image, launches a Debian VM and logs in with the shown command', async () => {
  const image = await buildDebianImage(testCacheDir(), { cloudInit: true });
  const server = await startImageServer(lab.node);
  try {
    await server.publish(image.path);
    expect(await launchAndLogIn('qemu/debian-13', 900)).toBe('debian\nweb\nID=debian\n');
  } finally {
    await server.stop();
  }
}, 3_000_000);
