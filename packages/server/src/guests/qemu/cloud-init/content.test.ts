/**
 * Checks the exact text of the generated cloud-init files, because the instance IDs of existing guests are
 * hashes of that text.
 */
import { createHash } from 'node:crypto';
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import { describe, expect, it, test } from 'vitest';
import { parseResolvConf } from '../../../host/net/resolv-conf.ts';
import { cloudInitContent, dumpCloudInit } from './content.ts';
import { cloudInitSettings } from './settings.ts';
import { fileContent } from './snippets.ts';
import { yamlScalar } from './yaml.ts';

const node = { servers: ['192.0.2.1'], search: ['lan.example'] };
const settings = (config: QemuConfig) => cloudInitSettings(100, config, node);
const filesOf = (config: QemuConfig): Record<string, string> =>
  Object.fromEntries(
    Object.entries(cloudInitContent(settings(config)).files).map(([path, file]) => [path, file.toString()]),
  );
const keys = encodeURIComponent('ssh-ed25519 AAAA me@home\n\nssh-rsa BBBB two words\n');

const web: QemuConfig = {
  name: 'web',
  ciuser: 'debian',
  cipassword: '$5$salt$hash',
  sshkeys: keys,
  searchdomain: 'example.org',
  nameserver: '198.51.100.1 198.51.100.2',
  net0: 'virtio=BC:24:11:00:00:01,bridge=vmbr0',
  net1: 'virtio=BC:24:11:00:00:02,bridge=vmbr0',
  ipconfig0: 'ip=192.0.2.5/23,gw=192.0.2.1,ip6=2001:db8::5/64,gw6=2001:db8::1',
  ipconfig1: 'ip=dhcp,ip6=auto',
};

const webUser = `#cloud-config
hostname: web
manage_etc_hosts: true
fqdn: web.example.org
user: debian
password: $5$salt$hash
ssh_authorized_keys:
  - ssh-ed25519 AAAA me@home
  - ssh-rsa BBBB two words
chpasswd:
  expire: False
users:
  - default
package_upgrade: true
`;

const webNetwork = `version: 1
config:
    - type: physical
      name: eth0
      mac_address: 'bc:24:11:00:00:01'
      subnets:
      - type: static
        address: '192.0.2.5'
        netmask: '255.255.254.0'
        gateway: '192.0.2.1'
      - type: static6
        address: '2001:db8::5/64'
        gateway: '2001:db8::1'
    - type: physical
      name: eth1
      mac_address: 'bc:24:11:00:00:02'
      subnets:
      - type: dhcp4
      - type: ipv6_slaac
    - type: nameserver
      address:
      - '198.51.100.1'
      - '198.51.100.2'
      search:
      - 'example.org'
`;

/** The guest also gets the DNS settings in the static subnet, which is not part of the instance ID. */
const webNetworkForGuest = webNetwork.replace(
  '      - type: static6',
  "        dns_nameservers: ['198.51.100.1', '198.51.100.2']\n        dns_search: ['example.org']\n$&",
);

