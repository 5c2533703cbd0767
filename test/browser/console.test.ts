/** Browser tests for the VM console: full screen, pasting text, special keys and automatic reconnection. */

import { connectQmp } from '@ryokan/server/guests/qemu/qmp/client.ts';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { canvasPicture, openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { connectedScreen, expectSameScreen, logInByForm } from '../support/browser/web-ui.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildInstallerIso } from '../support/images/installer-iso.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';
import { waitForInstallerMenu } from '../support/vm/guest-checks.ts';
import { comparePictures } from '../support/vm/png.ts';

let node: TestNode;
let browser: Browser;
let admin: ApiSession;
let page: Page;
let canvas: Locator;
const vmid = 100;

beforeAll(async () => {
  const iso = await buildInstallerIso(testCacheDir());
  node = await startNode({ name: 'screen1' });
  browser = await openBrowser();
  admin = await node.admin();
  await admin.uploadFile(`${node.path}/storage/local/upload`, iso.path, { content: 'iso' });
  await waitFor(async () => (await admin.get<unknown[]>(`${node.path}/storage/local/content`)).length > 0, {
    timeout: 20,
    what: 'the uploaded image',
  });
  await admin.run('POST', `${node.path}/qemu`, {
    vmid,
    memory: 512,
    ide2: 'local:iso/debian-installer.iso,media=cdrom',
    boot: 'order=ide2',
  });
  await admin.run('POST', `${node.path}/qemu/${vmid}/status/start`);
  ({ page } = await openPage(browser));
  await logInByForm(page, node);
  await page.goto(`${node.url}/qemu/${vmid}/console`);
  canvas = await connectedScreen(page);
  await waitForInstallerMenu(node, vmid);
}, 600_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

const isFull = () => page.evaluate<boolean>('document.fullscreenElement !== null');

/** Runs `act`, waits until the canvas changes, then asserts that the canvas matches QEMU's screen. */
async function expectScreenChange(act: () => Promise<unknown>): Promise<void> {
  const before = await canvasPicture(canvas);
  await act();
  await waitFor(async () => comparePictures(before, await canvasPicture(canvas)).equal < 0.999, {
    timeout: 15,
    what: 'another picture',
  });
  await expectSameScreen(canvas, node.guestSocket(vmid, 'qmp'));
}

test('enters and exits full screen', async () => {
  await page.getByRole('button', { name: 'Full screen' }).click();
  await expect.poll(isFull).toBe(true);
  await page.getByRole('button', { name: 'Exit full screen' }).click();
  await expect.poll(isFull).toBe(false);
});

test('types pasted text into the guest', async () => {
  await canvas.click();
  // Leave the boot menu for the boot loader prompt.
  await expectScreenChange(() => page.keyboard.press('Escape'));
  await expectScreenChange(async () => {
    await page.getByRole('button', { name: 'Paste text' }).click();
    await page.getByRole('textbox', { name: 'Send text to the guest' }).fill('Hello_World 123');
    await page.getByRole('button', { name: 'Type text' }).click();
  });
  await screenshot(page, 'e2e/7-console-typed');
});

test('Ctrl+Alt+Del resets the guest', async () => {
  const qmp = await connectQmp(node.guestSocket(vmid, 'qmp'));
  try {
    const reset = qmp.waitForEvent('RESET', { timeout: 20_000 });
    await page.getByRole('button', { name: 'Ctrl+Alt+Del' }).click();
    await reset;
  } finally {
    qmp.close();
  }
});

test('reconnects automatically after a lost connection and after a guest restart', async () => {
  const tasks = await admin.get<{ upid: string; type: string }[]>(`${node.path}/tasks`, { source: 'active' });
  const open = tasks.filter((task) => task.type === 'vncproxy');
  // The page must have opened exactly one console, with no unused second proxy task.
  expect(open).toHaveLength(1);
  for (const { upid } of open) await admin.call('DELETE', `${node.path}/tasks/${upid}`);
  await page.getByRole('status').filter({ hasText: 'Connection lost' }).waitFor({ timeout: 10_000 });
  await connectedScreen(page);

  await admin.run('POST', `${node.path}/qemu/${vmid}/status/stop`);
  await page.getByText('The guest is not running').waitFor();
  await admin.run('POST', `${node.path}/qemu/${vmid}/status/start`);
  canvas = await connectedScreen(page);
  await expectSameScreen(canvas, node.guestSocket(vmid, 'qmp'));
});
