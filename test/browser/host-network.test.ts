/**
 * Tests changing a node's network and firewall in a browser that runs on the surrounding network, from the
 * user's point of view.
 *
 * @module-tag safety
 */
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { uptime } from '../../packages/server/src/host/process/procfs.ts';
import { openBrowserInNamespace, openPage, screenshot } from '../support/browser/browser.ts';
import { logInByForm, pressInDialog } from '../support/browser/web-ui.ts';
import { NetworkMachine } from '../support/network/network-machine.ts';
import { waitFor } from '../support/node/wait.ts';

let machine: NetworkMachine;
let browser: Browser;
let page: Page;
const url = (address: string) => `https://${address}:8006`;
const home = url('198.51.100.10');

/** Network config as Debian's installer writes it, without a bridge. */
const installed = `auto lo
iface lo inet loopback

# The primary network interface
auto eno1
iface eno1 inet static
	address 198.51.100.10/24
	gateway 198.51.100.1
`;

beforeAll(async () => {
  machine = await NetworkMachine.create({
    interfaces: installed,
    ports: ['eno1', 'eno2'],
    // The browser has an address in both networks, which simulates reaching the node through a router.
    externalSetup: [
      'address add 198.51.100.1/24 dev out0',
      'address add 203.0.113.1/24 dev out0',
      'link set out1 down',
    ],
    connectGuest: 'true',
    guest: '198.51.100.20/24',
  });
  const admin = await machine.startNode();
  await admin.call('PUT', '/cluster/firewall/options', { enable: 1 });
  admin.close();
  browser = await openBrowserInNamespace(machine.outside);
  ({ page } = await openPage(browser));
  await logInByForm(page, { url: home, adminPassword: () => machine.adminPassword() });
}, 120_000);
afterAll(async () => {
  await browser?.close();
  await machine?.remove();
});

const configuration = () => readFile(machine.interfaces, 'utf8');
const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
const diff = (text: string) => page.locator('pre', { hasText: text });

test("the guided setup puts the port in a bridge and keeps the node's address", async () => {
  await page.goto(`${home}/node/machine/network`);
  await press('Guided setup');
  await page.getByLabel('Pattern').selectOption('vlans');
  await page.getByLabel('IPv4 address/prefix length for storage').fill('192.0.2.10/24');
  await pressInDialog(page, 'Prepare changes');
  expect((await diff('+iface vmbr0.30 inet static').textContent())?.split('\n')).toEqual(
    expect.arrayContaining([
      '-iface eno1 inet static',
      '+	bridge-vlan-aware yes',
      '+iface vmbr0.10 inet static',
    ]),
  );
  await press('Discard');
  await diff('vmbr0.30').waitFor({ state: 'detached' });

  await press('Guided setup');
  await pressInDialog(page, 'Prepare changes');
  await diff('+	bridge-ports eno1').waitFor();
  await press('Apply');
  await page.getByText('The node is reachable.').waitFor({ timeout: 30_000 });
  await press('Keep');
  await page.getByText('Network change on trial').waitFor({ state: 'detached' });
  expect(await configuration()).toContain(
    '# The primary network interface\nauto eno1\niface eno1 inet manual\n',
  );
  await machine.inside.run('ip', 'link', 'set', 'veth900i0', 'master', 'vmbr0', 'up');
  await page.reload();
  const bridge = page.locator('.ry-network-box', { hasText: 'vmbr0' });
  await bridge.getByText('← eno1').waitFor();
  await bridge.getByText('198.51.100.10/24').waitFor();
  await bridge.getByText('Running guests: 1').waitFor();
  await bridge.getByText('900').waitFor();
}, 90_000);

const fillRule = async (action: string, fields: Record<string, string>) => {
  await press('Add rule');
  await page.getByLabel('Action', { exact: true }).selectOption(action);
  for (const [label, value] of Object.entries(fields))
    await page.getByLabel(label, { exact: true }).fill(value);
};

test('the page confirms a firewall rule automatically', async () => {
  await page.goto(`${home}/node/machine/firewall`);
  await fillRule('ACCEPT', { Protocol: 'tcp', 'Destination port': '7001' });
  await pressInDialog(page, 'Save');
  expect(existsSync(`${machine.dataDir}/firewall-trial/ruleset.nft`)).toBe(true);
  expect(existsSync(`${machine.dataDir}/firewall-trial/state.json`)).toBe(false);
}, 60_000);

