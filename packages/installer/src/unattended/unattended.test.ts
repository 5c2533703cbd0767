import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Disk, Inventory } from '../inventory/inventory.ts';
import type { LiveSystem } from '../run/live-system.ts';
import { fakeSystem, sampleAnswer, sampleDisk, sampleInventory } from '../run/testing/live-testbed.ts';
import { type FetchSettings, formatSettings } from './settings.ts';
import { installUnattended } from './unattended.ts';

function folderWith(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-unattended-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
  return folder;
}

async function boot(
  settings: FetchSettings,
  files = {},
  overrides: Partial<LiveSystem> = {},
  inventory?: Inventory,
) {
  const mediumFolder = folderWith({ 'auto-installer-mode.toml': formatSettings(settings), ...files });
  const fake = fakeSystem(inventory, { mediumFolder, ...overrides });
  const ending = await installUnattended(fake.system);
  return { ...fake, ending, output: fake.said.join('\n') };
}

const bootWith = (answer: string, overrides?: Partial<LiveSystem>, inventory?: Inventory) =>
  boot({ mode: 'iso' }, { 'answer.toml': answer }, overrides, inventory);

/** Sends the responses in order, and repeats the last one. */
async function serve(...responses: Array<readonly [status: number, body: string]>) {
  const requests: Array<{ headers: IncomingHttpHeaders; body: unknown }> = [];
  const server = createServer(async (request, response) => {
    const [status = 200, body] = responses[requests.length] ?? responses.at(-1) ?? [];
    requests.push({ headers: request.headers, body: JSON.parse((await text(request)) || 'null') });
    response.writeHead(status, { location: '/moved' }).end(body);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`, requests };
}

const withGlobal = (line: string) => sampleAnswer.replace('[global]', `[global]\n${line}`);

describe('an answer on the ISO', () => {
  test('is installed with the address from DHCP, and its password is not logged', async () => {
    const { ending, installed, output } = await bootWith(withGlobal('reboot-mode = "power-off"'));
    expect(installed).toMatchObject([{ plan: { disks: [{ path: '/dev/nvme0n1' }] } }]);
    expect(ending).toBe('power-off');
    expect(output).toContain('S5GXNF0R100001');
    expect(output).toContain('https://192.168.1.20:8006/');
    expect(output).not.toContain('correct horse');
  });

  test.each([
    ['is not valid', 'x = '],
    ['names the installation medium', sampleAnswer.replace('nvme0n1', 'sdb')],
    ['needs a script that is missing', `${sampleAnswer}[first-boot]\nsource = "from-iso"`],
  ])('erases nothing and opens a shell if it %s', async (_title, answer) => {
    const { ending, installed, output } = await bootWith(answer);
    expect([ending, installed]).toEqual(['shell', []]);
    expect(output).toContain('No disk was changed');
  });

  test('does not erase the node at a second boot', async () => {
    const node = { installation: 'abc', contents: [{ type: 'LVM2_member', name: 'pve' }] };
    const disks = sampleInventory.disks.map((disk) =>
      disk.name === 'nvme0n1' ? { ...disk, ...node } : disk,
    );
    const { ending, installed } = await bootWith(sampleAnswer, {}, { ...sampleInventory, disks });
    expect([ending, installed]).toEqual(['shell', []]);
  });

  test.each<[string, Partial<Disk>, RegExp]>([
    ['has a node', { installation: 'abc', udev: {} }, /already installed on nvme9n1/],
    ['makes the filter ambiguous', {}, /ambiguous/],
    [
      'has the volume group pve',
      { udev: {}, contents: [{ type: 'LVM2_member', name: 'pve' }] },
      /disks have changed/,
    ],
    ['does not matter', { udev: {} }, /Ryokan is installed\./],
  ])('checks the plan again if a disk appears late and %s', async (_title, more, expected) => {
    const answer = sampleAnswer.replace('disk-list = ["nvme0n1"]', 'filter.ID_MODEL = "WDC*"');
    const late = sampleDisk('nvme9n1', 500, 'WDC', 'late', { contents: [{ type: 'ext4' }], ...more });
    const install: LiveSystem['install'] = async (_plan, _secrets, _onProgress, checkDisks) => {
      checkDisks?.([...sampleInventory.disks, late]);
      return { machineId: '', sshHostKeys: {} };
    };
    expect((await bootWith(answer, { install })).output).toMatch(expected);
  });

  test('is not used while a second installation medium is attached', async () => {
    const findMedia = async () => ['/dev/sdb', '/dev/sr0'];
    const { installed, output } = await bootWith(sampleAnswer, { findMedia });
    expect(installed).toEqual([]);
    expect(output).toContain('/dev/sdb, /dev/sr0');
  });

  test('reboots after a failure only with reboot-on-error', async () => {
    const install = () => Promise.reject(new Error('mkfs failed'));
    const { ending, output } = await bootWith(sampleAnswer, { install });
    expect(ending).toBe('shell');
    expect(output).toMatch(/mkfs failed\nThe installation failed\.$/);
    expect((await bootWith(withGlobal('reboot-on-error = true'), { install })).ending).toBe('reboot');
  });
});

describe('an answer on a partition', () => {
  test('is found when the disk appears late', async () => {
    const folders = [undefined, undefined, folderWith({ 'answer.toml': sampleAnswer })];
    const mountLabel = async (label: string) => (label === 'mine' ? folders.shift() : undefined);
    expect(
      (await boot({ mode: 'partition', partitionLabel: 'mine' }, {}, { mountLabel })).installed,
    ).toHaveLength(1);
  });

  test('is reported as missing with the label', async () => {
    expect((await boot({ mode: 'partition' })).output).toContain("no partition has the label 'proxmox-ais'");
  });
});

describe('an answer server', () => {
  test('receives the token and the MAC addresses, and is asked again while it is not ready', async () => {
    const { url, requests } = await serve([503, ''], [200, sampleAnswer]);
    const { installed, output } = await boot({ mode: 'http', url: `${url}?key=hidden`, token: 'lab:hidden' });
    expect(installed).toHaveLength(1);
    expect(requests[1]).toMatchObject({
      headers: { authorization: 'Bearer lab:hidden' },
      body: {
        $schema: { version: '1.0' },
        network_interfaces: [{ link: 'eno1', mac: '52:54:00:00:00:01' }, {}],
      },
    });
    expect(output).not.toContain('hidden');
  });

  test.each(['ISO', 'DHCP', 'DNS'])('is taken from the %s before the later sources', async (source) => {
    const [right, wrong] = [await serve([200, sampleAnswer]), await serve([404, ''])];
    const [url, offered, inDns] = [undefined, undefined, right.url, wrong.url, wrong.url].slice(
      2 - ['ISO', 'DHCP', 'DNS'].indexOf(source),
    );
    const lookUpText = async (name: string) =>
      name === 'proxmox-auto-installer.lab.internal' ? inDns : undefined;
    const { installed } = await boot(
      { mode: 'http', url },
      {},
      { requestLease: async () => ({ url: offered }), lookUpText },
    );
    expect([installed.length, wrong.requests.length]).toEqual([1, 0]);
  });

  test.each([404, 307])('is asked once if it returns %i', async (status) => {
    const { url, requests } = await serve([status, '']);
    expect((await boot({ mode: 'http', url })).output).toContain(`the server returned ${status}`);
    expect(requests).toHaveLength(1);
  });
});

describe('a first-boot script from a URL', () => {
  const answerFor = (url: string) => `${sampleAnswer}[first-boot]\nsource = "from-url"\nurl = "${url}"`;

  test('is downloaded through a redirect', async () => {
    const { url } = await serve([302, ''], [200, '#!/bin/sh\n']);
    expect(String((await bootWith(answerFor(url))).installed[0]?.secrets.firstBootScript)).toBe(
      '#!/bin/sh\n',
    );
  });

  test.each([
    ['cannot be run', '<html>'],
    ['Windows line endings', '#!/bin/sh\r\n'],
    ['larger than 1 MiB', '#!'.repeat(600_000)],
  ])('stops the installation before the first write: %s', async (reason, body) => {
    const { installed, output } = await bootWith(answerFor((await serve([200, body])).url));
    expect(installed).toEqual([]);
    expect(output).toContain(reason);
  });
});

describe('the webhook', () => {
  const webhook = (url: string) => `[post-installation-webhook]\nurl = "${url}"\nauth-token = "t0ken"`;

  test('receives the token, the identity, the boot disk and the address', async () => {
    const { url, requests } = await serve([204, '']);
    const answer = `${sampleAnswer}[network.interface-name-pinning]\nenabled = true\n${webhook(url)}`;
    expect((await bootWith(answer)).ending).toBe('reboot');
    expect(requests[0]?.body).toMatchObject({
      token: 't0ken',
      fqdn: 'pve1.lab.internal',
      'boot-info': { mode: 'efi' },
      'machine-id': 'f'.repeat(32),
      'ssh-public-host-keys': { ed25519: 'ssh-ed25519 AAAA' },
      disks: [{ 'is-bootdisk': true }, {}, {}, {}],
      'network-interfaces': [
        { name: 'nic0' },
        { name: 'nic1', address: '192.168.1.20/24', 'is-management': true },
      ],
    });
    expect(JSON.stringify(requests)).not.toContain('correct horse');
  });

  test.each([
    ['the static address without DHCP', undefined, ['address 10.0.0.5/24']],
    ['the static address despite a router advertisement', '2001:db8::5/64', ['address 10.0.0.5/24']],
    ['the static address despite a lease from the BMC', '169.254.95.120/24', ['address 10.0.0.5/24']],
    ['the address that DHCP has assigned', '192.0.2.5/24', []],
  ])('is called from %s', async (_, cidr, expected) => {
    const dhcp = cidr === undefined ? undefined : { interface: 'eno2', cidr };
    const { url, requests } = await serve([200, '']);
    const network =
      'source = "from-answer"\ncidr = "10.0.0.5/24"\ngateway = "10.0.0.1"\ndns = "10.0.0.1"\nfilter.INTERFACE = "eno1"';
    const answer = sampleAnswer.replace('source = "from-dhcp"', network) + webhook(url);
    const { calls } = await bootWith(answer, {}, { ...sampleInventory, dhcp });
    expect([calls, requests.length]).toEqual([expected, 1]);
  });

  test('is reported as undelivered, apart from the installation', async () => {
    const { ending, output } = await bootWith(sampleAnswer + webhook((await serve([500, ''])).url));
    expect(ending).toBe('shell');
    expect(output).toContain('The node is installed and can be rebooted, but the webhook was not delivered');
  });
});
