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

const parse = (text: string) => definitionsIn(InterfacesFile.parse(text));

const problems = (text: string, more: Partial<NodeNetworkFacts> = {}): string[] => {
  const all = parse(text);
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
  ['no port that exists', good.replace('ports eno1', 'ports eno7'), ['error network.portMissing']],
  [
    'one of two ports missing',
    good.replace('ports eno1', 'ports eno1 eno7'),
    ['warning network.portMissing'],
  ],
  [
    'a port that a command creates',
    good.replace('ports eno1', 'ports tap9\n pre-up ip tuntap add tap9 mode tap'),
    ['warning network.portMissing'],
  ],
  ['an undefined VLAN as port', good.replace('ports eno1', 'ports eno1.100'), []],
  ['ports given by a pattern', good.replace('ports eno1', 'ports glob swp1-6'), []],
  [
    'an error in an interface that is not started',
    `${good}iface vmbr1 inet manual\n bridge-ports eno1\n`,
    ['warning network.portTwice', 'warning network.notAuto'],
  ],
  [
    'an error that the active config has too',
    good.replace('ports eno1', 'ports eno7'),
    ['warning network.portMissing'],
    { active: parse(good.replace('ports eno1', 'ports eno7')) },
  ],
  ['a /32 with a gateway', good.replace('2.10/24', '9.10/32'), []],
  ['pointopoint', good.replace('2.10/24', '9.10/27\n pointopoint 192.0.2.1'), []],
  [
    'an IPv6 gateway outside the /64',
    `${good}iface vmbr0 inet6 static\n address 2001:db8:1:4512::1/64\n gateway 2001:db8:1:45ff:ff:ff:ff:ff\n`,
    ['warning network.gatewayOutside'],
  ],
  [
    'a gateway that is not an address',
    good.replace('gateway 192.0.2.1', 'gateway x'),
    ['error network.badAddress'],
  ],
  [
    'one /32 on two interfaces',
    `${good.replace('/24', '/32')}auto eno2\niface eno2 inet static\n address 192.0.2.10/32\n`,
    [],
  ],
  [
    'one /24 on two interfaces',
    `${good}auto eno2\niface eno2 inet static\n address 192.0.2.10/24\n`,
    ['warning network.addressTwice'],
  ],
  ...['metric 200', 'vrf mgmt'].map((option): [string, string, string[]] => [
    `a second gateway with ${option}`,
    `${good}auto eno2\niface eno2 inet static\n address 198.51.100.2/24\n gateway 198.51.100.1\n ${option}\n`,
    [],
  ]),
  [
    'the cluster address as second address',
    `${good} address 192.0.2.9/24\n`,
    [],
    { clusterAddress: '192.0.2.9' },
  ],
  [
    'a port with an address',
    good.replace('iface eno1 inet manual', 'iface eno1 inet static\n address 192.0.2.11/24'),
    ['error network.portAddress'],
  ],
  ['packets too large for the port', `${good}	mtu 9000\n`, ['warning network.mtuMismatch']],
  [
    'large packets everywhere',
    `${good}	mtu 9000\n`.replace('iface eno1 inet manual', 'iface eno1 inet manual\n mtu 9000'),
    [],
  ],
  [
    'a gateway elsewhere',
    good.replace('gateway 192.0.2.1', 'gateway 192.0.3.1'),
    ['warning network.gatewayOutside'],
  ],
  [
    'itself as gateway',
    good.replace('gateway 192.0.2.1', 'gateway 192.0.2.10'),
    ['error network.gatewaySelf'],
  ],
  ['no gateway', good.replace(/\tgateway.*\n/, ''), ['warning network.noGateway']],
  ['the network as address', good.replace('2.10/24', '2.0/24'), ['warning network.addressOfNetwork']],
  [
    'two gateways',
    `${good}auto eno2\niface eno2 inet static\n address 198.51.100.2/24\n gateway 198.51.100.1\n`,
    ['error network.gatewayTwice'],
  ],
  [
    'no address at all',
    'auto eno1\niface eno1 inet manual\n',
    ['error network.noAddress', 'warning network.noGateway', 'error network.bridgeInUse'],
    { active: parse(good) },
  ],
  ['DHCP', 'auto eno1\niface eno1 inet dhcp\n', [], { guestBridges: [] }],
  [
    'a bond without ports',
    `${good}auto bond0\niface bond0 inet manual\n bond-slaves none\n bond-mode 802.3ad\n`,
    ['warning network.emptyBond'],
  ],
  [
    'a VLAN twice, and one of nothing',
    `${good}auto eno1.5 five eno9.5\niface eno1.5 inet manual\niface five inet manual\n vlan-raw-device eno1\n vlan-id 5\niface eno9.5 inet manual\n`,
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
