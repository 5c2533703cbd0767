import { expect, test } from 'vitest';
import { InterfacesFile } from '../interfaces-file.ts';
import { definitionsIn } from './definition.ts';
import { type NodeNetworkFacts, networkProblems } from './problems.ts';

const good = `
auto eno1
iface eno1 inet manual
auto vmbr0
iface vmbr0 inet static
	address 192.0.2.10/24
	gateway 192.0.2.1
	bridge-ports eno1
	bridge-vlan-aware yes
`;
const facts: NodeNetworkFacts = {
  present: ['eno1', 'eno2'],
  guestBridges: ['vmbr0'],
  hadGateway: true,
  hasDhcpClient: true,
  hasOpenVSwitch: true,
  file: '/etc/network/interfaces',
};

const problems = (text: string, more: Partial<NodeNetworkFacts> = {}): string[] => {
  const all = definitionsIn(InterfacesFile.parse(text));
  return networkProblems(all, { ...facts, ...more }).map(({ severity, text: { id } }) => `${severity} ${id}`);
};

test.each<[string, string, string[], Partial<NodeNetworkFacts>?]>([
  ['nothing wrong', good, []],
  [
    'DHCP without a client',
    good.replace(/static[\s\S]*gateway.*/, 'dhcp'),
    ['error network.noDhcpClient'],
    { hasDhcpClient: false },
  ],
  [
    'a VLAN ID that is none',
    `${good}auto eno1.5000\niface eno1.5000 inet manual\n`,
    ['error network.badVlanId'],
  ],
  [
    'a bridge of Open vSwitch without it',
    `${good}auto vmbr1\niface vmbr1 inet manual\n ovs_type OVSBridge\n`,
    ['error network.noOpenVSwitch'],
    { hasOpenVSwitch: false },
  ],
  ['DHCP', good.replace(/static[\s\S]*gateway.*/, 'dhcp'), []],
  [
    'DHCP beside a fixed IPv6 address',
    `${good.replace(/static[\s\S]*gateway.*/, 'dhcp')}iface vmbr0 inet6 static\n	address 2001:db8::1/64\n`,
    ['error network.dhcpWithIpv6'],
  ],
  [
    'a port in two bridges',
    `${good}auto vmbr1\niface vmbr1 inet manual\n bridge-ports eno1\n`,
    ['error network.portTwice'],
  ],
  ['a port that is not there', good.replace('ports eno1', 'ports eno1 eno7'), ['error network.portMissing']],
  [
    'a port with an address',
    good.replace('iface eno1 inet manual', 'iface eno1 inet static\n address 192.0.2.11/24'),
    ['error network.portAddress'],
  ],
  ['packets too large for the port', `${good}	mtu 9000\n`, ['error network.mtuMismatch']],
  [
    'large packets everywhere',
    `${good}	mtu 9000\n`.replace('iface eno1 inet manual', 'iface eno1 inet manual\n mtu 9000'),
    [],
  ],
  [
    'a gateway elsewhere',
    good.replace('gateway 192.0.2.1', 'gateway 192.0.3.1'),
    ['error network.gatewayOutside'],
  ],
  [
    'itself as gateway',
    good.replace('gateway 192.0.2.1', 'gateway 192.0.2.10'),
    ['error network.gatewaySelf'],
  ],
  ['no gateway', good.replace(/\tgateway.*\n/, ''), ['warning network.noGateway']],
  ['the network as address', good.replace('2.10/24', '2.0/24'), ['error network.addressOfNetwork']],
  [
    'two gateways',
    `${good}auto eno2\niface eno2 inet static\n address 198.51.100.2/24\n gateway 198.51.100.1\n`,
    ['error network.gatewayTwice'],
  ],
  [
    'no address at all',
    'auto eno1\niface eno1 inet manual\n',
    ['error network.noAddress', 'warning network.noGateway', 'error network.bridgeInUse'],
  ],
  ['DHCP', 'auto eno1\niface eno1 inet dhcp\n', [], { guestBridges: [] }],
  [
    'a bond without ports',
    `${good}auto bond0\niface bond0 inet manual\n bond-slaves none\n bond-mode 802.3ad\n`,
    ['error network.emptyBond'],
  ],
  [
    'a VLAN twice, and one of nothing',
    `${good}iface eno1.5 inet manual\niface five inet manual\n vlan-raw-device eno1\n vlan-id 5\niface eno9.5 inet manual\n`,
    ['error network.vlanTwice', 'error network.vlanDeviceMissing'],
  ],
  [
    'a second VLAN-aware bridge',
    `${good}auto vmbr1\niface vmbr1 inet manual\n bridge-ports none\n bridge-vlan-aware yes\n`,
    ['error network.secondVlanAware'],
  ],
  [
    'several of them where ifupdown2 accepts it',
    `${good}auto vmbr1\niface vmbr1 inet manual\n bridge-ports none\n bridge-vlan-aware yes\n`,
    [],
    { manyVlanAware: true },
  ],
  [
    'the address for the cluster gone',
    good,
    ['error network.clusterAddress'],
    { clusterAddress: '192.0.2.9' },
  ],
  [
    'a mistyped option, and one of a script',
    good.replace('gateway 192', 'gatway 192').replace('auto vmbr0', '	x-rack 7\nauto vmbr0'),
    ['warning network.unknownOption', 'warning network.noGateway'],
  ],
  ['unknown lines', good, ['error network.unknownLine'], { unknownLines: [{ line: 3, text: 'adress 1' }] }],
  ['a bridge that Apply leaves alone', good.replace('auto vmbr0\n', ''), ['warning network.notAuto']],
])('validates a config with %s', (_name, text, expected, more) => {
  expect(problems(text, more)).toEqual(expected);
});
