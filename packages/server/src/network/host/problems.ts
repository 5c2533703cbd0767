/**
 * Validates a network config before it is applied. All functions are pure and take facts about the node as
 * input.
 */

import { contains, type IpNetwork, isIpv6LinkLocal, parseIp, parseNetwork } from '@ryokan/api/ip-address.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { type InterfaceDefinition, portsOf } from './definition.ts';
import { suggestInterfaceOption } from './option-names.ts';

export interface NetworkProblem {
  /** An error prevents the config from being applied. */
  readonly severity: 'error' | 'warning';
  readonly text: Text;
  readonly iface?: string;
}

export const isError = ({ severity }: NetworkProblem): boolean => severity === 'error';

export interface NodeNetworkFacts {
  /** Path of the config file. `unknownLines` lists the lines in it that cannot be parsed. */
  readonly file: string;
  readonly unknownLines?: readonly { readonly line: number; readonly text: string }[];
  /** Existing interfaces that need no definition, such as physical ones. */
  readonly present: readonly string[];
  /** Bridges that running guests are connected to. */
  readonly guestBridges: readonly string[];
  /** Address at which the other cluster nodes reach this node. */
  readonly clusterAddress?: string | undefined;
  /** True if the active config has a default gateway or uses DHCP, which may provide one. */
  readonly hadGateway: boolean;
  /** True if ifupdown2 is configured to allow multiple VLAN-aware bridges. */
  readonly manyVlanAware?: boolean;
  /** Whether the programs that ifupdown2 needs for DHCP and Open vSwitch are installed. */
  readonly hasDhcpClient?: boolean;
  readonly hasOpenVSwitch?: boolean;
}

type Report = (severity: NetworkProblem['severity'], text: Text, iface?: string) => void;

/**
 * Returns all problems in a config. `all` must contain every definition, including those from included files.
 */
export function networkProblems(
  all: readonly InterfaceDefinition[],
  facts: NodeNetworkFacts,
): NetworkProblem[] {
  const problems: NetworkProblem[] = [];
  const report: Report = (severity, text, iface) =>
    problems.push({ severity, text, ...(iface === undefined ? {} : { iface }) });
  for (const { line, text } of facts.unknownLines ?? [])
    report(
      'error',
      msg(
        'network.unknownLine',
      )`Line ${line} of ${facts.file} cannot be parsed: '${text}'. Correct the file on the node.`,
    );
  const byName = new Map(all.map((definition) => [definition.iface, definition]));
  const known = new Set([...facts.present, ...byName.keys()]);
  portProblems(all, byName, known, report);
  for (const definition of all) {
    mtuProblems(definition, byName, report);
    addressProblems(definition, report);
    optionProblems(definition, report);
  }
  vlanProblems(all, known, facts, report);
  const ovsInterface = all.find(({ type }) => type.startsWith('OVS'));
  if (ovsInterface && !facts.hasOpenVSwitch)
    report(
      'error',
      msg(
        'network.noOpenVSwitch',
      )`${ovsInterface.iface} requires Open vSwitch, which is not installed. Run 'apt install openvswitch-switch' on the node.`,
      ovsInterface.iface,
    );
  reachabilityProblems(all, facts, report);
  return problems;
}

function optionProblems({ iface, options = [], options6 = [] }: InterfaceDefinition, report: Report): void {
  for (const line of [...options, ...options6]) {
    const key = line.split(' ')[0] ?? '';
    const suggestion = suggestInterfaceOption(key);
    if (suggestion !== undefined)
      report(
        'warning',
        msg(
          'network.unknownOption',
        )`${iface}: ifupdown2 ignores the unknown option '${key}'. Did you mean '${suggestion}'?`,
        iface,
      );
  }
}

/** Returns the member ports of a bridge or bond. */
const partsOf = (definition: InterfaceDefinition): string[] => [
  ...portsOf(definition.bridge_ports),
  ...portsOf(definition.slaves),
  ...portsOf(definition.ovs_bonds),
  ...(definition.type === 'OVSBridge' ? portsOf(definition.ovs_ports) : []),
];

