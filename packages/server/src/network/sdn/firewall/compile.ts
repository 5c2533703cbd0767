/**
 * Compiles the firewalls of VNets. They filter traffic within a VNet and between it and the node. As in Proxmox VE,
 * traffic that the node routes to other networks is left to the node's FORWARD rules.
 */
import {
  type ChainContext,
  type ChainInput,
  optionsOf,
  policyStatements,
  ruleStatements,
} from '../../firewall/compile-chain.ts';
import type { FirewallDocument } from '../../firewall/document.ts';
import { resolveRules } from '../../firewall/references/resolve.ts';

export interface FirewallVnet {
  readonly name: string;
  readonly path: string;
  readonly document: FirewallDocument;
  /** Whether the node serves DHCP and DNS on the VNet. */
  readonly hasDhcp: boolean;
  readonly isInVrf: boolean;
}

type Chains = Record<string, readonly string[]>;

function statements(input: ChainInput, { name, path, document }: FirewallVnet): string[] {
  const options = optionsOf(document);
  const chain: ChainContext = {
    direction: 'forward',
    name: `vnet-${name}`,
    vmid: 0,
    refuse: 'drop',
    interfaceMatch: () => undefined,
  };
  return [
    'meta protocol ip6 icmpv6 type { nd-router-solicit, nd-neighbor-solicit, nd-neighbor-advert, mld-listener-query, mld-listener-report, mld2-listener-report } accept',
    'meta protocol { ip, ip6 } ct state established,related accept',
    ...ruleStatements(
      input,
      chain,
      resolveRules(document, { dc: input.cluster, report: input.report }, path),
    ),
    ...policyStatements(
      input,
      chain,
      { configured: options.policy_forward, fallback: 'ACCEPT', log: options.log_level_forward },
      path,
    ),
  ];
}

/** In a VRF, a routed packet has the VRF device as its input interface, and the VNet in `sdifname`. */
const arrivals = ({ name, isInVrf }: FirewallVnet): string[] => [
  `iifname "${name}"`,
  ...(isInVrf ? [`meta sdifname "${name}"`] : []),
];

export function vnetChains(
  input: ChainInput,
  vnets: readonly FirewallVnet[],
  matchesBridgeNames = false,
): Record<'inet' | 'bridge', Chains> {
  if (vnets.length === 0) return { inet: {}, bridge: {} };
  const chains: Chains = Object.fromEntries(
    vnets.map((vnet) => [`vnet-${vnet.name}`, statements(input, vnet)]),
  );
  const entrance = (
    hook: string,
    matches: (vnet: FirewallVnet) => string[],
    services: readonly string[] = [],
  ) => [
    `type filter hook ${hook} priority -5; policy accept;`,
    ...vnets.flatMap((vnet) =>
      matches(vnet).flatMap((match) => [
        ...(vnet.hasDhcp ? services.map((service) => `${match} ${service} accept`) : []),
        `${match} jump vnet-${vnet.name}`,
      ]),
    ),
  ];
  return {
    inet: {
      ...chains,
      'from-vnets': entrance('input', arrivals, ['udp dport { 53, 67, 547 }', 'tcp dport 53']),
      'to-vnets': entrance('output', ({ name }) => [`oifname "${name}"`], [
        'udp sport { 67, 547 }',
        'icmpv6 type nd-router-advert',
      ]),
      // This hook sees packets that take a detour through the gateway and, with br_netfilter, all bridged ones.
      'within-vnets': entrance('forward', (vnet) =>
        arrivals(vnet).map((match) => `${match} oifname "${vnet.name}"`),
      ),
    },
    bridge: matchesBridgeNames
      ? {
          ...chains,
          'within-vnets': entrance('forward', ({ name }) => [`meta ibrname "${name}" meta protocol != arp`]),
        }
      : {},
  };
}