describe('nocloud', () => {
  it('generates user data, a version 1 network config and an instance ID that hashes both', () => {
    const { label, files } = cloudInitContent(settings(web));
    expect(label).toBe('cidata');
    const id = createHash('sha1')
      .update(webUser + webNetwork)
      .digest('hex');
    expect(files).toEqual({
      'user-data': webUser,
      'network-config': webNetworkForGuest,
      'meta-data': `instance-id: ${id}\nlocal-hostname: web.example.org\n`,
      'vendor-data': '',
    });
  });

  it("defaults to the node's DNS settings and a host name based on the VMID", () => {
    const files = filesOf({ ciuser: 'root', ciupgrade: false });
    expect(files['user-data']).toBe(
      '#cloud-config\nhostname: VM100\nmanage_etc_hosts: true\nfqdn: VM100\nuser: root\ndisable_root: False\n' +
        'chpasswd:\n  expire: False\n',
    );
    expect(files['network-config']).toBe(
      "version: 1\nconfig:\n    - type: nameserver\n      address:\n      - '192.0.2.1'\n      search:\n      - 'lan.example'\n",
    );
  });

  it("omits the node's DNS settings with DHCP, which does not change the instance ID", () => {
    const config = { name: 'vm100', ciuser: 'admin', net0: 'virtio=BC:24:11:00:00:01', ipconfig0: 'ip=dhcp' };
    const { files } = cloudInitContent(
      cloudInitSettings(100, config, { servers: ['192.0.2.53'], search: ['old.example'] }),
    );
    expect(files['network-config']).not.toContain('nameserver');
    // Proxmox VE 9.2 computes this ID.
    expect(files['meta-data']).toContain('instance-id: 2a4d7181103e02000b7744c58c9281bfc86e8e58\n');
  });

  it("keeps the node's DNS settings if another device has a static gateway", () => {
    const { nameserver: _nameserver, ...config } = web;
    expect(filesOf(config)['network-config']).toContain("- '192.0.2.1'");
  });

  it('leaves the host name to a snippet with user data', () => {
    expect(cloudInitContent(settings(web), { user: 'mine' }).files['meta-data']).not.toContain('hostname');
  });

  it('changes the instance ID when an IP address changes', () => {
    const other = { ...web, ipconfig0: 'ip=192.0.2.6/23' };
    expect(filesOf(other)['meta-data']).not.toBe(filesOf(web)['meta-data']);
  });

  it('uses custom files in place of generated ones, up to 3 MiB', () => {
    const { files } = cloudInitContent(settings(web), { user: 'mine', vendor: 'theirs' });
    expect(files).toMatchObject({
      'user-data': 'mine',
      'vendor-data': 'theirs',
      'network-config': webNetworkForGuest,
    });
    expect(() => cloudInitContent(settings(web), { user: 'x'.repeat(3 * 1024 * 1024) })).toThrow(/3 MiB/);
  });
});

describe('multiple network devices', () => {
  const netDevices: QemuConfig = {
    net0: 'virtio=BC:24:11:00:00:01',
    net1: 'virtio=BC:24:11:00:00:02',
    net2: 'virtio=BC:24:11:00:00:03',
    net10: 'virtio=BC:24:11:00:00:04',
    ipconfig0: 'ip=dhcp,ip6=dhcp',
    ipconfig2: 'ip6=auto',
    ipconfig10: 'ip=192.0.2.5/25,ip6=manual',
    // There is no matching net7 device.
    ipconfig7: 'ip=dhcp',
    nameserver: '192.0.2.53',
    searchdomain: 'a.example b.example',
  };

  it('configures only devices that have an ipconfigN key in nocloud format', () => {
    const network = filesOf(netDevices)['network-config'] ?? '';
    const types = [...network.matchAll(/name: (eth\d+)|- type: (\w+4|\w+6|ipv6_slaac|manual|static)$/gm)];
    expect(types.map(([, name, type]) => name ?? type)).toEqual([
      ...['eth0', 'dhcp4', 'dhcp6', 'eth10', 'static', 'manual', 'eth2', 'ipv6_slaac'],
    ]);
    expect(network).toContain("netmask: '255.255.255.128'");
    expect(network).toContain("search:\n      - 'a.example'\n      - 'b.example'\n");
  });

  it('configures only devices that have an ipconfigN key in configdrive2 format', () => {
    const network = filesOf({ ...netDevices, citype: 'configdrive2' })['openstack/content/0000'] ?? '';
    expect(network.match(/^(?:auto|iface) eth.*$/gm)).toEqual([
      ...['auto eth0', 'iface eth0 inet dhcp', 'iface eth0 inet6 dhcp'],
      ...['auto eth10', 'iface eth10 inet static', 'iface eth10 inet6 manual'],
      ...['auto eth2', 'iface eth2 inet6 auto'],
    ]);
    expect(network).toContain('dns_search a.example b.example');
  });
});