function portProblems(
  all: readonly InterfaceDefinition[],
  byName: ReadonlyMap<string, InterfaceDefinition>,
  known: ReadonlySet<string>,
  report: Report,
): void {
  const users = new Map<string, string>();
  for (const { iface, ...definition } of all) {
    for (const part of partsOf({ iface, ...definition })) {
      const user = users.get(part);
      if (user !== undefined)
        report('error', msg('network.portTwice')`${part} is a port of both ${user} and ${iface}.`, iface);
      users.set(part, iface);
      if (!known.has(part) && !/^(glob|regex)$|[()*[]/.test(part))
        report(
          'error',
          msg('network.portMissing')`${iface} has the port ${part}, which does not exist on this node.`,
          iface,
        );
      const port = byName.get(part);
      if (port && !port.type.startsWith('OVS') && (port.cidr ?? port.cidr6 ?? dhcpOf(port)) !== undefined)
        report(
          'error',
          msg(
            'network.portAddress',
          )`${part} is a port of ${iface} and has an address of its own. Move the address to ${iface}.`,
          part,
        );
    }
    if (definition.type === 'bond' && portsOf(definition.slaves).length === 0)
      report('error', msg('network.emptyBond')`The bond ${iface} has no ports.`, iface);
    const primary = definition['bond-primary'];
    if (primary !== undefined && definition.type === 'bond' && !portsOf(definition.slaves).includes(primary))
      report(
        'error',
        msg('network.bondPrimary')`The primary port ${primary} is not a port of the bond ${iface}.`,
        iface,
      );
  }
}

const dhcpOf = (definition: InterfaceDefinition): string | undefined =>
  [definition.method, definition.method6].find((method) => method === 'dhcp');

const defaultMtu = 1500;

/** Reports an interface whose MTU exceeds that of an underlying interface. */
function mtuProblems(
  definition: InterfaceDefinition,
  byName: ReadonlyMap<string, InterfaceDefinition>,
  report: Report,
): void {
  const below = [
    ...partsOf(definition),
    ...(definition['vlan-raw-device'] ? [definition['vlan-raw-device']] : []),
  ];
  for (const name of below) {
    const lower = byName.get(name)?.mtu ?? defaultMtu;
    // A bond sets its own MTU on its ports.
    if (definition.mtu === undefined || definition.mtu <= lower || definition.type === 'bond') continue;
    report(
      'error',
      msg(
        'network.mtuMismatch',
      )`${definition.iface} has MTU ${definition.mtu}, but ${name} below it only ${lower}. Set the MTU of ${name} first.`,
      definition.iface,
    );
  }
}

function addressProblems(definition: InterfaceDefinition, report: Report): void {
  for (const [cidr, gateway] of [
    [definition.cidr, definition.gateway],
    [definition.cidr6, definition.gateway6],
  ] as const) {
    const network = cidr === undefined ? undefined : parseNetwork(cidr);
    if (cidr !== undefined && !network)
      report(
        'error',
        msg('network.badAddress')`${definition.iface}: '${cidr}' is not an address.`,
        definition.iface,
      );
    const target = gateway === undefined ? undefined : parseIp(gateway);
    if (gateway === undefined || !network) continue;
    if (!target || (!contains(network, target) && !isIpv6LinkLocal(target)))
      report(
        'error',
        msg(
          'network.gatewayOutside',
        )`${definition.iface}: the gateway ${gateway} is not in the network of ${cidr ?? ''}.`,
        definition.iface,
      );
    if (target?.value === network.address)
      report(
        'error',
        msg(
          'network.gatewaySelf',
        )`${definition.iface}: the gateway ${gateway} is the address of the interface itself.`,
        definition.iface,
      );
    if (cidr !== undefined && isNetworkOrBroadcast(network))
      report(
        'error',
        msg(
          'network.addressOfNetwork',
        )`${definition.iface}: ${cidr} is the network or broadcast address, not that of a host.`,
        definition.iface,
      );
  }
  if (definition.method === 'dhcp' && definition.cidr6 !== undefined)
    report(
      'error',
      msg(
        'network.dhcpWithIpv6',
      )`${definition.iface}: ifupdown2 cannot combine an IPv4 address from DHCP with a fixed IPv6 address. Set a fixed IPv4 address, or get the IPv6 address from the router.`,
      definition.iface,
    );
  if (definition.type === 'bridge' && !definition.autostart)
    report(
      'warning',
      msg('network.notAuto')`${definition.iface} does not start automatically. Applying does not change it.`,
      definition.iface,
    );
}

const isNetworkOrBroadcast = ({ family, prefix, address, first, last }: IpNetwork): boolean =>
  family === 4 && prefix <= 30 && (address === first || address === last);

function vlanProblems(
  all: readonly InterfaceDefinition[],
  known: ReadonlySet<string>,
  facts: NodeNetworkFacts,
  report: Report,
): void {
  const taken = new Map<string, string>();
  for (const vlan of all.filter(({ type }) => type === 'vlan')) {
    const device = vlan['vlan-raw-device'] ?? '';
    const key = `${device}.${vlan['vlan-id'] ?? ''}`;
    const other = taken.get(key);
    if (other !== undefined)
      report(
        'error',
        msg(
          'network.vlanTwice',
        )`VLAN ${vlan['vlan-id'] ?? ''} of ${device} is used by both ${other} and ${vlan.iface}.`,
        vlan.iface,
      );
    taken.set(key, vlan.iface);
    const id = vlan['vlan-id'] ?? 0;
    if (id < 1 || id > 4094)
      report(
        'error',
        msg('network.badVlanId')`${vlan.iface}: ${id} is not a VLAN ID. VLAN IDs are 1 to 4094.`,
        vlan.iface,
      );
    if (!known.has(device))
      report(
        'error',
        msg(
          'network.vlanDeviceMissing',
        )`${vlan.iface} is a VLAN of ${device}, which does not exist on this node.`,
        vlan.iface,
      );
  }
  const aware = all.filter((definition) => definition.type === 'bridge' && definition.bridge_vlan_aware);
  if (aware.length > 1 && !facts.manyVlanAware)
    report(
      'error',
      msg(
        'network.secondVlanAware',
      )`ifupdown2 supports only one VLAN-aware bridge, but there are ${aware.length}. Set multiple_vlan_aware_bridge_support=1 in /etc/network/ifupdown2/ifupdown2.conf on the node.`,
      aware[1]?.iface,
    );
}

/**
 * Reports changes that would make the node unreachable for users or cluster peers, or would disconnect
 * guests.
 */
function reachabilityProblems(
  all: readonly InterfaceDefinition[],
  facts: NodeNetworkFacts,
  report: Report,
): void {
  const addresses = all
    .flatMap(({ cidr, cidr6 }) => [cidr, cidr6])
    .filter((address) => address !== undefined);
  const automatic = all.some(
    (definition) => dhcpOf(definition) !== undefined || definition.method6 === 'auto',
  );
  if (addresses.length === 0 && !automatic)
    report('error', msg('network.noAddress')`No interface has an address. The node would not be reachable.`);
  const byDhcp = all.find((definition) => dhcpOf(definition) !== undefined);
  if (byDhcp && !facts.hasDhcpClient)
    report(
      'error',
      msg(
        'network.noDhcpClient',
      )`${byDhcp.iface} would not get an address from DHCP, because the package isc-dhcp-client is not installed. Run 'apt install isc-dhcp-client' on the node.`,
      byDhcp.iface,
    );
  const duplicate = addresses.find((address, at) => addresses.indexOf(address) !== at);
  if (duplicate !== undefined)
    report('error', msg('network.addressTwice')`The address ${duplicate} is used by two interfaces.`);
  for (const field of ['gateway', 'gateway6'] as const) {
    const withGateway = all.filter((definition) => definition[field] !== undefined);
    if (withGateway.length > 1)
      report(
        'error',
        msg(
          'network.gatewayTwice',
        )`Default gateway already exists on interface '${withGateway[0]?.iface ?? ''}'. ${withGateway[1]?.iface ?? ''} cannot have one as well.`,
        withGateway[1]?.iface,
      );
  }
  if (
    facts.hadGateway &&
    !automatic &&
    all.every((definition) => (definition.gateway ?? definition.gateway6) === undefined)
  )
    report(
      'warning',
      msg(
        'network.noGateway',
      )`No interface has a gateway. The node would be reachable from its own networks only.`,
    );
  const { clusterAddress } = facts;
  if (
    clusterAddress !== undefined &&
    !automatic &&
    !addresses.some((address) => address.split('/')[0] === clusterAddress)
  )
    report(
      'error',
      msg(
        'network.clusterAddress',
      )`The other cluster nodes connect to this node at ${clusterAddress}, but no interface would have this address anymore.`,
    );
  const bridges = new Set(all.map(({ iface }) => iface));
  for (const bridge of facts.guestBridges.filter((name) => !bridges.has(name)))
    report(
      'error',
      msg('network.bridgeInUse')`Running guests are connected to ${bridge}, which would be removed.`,
      bridge,
    );
}
