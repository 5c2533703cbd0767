/** Builds and formats the stanzas of /etc/network/interfaces.d/sdn, with the spelling of Proxmox VE. */
import { guestPortPattern } from '../../host/edit.ts';
import type { Subnet, Vnet } from '../model.ts';
import type { NodePlan, PlannedInterface } from './plan.ts';

/** Returns no line if the value is not set. */
export const option = (key: string, value: string | number | undefined): string[] =>
  value === undefined || value === '' ? [] : [`${key} ${value}`];

export const bridgeOptions = (ports: readonly string[]): string[] => [
  `bridge_ports ${ports.join(' ') || 'none'}`,
  'bridge_stp off',
  'bridge_fd 0',
];

/** ifupdown2 can drop IPv6 addresses when it sets `hwaddress`. All nodes share a gateway, so it must also skip DAD. */
export const ipv6GatewayOptions = (subnets: readonly Subnet[]): string[] =>
  subnets.flatMap(({ vnet, gateway, cidr }) =>
    gateway?.includes(':')
      ? [
          `up echo 0 >/proc/sys/net/ipv6/conf/${vnet}/accept_dad`,
          `up ip address replace ${gateway}/${cidr.split('/')[1]} dev ${vnet} nodad`,
        ]
      : [],
  );

export const vlanAwareOptions = ['bridge-vlan-aware yes', 'bridge-vids 2-4094'] as const;

export const vnetOptions = (vnet: Vnet, ports: readonly string[], mtu: number | undefined): string[] => [
  ...bridgeOptions(ports),
  ...(vnet.vlanaware ? vlanAwareOptions : []),
  ...option('mtu', mtu),
  ...option('alias', vnet.alias),
];

/**
 * Repeats options as commands, for a veth, dummy or WireGuard device. ifupdown2 does not wait for such a device to
 * appear in its cache after creating it, and then skips its options without an error.
 */
export function enforced(name: string, options: readonly string[]): string[] {
  const commands = options.flatMap((line) => {
    const [key, value] = line.split(' ');
    if (key === 'mtu') return `pre-up ip link set dev ${name} mtu ${value}`;
    if (key === 'address') return `up ip address replace ${value} dev ${name}`;
    return line === 'ip-forward on' ? `up echo 1 >/proc/sys/net/ipv4/conf/${name}/forwarding` : [];
  });
  return [...options, ...commands];
}

/** Returns the pair `ln_ID` and `pr_ID`, which connects two bridges. */
export const vethPair = (id: string, mtu: number | undefined): PlannedInterface[] =>
  [
    { name: `ln_${id}`, peer: `pr_${id}` },
    { name: `pr_${id}`, peer: `ln_${id}` },
  ].map(({ name, peer }) => ({
    name,
    options: enforced(name, ['link-type veth', `veth-peer-name ${peer}`, ...option('mtu', mtu)]),
  }));

/** Returns the words of an option. ifupdown2 accepts both `-` and `_` in its name. */
export const optionValues = ({ options }: PlannedInterface, key: string): string[] =>
  options.flatMap((line) => {
    const [name = '', ...values] = line.split(/\s+/);
    return name.replaceAll('_', '-') === key ? values : [];
  });

export const portsOf = (stanza: PlannedInterface): string[] =>
  optionValues(stanza, 'bridge-ports').filter((port) => port !== 'none');

/** Returns the stanzas of the devices that exist only because of the plan. */
export const ownInterfaces = (plan: NodePlan): PlannedInterface[] =>
  plan.interfaces.filter(({ extendsHost }) => !extendsHost);

/** ifupdown2 runs the file through a template engine as root, and an alias is free text. The kernel takes 255 bytes. */
const withoutTemplateSyntax = (line: string): string =>
  line.startsWith('alias ')
    ? line
        .replace(/[^\w().,:/-]+/g, ' ')
        .slice(0, 255)
        .trimEnd()
    : line;

export function formatStanzas(interfaces: readonly PlannedInterface[]): string {
  const merged = new Map<string, string[]>();
  for (const stanza of interfaces.filter(({ sharedVlan }) => !sharedVlan)) {
    const { name, method, options } = stanza;
    const header = `auto ${name}\niface ${[name, ...(method ? [method] : [])].join(' ')}`;
    const isBridge = optionValues(stanza, 'bridge-ports').length > 0;
    merged.set(header, [
      ...(merged.get(header) ?? []),
      ...options.map(withoutTemplateSyntax).filter((line) => line !== 'alias'),
      // Debian's ifupdown2 would otherwise disconnect the guests at each reload.
      ...(isBridge ? [`bridge-ports-condone-regex ${guestPortPattern}`] : []),
    ]);
  }
  return [...merged]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([header, lines]) => `\n${[header, ...new Set(lines)].join('\n\t')}\n`)
    .join('');
}