describe('configdrive2', () => {
  it('generates an interfaces(5) file, network data and a UUID', () => {
    const { label, files } = cloudInitContent(settings({ ...web, citype: 'configdrive2' }));
    const network = (mac0: string, mac1: string) => `auto lo
iface lo inet loopback

        dns_nameservers 198.51.100.1 198.51.100.2
        dns_search example.org
auto eth0
iface eth0 inet static
${mac0}        address 192.0.2.5
        netmask 255.255.254.0
        gateway 192.0.2.1
iface eth0 inet6 static
${mac0}        address 2001:db8::5
        netmask 64
        gateway 2001:db8::1
auto eth1
iface eth1 inet dhcp
${mac1}iface eth1 inet6 auto
${mac1}`;
    // MAC addresses are excluded from the instance ID because Proxmox VE does not write them.
    const mac = (last: string) => `        hwaddress ether bc:24:11:00:00:${last}\n`;
    const id = createHash('sha1')
      .update(webUser + network('', ''))
      .digest('hex');
    expect(label).toBe('config-2');
    expect(files).toEqual({
      'openstack/latest/user_data': webUser,
      'openstack/content/0000': network(mac('01'), mac('02')),
      'openstack/latest/network_data.json': expect.any(String),
      'openstack/latest/meta_data.json': `{\n     "uuid": "${id}",\n     "hostname": "web.example.org",\n     "network_config": { "content_path": "/content/0000" }\n}\n`,
    });
  });

  it('writes dual-stack addresses and DNS to network_data.json for Linux guests', () => {
    const config: QemuConfig = {
      ...web,
      net0: 'virtio=BC:24:11:00:00:01,bridge=vmbr0,mtu=1400',
      ipconfig0: 'ip=192.0.2.5/23,gw=192.0.2.1,ip6=2001:db8::5/56,gw6=2001:db8::1',
      citype: 'configdrive2',
    };
    expect(JSON.parse(filesOf(config)['openstack/latest/network_data.json'] ?? '')).toEqual({
      links: [
        { id: 'net0', name: 'eth0', type: 'phy', ethernet_mac_address: 'bc:24:11:00:00:01', mtu: 1400 },
        { id: 'net1', name: 'eth1', type: 'phy', ethernet_mac_address: 'bc:24:11:00:00:02' },
      ],
      networks: [
        {
          id: 'net0-0',
          link: 'net0',
          type: 'ipv4',
          ip_address: '192.0.2.5',
          netmask: '255.255.254.0',
          gateway: '192.0.2.1',
          routes: [{ network: '0.0.0.0', netmask: '0.0.0.0', gateway: '192.0.2.1' }],
        },
        {
          id: 'net0-1',
          link: 'net0',
          type: 'ipv6',
          ip_address: '2001:db8::5',
          netmask: 'ffff:ffff:ffff:ff00::',
          gateway: '2001:db8::1',
          routes: [{ network: '::', netmask: '::', gateway: '2001:db8::1' }],
        },
        { id: 'net1-0', link: 'net1', type: 'ipv4_dhcp' },
        { id: 'net1-1', link: 'net1', type: 'ipv6_slaac' },
      ],
      services: [
        { type: 'dns', address: '198.51.100.1', search: ['example.org'] },
        { type: 'dns', address: '198.51.100.2' },
      ],
    });
  });

  it('omits network_data.json for a custom network file and encodes vendor data as JSON', () => {
    const { files } = cloudInitContent(settings({ ...web, citype: 'configdrive2' }), {
      network: 'auto eth0\n',
      vendor: '#cloud-config\n',
    });
    expect(files).toMatchObject({
      'openstack/content/0000': 'auto eth0\n',
      'openstack/latest/vendor_data.json': '"#cloud-config\\n"',
    });
    expect(files).not.toHaveProperty(['openstack/latest/network_data.json']);
  });

  it('is the default for Windows and puts the password and keys where cloudbase-init reads them', () => {
    const { label, files } = cloudInitContent(settings({ ...web, ostype: 'win11', cipassword: 'se: cret' }));
    expect(label).toBe('config-2');
    expect(JSON.parse(String(files['openstack/latest/meta_data.json']))).toMatchObject({
      admin_pass: 'se: cret',
      public_keys: { 'key-0': 'ssh-ed25519 AAAA me@home', 'key-1': 'ssh-rsa BBBB two words' },
    });
    expect(files['openstack/content/0000']).toMatch(/^auto eth0\n/);
    expect(files['openstack/content/0000']).toContain('dns-nameservers 198.51.100.1 198.51.100.2');
    expect(files['openstack/latest/user_data']).toContain('password: "se: cret"\n');
  });
});

