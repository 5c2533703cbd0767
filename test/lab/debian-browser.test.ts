/**
 * Runs the main workflow in the browser with a full Debian guest, which takes minutes. See
 * test/browser/first-vm.test.ts for the installer screen and test/integration/vm/e2e-rest.test.ts for the
 * same guest through the REST API.
 */
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { logInByForm, waitForTerminalText } from '../support/browser/web-ui.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildDebianImage } from '../support/images/debian-image.ts';
import { startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';
import { expectReachable } from '../support/vm/guest-checks.ts';

let node: TestNode;
let browser: Browser;

beforeAll(async () => {
  node = await startNode({ name: 'web1', natBridge: true });
  browser = await openBrowser();
}, 600_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

test('a Debian VM started in the Web UI allows a serial console login and is reachable on the network', async () => {
  const image = await buildDebianImage(testCacheDir());
  const admin = await node.admin();
  const response = await admin.uploadFile(`${node.path}/storage/local/upload`, image.path, {
    content: 'import',
  });
  expect(response.status).toBe(200);
  const upid = (JSON.parse(response.body.toString()) as { data: string }).data;
  expect((await admin.waitForTask(upid)).exitstatus).toBe('OK');
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 310,
    name: 'debian',
    memory: 512,
    cores: 2,
    agent: '1',
    scsihw: 'virtio-scsi-pci',
    scsi0: 'local:0,import-from=local:import/debian.qcow2',
    boot: 'order=scsi0',
    net0: 'virtio,bridge=vmbr0',
    serial0: 'socket',
  });

  const { page, problems } = await openPage(browser, { colorScheme: 'dark' });
  await logInByForm(page, node);
  await page.goto(`${node.url}/qemu/310/serial`);
  await page.getByRole('button', { name: 'Start', exact: true }).first().click();
  await waitForTerminalText(page, /ryokan-debian login:/, 600);
  await page.locator('.xterm').click();
  await page.keyboard.type(`${image.login.user}\n`);
  await waitForTerminalText(page, /Password:/, 30);
  await page.keyboard.type(`${image.login.password}\n`);
  await waitForTerminalText(page, /root@ryokan-debian:~#/, 60);
  await page.keyboard.type('ip -4 -o address show scope global | cut -c 1-60\n');
  const text = await waitForTerminalText(page, /inet [\d.]+\/24/, 60);
  await screenshot(page, 'e2e/6-debian-serial');
  await expectReachable(node, /inet ([\d.]+)\//.exec(text)?.[1] ?? '');
  await waitFor(
    async () => (await admin.request('POST', `${node.path}/qemu/310/agent/ping`)).status === 200,
    {
      timeout: 60,
      every: 1000,
      what: 'an answer of the guest agent',
    },
  );
  await page.goto(`${node.url}/qemu/310/summary`);
  await page
    .getByText(/inet|10\.\d+\.\d+\.\d+/)
    .first()
    .waitFor({ timeout: 30_000 });
  await screenshot(page, 'e2e/7-debian-summary');
  expect(problems).toEqual([]);
}, 1_200_000);
