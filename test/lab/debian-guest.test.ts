/**
 * Tests cloud-init with a real Debian guest, which takes its user, SSH key, host name, network and DNS
 * settings from the image that the node generates. The results are read through the guest agent.
 *
 * This is a lab test because it needs three boots of about 60 s each. The tests of the Web UI, of backups and of
 * the guest agent reuse the first boot.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { logInByForm, waitForTerminalText } from '../support/browser/web-ui.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildDebianImage } from '../support/images/debian-image.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { jsonOf } from '../support/node/http-client.ts';
import { startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';
import {
  type AgentGuest,
  agentChangeTests,
  agentPowerTests,
  agentTests,
  shell,
  waitForGuestAgent,
} from '../support/vm/agent-checks.ts';
import { backupTests } from '../support/vm/backup-checks.ts';

let node: TestNode;
let admin: ApiSession;
/** First three octets of the bridge's network, such as `10.77.0`. */
let network: string;

const cores = 2;
const keys = ['ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl gast@旅館'];
const qemu = (vmid: number, path = '') => `${node.path}/qemu/${vmid}${path}`;
const guest = (vmid: number): AgentGuest => ({ session: admin, path: qemu(vmid), cores });
const inGuest = (vmid: number, script: string) => shell(guest(vmid), script);

beforeAll(async () => {
  const image = await buildDebianImage(testCacheDir(), { cloudInit: true });
  node = await startNode({ name: 'cloud1', natBridge: true });
  admin = await node.admin();
  const { cidr } = await admin.get<{ cidr: string }>(`${node.path}/network/nat-bridge`);
  network = cidr.replace(/\.\d+\/\d+$/, '');
  const response = await admin.uploadFile(`${node.path}/storage/local/upload`, image.path, {
    content: 'import',
  });
  expect((await admin.waitForTask(jsonOf<string>(response).data, 300)).exitstatus).toBe('OK');
  await admin.run('POST', `${node.path}/qemu`, {
    vmid: 500,
    name: 'web',
    memory: 512,
    cores,
    agent: 1,
    serial0: 'socket',
    ostype: 'l26',
    machine: 'pc,enable-s3=1',
    scsihw: 'virtio-scsi-pci',
    scsi0: 'local:0,import-from=local:import/debian.qcow2,discard=on',
    net0: 'virtio,bridge=vmbr0',
    net1: 'virtio,bridge=vmbr0',
    ide2: 'local:cloudinit',
    ciuser: 'gast',
    cipassword: 'Geheimnis: #1',
    sshkeys: encodeURIComponent(keys.join('\n')),
    ipconfig0: `ip=${network}.9/24,gw=${network}.1,ip6=fd00:77::9/64,gw6=fd00:77::1`,
    ipconfig1: 'ip=dhcp',
    nameserver: '192.0.2.53 2001:db8::53',
    searchdomain: 'lab.example',
    ciupgrade: 0,
    boot: 'order=scsi0',
  });
}, 1_200_000);
afterAll(() => node?.stop());

/**
 * Starts a guest and waits for cloud-init to finish. This can take minutes under emulation on a busy machine.
 */
async function boot(vmid: number): Promise<void> {
  await admin.run('POST', qemu(vmid, '/status/start'));
  await waitForGuestAgent(guest(vmid), 900);
  const status = await waitFor(
    async () => {
      // Under emulation, a booting guest may be too busy for its agent to respond in time.
      const text = await inGuest(vmid, 'cloud-init status --long || true').catch((error: Error) => {
        if (/it may be busy/.test(error.message)) return '';
        throw error;
      });
      return /status: (?:done|error)/.test(text) ? text : undefined;
    },
    { timeout: 600, every: 3000, what: `the end of cloud-init in VM ${vmid}` },
  );
  expect(status).toMatch(/status: done/);
}

const instanceId = (vmid: number) =>
  inGuest(vmid, 'cat /run/cloud-init/.instance-id 2>/dev/null || cat /var/lib/cloud/data/instance-id');

async function addresses(vmid: number): Promise<Record<string, string[]>> {
  interface Interface {
    readonly name: string;
    readonly 'ip-addresses'?: { readonly 'ip-address': string; readonly prefix: number }[];
  }
  const { result } = await admin.get<{ result: Interface[] }>(qemu(vmid, '/agent/network-get-interfaces'));
  return Object.fromEntries(
    result.map((iface) => [
      iface.name,
      (iface['ip-addresses'] ?? []).map((address) => `${address['ip-address']}/${address.prefix}`),
    ]),
  );
}

