import { expect, test } from 'vitest';
import { type IpInterface, lacksUplink } from './uplinks.ts';

const address = (local: string) => [{ local, scope: 'global' }];

/** `eno1` leads through a bridge and a VLAN to the router. `eno2` has a second address, and `eno3` has none. */
function host(carriers: string): IpInterface[] {
  const nic = (ifname: string) => ({ ifname, flags: carriers.includes(ifname) ? ['LOWER_UP'] : [] });
  const flags = ['LOWER_UP'];
  return [
    { ifname: 'lo', flags, addr_info: [{ local: '127.0.0.1', scope: 'host' }] },
    { ...nic('eno1'), master: 'vmbr0' },
    { ...nic('eno2'), addr_info: address('10.0.2.1') },
    nic('eno3'),
    { ifname: 'tap100i0', flags, master: 'vmbr0' },
    { ifname: 'fwpr101p0', flags, master: 'vmbr0' },
    { ifname: 'vmbr0', flags, linkinfo: { info_kind: 'bridge' } },
    {
      ifname: 'vmbr0.5',
      flags,
      link: 'vmbr0',
      linkinfo: { info_kind: 'vlan' },
      addr_info: address('10.0.1.1'),
    },
  ];
}

const routes = [{ dev: 'vmbr0.5' }];

test.each([
  ['only guests give the bridge a carrier', '', routes, '10.0.1.1', true],
  ['only networks outside the cluster have a carrier', 'eno2 eno3', routes, '10.0.1.1', true],
  ['the switch is up', 'eno1', routes, '10.0.1.1', false],
  ['the direct cable to the other node is down', 'eno1', routes, '10.0.2.1', false],
  ['that cable is down and there is no default route', 'eno1', [], '10.0.2.1', false],
  ['the default route has several hops', 'eno1', [{ nexthops: routes }], '10.0.2.1', false],
  ['no address has a carrier and there is no default route', 'eno3', [], '10.0.2.1', true],
])('judges a node where %s', (_title, carriers, defaultRoutes, clusterAddress, expected) => {
  expect(lacksUplink(host(carriers), defaultRoutes, [clusterAddress])).toBe(expected);
});
