/** Browser tests for saved SSH keys, guest addresses, port forwarding and enabling a guest's firewall. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage } from '../support/browser/browser.ts';
import { logInByForm } from '../support/browser/web-ui.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

const keyData = 'AAAAC3NzaC1lZDI1NTE5AAAAIA2MP6019eaMnzSHmIvKqb5UzSsreMzO1WXeplmPfD6w';
let node: TestNode;
let admin: ApiSession;
let browser: Browser;
let page: Page;

beforeAll(async () => {
  node = await startNode({ name: 'access1', natBridge: true });
  admin = await node.admin();
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 100,
    net0: 'virtio,bridge=vmbr0',
    ide2: 'local:cloudinit',
    ipconfig0: 'ip=10.77.0.9/24',
  });
  browser = await openBrowser();
  ({ page } = await openPage(browser));
  page.setDefaultTimeout(30_000);
  await logInByForm(page, node);
}, 600_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

const dialog = () => page.getByRole('dialog');
const click = (name: string | RegExp) => page.getByRole('button', { name }).first().click();
const waitForText = (text: string) => page.getByText(text).first().waitFor();
async function submit(name: string): Promise<void> {
  await dialog().getByRole('button', { name, exact: true }).click();
  await dialog().waitFor({ state: 'detached' });
}

test('rejects a private key, saves a PuTTY key and offers it for cloud-init', async () => {
  await page.goto(`${node.url}/account/ssh-keys`);
  await click('Add SSH key');
  const field = dialog().getByRole('textbox');
  await field.fill('PuTTY-User-Key-File-3: ssh-ed25519');
  await field.blur();
  await waitForText('is a private key');
  await field.fill(
    `---- BEGIN SSH2 PUBLIC KEY ----\nComment: "laptop"\n${keyData}\n---- END SSH2 PUBLIC KEY ----`,
  );
  await submit('Save');
  await waitForText('SHA256:');

  await page.goto(`${node.url}/qemu/100/cloudinit`);
  await click(/Edit.*SSH public keys/);
  await dialog().getByLabel('Use my key laptop').check();
  await submit('Save');
  const { sshkeys } = await admin.get<{ sshkeys: string }>(`${node.path}/qemu/100/config`);
  expect(decodeURIComponent(sshkeys).trim()).toBe(`ssh-ed25519 ${keyData} laptop`);
});

test('shows the address of a VM without an agent', async () => {
  await page.goto(`${node.url}/qemu/100/summary`);
  await waitForText('10.77.0.9');
});

test('forwards a free port after refusing the SSH port of the node', async () => {
  await page.goto(`${node.url}/node/access1/network`);
  await click('Forward a port');
  await dialog().getByLabel('Port on the node').fill('22');
  await dialog().getByRole('button', { name: 'Save' }).click();
  await waitForText('node itself needs port 22');
  await dialog().getByLabel('Port on the node').fill('');
  await submit('Save');
  await waitForText('2200/tcp');
});

test('enables all levels of the firewall after naming the affected node', async () => {
  await page.goto(`${node.url}/qemu/100/firewall`);
  await waitForText('The rules are not in effect');
  await click('Enable firewall');
  await waitForText('filter their own traffic: access1');
  await submit('Enable firewall');
  await waitForText('The rules take effect when the guest starts');
});