test('a change that disconnects the browser is reverted automatically, and the page reports it', async () => {
  const before = await configuration();
  await page.goto(`${home}/node/machine/network`);
  await press('Actions for vmbr0');
  await page.getByRole('menuitem', { name: 'Edit' }).click();
  await page.getByLabel('IPv4 address/prefix length').fill('203.0.113.10/24');
  await page.getByLabel('IPv4 gateway').fill('203.0.113.1');
  await pressInDialog(page, 'Save');
  expect(await diff('+	address 203.0.113.10/24').textContent()).toContain('-	address 198.51.100.10/24');
  // Shorten the confirmation timeout from the default of 45 seconds.
  await page.route('**/nodes/machine/network', (route, request) =>
    request.method() === 'PUT'
      ? route.continue({ postData: `${request.postData()}&revert-after=6` })
      : route.continue(),
  );
  await press('Apply');
  await page.getByText('does not respond at this address').waitFor({ timeout: 30_000 });
  await page.getByText('The last attempt was reverted').waitFor({ timeout: 45_000 });
  await page.getByText('it was not confirmed in time').first().waitFor();
  expect(await configuration()).toBe(before);
  await page.unroute('**/nodes/machine/network');
}, 120_000);

test('a change of address is confirmed at the new address without a login', async () => {
  await press('Apply');
  const link = page.getByRole('link', { name: url('203.0.113.10') });
  await page.getByText('does not respond at this address').waitFor({ timeout: 30_000 });
  await screenshot(page, 'host-network-trial');
  const isPortOpen = () =>
    machine.outside.run('timeout', '1', 'bash', '-c', '</dev/tcp/203.0.113.10/8006').then(
      () => true,
      () => undefined,
    );
  await waitFor(isPortOpen, { timeout: 20, what: 'the new address' });
  const [other] = await Promise.all([page.waitForEvent('popup'), link.click()]);
  await other.getByText('new network configuration of node machine is kept').waitFor({ timeout: 30_000 });
  expect(await configuration()).toContain('\taddress 203.0.113.10/24');
  await other.close();
}, 90_000);

test('a firewall rule that locks the browser out is reverted, and the page reports it', async () => {
  const newUrl = url('203.0.113.10');
  await logInByForm(page, { url: newUrl, adminPassword: () => machine.adminPassword() });
  await page.goto(`${newUrl}/node/machine/firewall`);
  // Simulate a provider NAT whose public address changes. The browser submits the rule from one address, and
  // the rule blocks a second address. No check on the node can therefore predict the lockout. The browser
  // then moves to the blocked address and loses its old connections.
  await machine.outside.run('ip', 'address', 'add', '203.0.113.2/24', 'dev', 'out0');
  const move = async () => {
    const routeArgs = ['203.0.113.0/24', 'dev', 'out0', 'src', '203.0.113.2'];
    await machine.outside.run('ip', 'route', 'replace', ...routeArgs);
    const old = 'ip saddr 203.0.113.1 tcp dport 8006 reject with tcp reset';
    const chain = 'add chain ip old out { type filter hook output priority 0; }';
    await machine.outside.run('nft', `add table ip old; ${chain}; add rule ip old out ${old}`);
    // Move the deadline forward instead of waiting the full 30 seconds.
    const file = `${machine.dataDir}/firewall-trial/state.json`;
    const state = JSON.parse(await readFile(file, 'utf8')) as object;
    await writeFile(file, JSON.stringify({ ...state, deadline: uptime() + 3 }));
  };
  let moved: Promise<void> | undefined;
  await page.route('**/firewall/pending-change', async (route) => {
    moved ??= move();
    await moved;
    await route.continue();
  });
  await fillRule('DROP', { Source: '203.0.113.2' });
  await press('Save');
  await page.getByRole('dialog').getByText('The change was reverted').waitFor({ timeout: 60_000 });
  await press('Cancel');
  await page.getByRole('cell', { name: '7001' }).waitFor();
  await page.getByRole('cell', { name: '203.0.113.2' }).waitFor({ state: 'detached', timeout: 60_000 });
}, 150_000);