describe('nocloud', () => {
  beforeAll(() => boot(500), 1_600_000);

  test('applies the user, password and SSH keys', async () => {
    const user = await admin.get<string>(qemu(500, '/cloudinit/dump'), { type: 'user' });
    const hash = /^password: (\$5\$\S+)$/m.exec(user)?.[1];
    expect(await inGuest(500, "grep '^gast:' /etc/shadow | cut -d: -f2")).toBe(`${hash}\n`);
    expect(await inGuest(500, 'grep -v "^#" /home/gast/.ssh/authorized_keys')).toBe(`${keys.join('\n')}\n`);
    expect(JSON.stringify(await admin.get(qemu(500, '/config')))).not.toContain(hash);
  });

  test('applies the host name, addresses, routes and DNS settings', async () => {
    expect(await inGuest(500, 'hostname; hostname -f')).toBe('web\nweb.lab.example\n');
    const found = await addresses(500);
    expect(found.eth0).toEqual(expect.arrayContaining([`${network}.9/24`, 'fd00:77::9/64']));
    expect(found.eth1?.some((address) => address.startsWith(`${network}.`))).toBe(true);
    expect(await inGuest(500, 'ip route show default dev eth0; ip -6 route show default dev eth0')).toMatch(
      new RegExp(`via ${network}.1 [\\s\\S]*via fd00:77::1 `),
    );
    const resolved = await inGuest(500, 'resolvectl dns eth0; resolvectl domain eth0');
    for (const text of ['192.0.2.53', '2001:db8::53', 'lab.example']) expect(resolved).toContain(text);
    expect(await node.namespace.pings(`${network}.9`)).toBe(true);
  });
});

test('the Web UI allows a login on the serial console, and shows the address', async ({ onTestFinished }) => {
  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const { page, problems } = await openPage(browser, { colorScheme: 'dark' });
  await logInByForm(page, node);
  await page.goto(`${node.url}/qemu/500/serial`);
  await page.locator('.xterm').click();
  // The prompt was printed before the console connected.
  await expect
    .poll(() => page.keyboard.press('Enter').then(() => waitForTerminalText(page, /login:/, 10)), {
      timeout: 120_000,
    })
    .toContain('login:');
  await page.keyboard.type('gast\n');
  await waitForTerminalText(page, /Password:/, 30);
  await page.keyboard.type('Geheimnis: #1\n');
  await waitForTerminalText(page, /gast@web:~\$/, 60);
  await screenshot(page, 'e2e/6-debian-serial');
  await page.goto(`${node.url}/qemu/500/summary`);
  await page.getByText(`${network}.9`).first().waitFor({ timeout: 30_000 });
  await screenshot(page, 'e2e/7-debian-summary');
  expect(problems).toEqual([]);
}, 600_000);

describe('backup', () => backupTests(() => node, 500));

describe('guest agent', () => {
  agentTests(() => guest(500));
  agentChangeTests(() => guest(500));
  agentPowerTests(() => guest(500));
});

describe('clone', () => {
  beforeAll(async () => {
    await admin.run('POST', qemu(500, '/clone'), { newid: 501, name: 'copy', full: 1 }, 300);
    await admin.call('PUT', qemu(501, '/config'), {
      citype: 'configdrive2',
      ipconfig0: `ip=${network}.10/24,gw=${network}.1`,
      ipconfig1: 'ip=dhcp',
    });
    await boot(501);
  }, 1_600_000);

  test('gets its own host name, address, MAC and instance ID from a config drive', async () => {
    expect(await inGuest(501, 'cat /run/cloud-init/cloud-id')).toMatch(/configdrive|openstack|config-disk/);
    expect(await inGuest(501, 'hostname -f')).toBe('copy.lab.example\n');
    const found = await addresses(501);
    expect(found.eth0).toContain(`${network}.10/24`);
    expect(found.eth1?.some((address) => address.startsWith(`${network}.`))).toBe(true);
    const { net0 } = await admin.get<{ net0: string }>(qemu(501, '/config'));
    const mac = /virtio=([0-9A-F:]+)/.exec(net0)?.[1]?.toLowerCase();
    expect(await inGuest(501, 'cat /sys/class/net/eth0/address')).toBe(`${mac}\n`);
    expect((await inGuest(501, 'ls /var/lib/cloud/instances')).trim().split('\n')).toHaveLength(2);
    await admin.run('POST', qemu(501, '/status/shutdown'), { timeout: 120 }, 150);
  });
});

describe('changed cloud-init settings', () => {
  beforeAll(async () => {
    await admin.call('PUT', `${node.path}/storage/local/snippets/user.yaml`, {
      content:
        '#cloud-config\nhostname: eigen\nfqdn: eigen.lab.example\nwrite_files:\n  - path: /etc/gruss\n    content: 旅館\n',
    });
    await admin.call('PUT', qemu(500, '/config'), {
      cicustom: 'user=local:snippets/user.yaml',
      ipconfig0: `ip=${network}.11/24`,
      delete: 'ipconfig1',
    });
    await boot(500);
  }, 1_600_000);

  test('starts a new instance and applies custom user data', async () => {
    expect(await inGuest(500, 'hostname')).toBe('eigen\n');
    expect(await inGuest(500, 'cat /etc/gruss')).toBe('旅館');
    const found = await addresses(500);
    expect(found.eth0).toContain(`${network}.11/24`);
    expect(found.eth0).not.toContain(`${network}.9/24`);
    expect(await instanceId(500)).toMatch(/^[0-9a-f]{40}\n?$/);
    expect((await inGuest(500, 'ls /var/lib/cloud/instances')).trim().split('\n')).toHaveLength(2);
    await admin.run('POST', qemu(500, '/status/shutdown'), { timeout: 120 }, 150);
  });
});