it('generates a single context script for opennebula', () => {
  const { label, files } = cloudInitContent(settings({ ...web, citype: 'opennebula' }));
  expect(label).toBe('CONTEXT');
  expect(files).toEqual({
    'context.sh': `USERNAME=debian
CRYPTED_PASSWORD_BASE64=JDUkc2FsdCRoYXNo
SSH_PUBLIC_KEY="ssh-ed25519 AAAA me@home
ssh-rsa BBBB two words"
SET_HOSTNAME=web
DNS="198.51.100.1 198.51.100.2"
SEARCH_DOMAIN=example.org
ETH0_MAC=bc:24:11:00:00:01
ETH0_IP=192.0.2.5
ETH0_MASK=255.255.254.0
ETH0_GATEWAY=192.0.2.1
ETH0_IP6=2001:db8::5
ETH0_MASK6=64
ETH0_IP6_PREFIX_LENGTH=64
ETH0_MAC6=bc:24:11:00:00:01
ETH0_GATEWAY6=2001:db8::1
ETH0_IP6_GATEWAY=2001:db8::1
ETH1_MAC=bc:24:11:00:00:02
ETH1_DHCP=YES
ETH1_METHOD=dhcp
ETH1_AUTO6=YES
ETH1_IP6_METHOD=auto
NETWORK=YES
`,
  });
});

it('masks the password in dumps, and its hash in the instance ID', () => {
  expect(dumpCloudInit(settings(web), 'user', false)).toContain('password: **********\n');
  expect(dumpCloudInit(settings(web), 'user', true)).toBe(webUser);
  expect(dumpCloudInit(settings(web), 'network', false)).toBe(webNetworkForGuest);
  expect(dumpCloudInit(settings(web), 'meta', true)).toBe(filesOf(web)['meta-data']);
  expect(dumpCloudInit(settings(web), 'meta', false)).not.toBe(filesOf(web)['meta-data']);
});

test.each([
  ['packed, byte for byte', Buffer.from('1f8b0800000000000003', 'hex'), undefined],
  ['Latin-1, byte for byte', Buffer.from('#cloud-config\n# Müller\n', 'latin1'), undefined],
  ['UTF-8', Buffer.from('# 旅館\n'), '# 旅館\n'],
  ['with a byte order mark', Buffer.from('\ufeff#cloud-config\n'), '#cloud-config\n'],
  ['UTF-16, as Windows saves it', Buffer.from('\ufeff#cloud-config\n', 'utf16le'), '#cloud-config\n'],
  ['UTF-16, the other way round', Buffer.from('\ufeff# ü\n', 'utf16le').swap16(), '# ü\n'],
])('reads a snippet (%s)', (_what, bytes, text) => {
  expect(fileContent(bytes)).toEqual(text ?? bytes);
});

it('skips loopback name servers when parsing resolv.conf', () => {
  const text = 'domain a\nnameserver 127.0.0.53\n# nameserver 9.9.9.9\nnameserver 192.0.2.53\nsearch b c\n';
  expect(parseResolvConf(text)).toEqual({ servers: ['192.0.2.53'], search: ['b', 'c'] });
});

it.each([
  ['web', 'web'],
  ['$5$salt$hash', '$5$salt$hash'],
  ['123', '"123"'],
  ['yes', '"yes"'],
  ['a: b', '"a: b"'],
  ['a #b', '"a #b"'],
  ['- x', '"- x"'],
  ['旅館', '"旅館"'],
])('writes %s as %s in YAML', (text, yaml) => expect(yamlScalar(text)).toBe(yaml));

it("keeps the instance ID when the servers behind the node's local resolver are added", () => {
  const config: QemuConfig = { net0: 'virtio=BC:24:11:00:00:01', ipconfig0: 'ip=192.0.2.5/24' };
  const stub = { servers: [], search: ['.'] };
  const before = cloudInitContent(cloudInitSettings(100, config, stub)).files;
  const after = cloudInitContent(cloudInitSettings(100, config, node, stub)).files;
  expect(String(after['network-config'])).toContain('192.0.2.1');
  expect(after['meta-data']).toEqual(before['meta-data']);
});

test('allows the password over SSH only in a VM that was created for it', () => {
  const meta = 'ctime=1,pwauth=1';
  expect(Object.values(filesOf({ ...web, meta })).join()).toContain('\nssh_pwauth: true\n');
  expect(Object.values(filesOf({ ...web, meta: 'ctime=1' })).join()).not.toContain('ssh_pwauth');
});
