import { expect, test } from 'vitest';
import { configurationOf, type KernelLink } from './configuration.ts';

const link = (ifname: string, more: Partial<KernelLink> = {}): KernelLink => ({
  ifname,
  link_type: 'ether',
  mtu: 1500,
  flags: ['UP'],
  ...more,
});
const address = (local: string, prefixlen: number, more = {}) => ({
  family: local.includes(':') ? ('inet6' as const) : ('inet' as const),
  local,
  prefixlen,
  scope: 'global',
  ...more,
});

test("converts the kernel's network state to an equivalent ifupdown2 config", () => {
  const links = [
    link('lo', { link_type: 'loopback', mtu: 65_536 }),
    link('eno1', { master: 'bond0' }),
    link('eno2', { master: 'bond0' }),
    link('eno3', { addr_info: [address('203.0.113.9', 24, { dynamic: true })] }),
    link('bond0', {
      master: 'br0',
      linkinfo: { info_kind: 'bond', info_data: { mode: '802.3ad', ad_lacp_rate: 'fast' } },
    }),
    link('br0', {
      linkinfo: { info_kind: 'bridge', info_data: { vlan_filtering: 1 } },
      addr_info: [address('192.0.2.10', 24), address('192.0.2.11', 24), address('2001:db8::10', 64)],
    }),
    link('br0.30', {
      link: 'br0',
      mtu: 9000,
      linkinfo: { info_kind: 'vlan', info_data: { id: 30 } },
      addr_info: [address('198.51.100.10', 24)],
    }),
    link('docker0', { linkinfo: { info_kind: 'bridge' }, addr_info: [address('172.17.0.1', 16)] }),
    link('tap100i0', { master: 'br0', linkinfo: { info_kind: 'tun' } }),
  ];
  const routes = [
    { dst: 'default', gateway: '192.0.2.1', dev: 'br0', protocol: 'static' },
    { dst: '10.8.0.0/16', gateway: '192.0.2.2', dev: 'br0', protocol: 'static' },
    { dst: '192.0.2.0/24', dev: 'br0', protocol: 'kernel' },
    { dst: 'default', gateway: '203.0.113.1', dev: 'eno3', protocol: 'dhcp' },
  ];
  expect(configurationOf('', links, routes)).toBe(`auto lo
iface lo inet loopback

iface eno1 inet manual

iface eno2 inet manual

auto eno3
iface eno3 inet dhcp

auto bond0
iface bond0 inet manual
	bond-slaves eno1 eno2
	bond-miimon 100
	bond-mode 802.3ad
	bond-lacp-rate 1

auto br0
iface br0 inet static
	bridge-ports bond0
	bridge-stp off
	bridge-fd 0
	address 192.0.2.10/24
	address 192.0.2.11/24
	gateway 192.0.2.1
	bridge-vlan-aware yes
	bridge-vids 2-4094
	up ip route replace 10.8.0.0/16 via 192.0.2.2 dev br0

iface br0 inet6 static
	address 2001:db8::10/64

auto br0.30
iface br0.30 inet static
	address 198.51.100.10/24
	mtu 9000
`);
});
