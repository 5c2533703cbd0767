/**
 * Pure functions that compile the chains of one guest network device.
 *
 * `-out` filters packets that the guest sends, and `-in` packets that it receives. The checks run in this
 * order: anti-spoofing, DHCP, neighbor discovery, ARP, established connections, the datacenter's blacklist,
 * the guest's rules and its policy.
 */

import { formatRange, parseRange } from '@ryokan/api/ip-address.ts';
import type { IpFamily } from '@ryokan/api/ip-syntax.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { effectiveRanges, linkLocalAddress } from './address.ts';
import {
  type ChainContext,
  type ChainInput,
  isOn,
  optionsOf,
  policyStatements,
  ruleStatements,
} from './compile-chain.ts';
import {
  blacklistStatements,
  type FirewallNameScope,
  nftSet,
  setContent,
  setRanges,
} from './compile-rule.ts';
import { type FirewallDocument, sections } from './document.ts';
import { blacklistFallback, resolveRules } from './references/resolve.ts';

/** A network device that the firewall applies to. */
export interface FirewallNetDevice {
  /** Config key, such as `net0`. */
  readonly key: string;
  readonly ifname: string;
  readonly mac: string;
  /** Addresses that the guest config assigns to this device. `ipfilter` allows them as source addresses. */
  readonly addresses?: readonly string[] | undefined;
}

export interface FirewallGuest {
  readonly vmid: number;
  readonly document: FirewallDocument;
  readonly netDevices: readonly FirewallNetDevice[];
}

/** The kernel's bridge filtering capabilities, as detected by kernel-features.ts. */
export interface BridgeFeatures {
  /**
   * How established connections are recognized. `bridge` uses bridge connection tracking
   * (nf_conntrack_bridge). `marks` relies on br_netfilter passing packets through the IP hooks, where a
   * second table marks them.
   */
  readonly tracking: 'bridge' | 'marks';
  /**
   * True if the kernel can reject packets on a bridge (nft_reject_bridge). This works only for packets that a
   * guest sends.
   */
  readonly reject: boolean;
}

/** Packet marks, using bits that other software rarely uses. */
export const establishedMark = '0x10000000';
export const invalidMark = '0x20000000';

const establishedStatements: Readonly<Record<BridgeFeatures['tracking'], readonly string[]>> = {
  bridge: [
    'meta protocol { ip, ip6 } ct state vmap { established : accept, related : accept, invalid : drop }',
  ],
  marks: [`meta mark & ${establishedMark} != 0 accept`, `meta mark & ${invalidMark} != 0 drop`],
};

/** Returns the statements of a network device's chain for one direction. */
export function netDeviceStatements(
  input: ChainInput & BridgeFeatures,
  guest: FirewallGuest,
  netDevice: FirewallNetDevice,
  direction: 'in' | 'out',
): string[] {
  const names = { dc: input.cluster, guest: guest.document, report: input.report };
  const options = optionsOf(guest.document);
  const out = direction === 'out';
  const where = catalog.guestFirewall.path(guest.vmid);
  const chain: ChainContext = {
    direction,
    name: `${netDevice.ifname}-${direction}`,
    vmid: guest.vmid,
    // On a bridge the kernel can reject only packets arriving from a port. Otherwise REJECT falls back to
    // drop.
    refuse: out && input.reject ? 'jump refuse' : 'drop',
    interfaceMatch: (iface) => (iface === netDevice.key ? '' : undefined),
  };
  const layer2 = isOn(optionsOf(input.cluster).ebtables, true);
  return [
    ...(out ? macFilter(options, netDevice, layer2) : []),
    ...dhcp(options, out),
    ...(out && !isOn(options.radv, false) ? ['meta protocol ip6 icmpv6 type nd-router-advert drop'] : []),
    ...(out ? ipFilter(options, netDevice, names, layer2) : []),
    ...neighborDiscovery(options, out),
    'meta protocol arp accept',
    ...establishedStatements[input.tracking],
    ...(out ? [] : blacklistStatements(input)),
    ...ruleStatements(input, chain, [
      ...blacklistFallback(names),
      ...resolveRules(guest.document, names, where),
    ]),
    ...policyStatements(
      input,
      chain,
      {
        configured: options[`policy_${direction}`],
        fallback: out ? 'ACCEPT' : 'DROP',
        log: options[`log_level_${direction}`],
      },
      where,
    ),
  ];
}

/**
 * Returns the MAC filter rules, which are enabled by default. With `ebtables` off, they apply only to IP
 * packets.
 */
function macFilter(options: Record<string, string>, { mac }: FirewallNetDevice, layer2: boolean): string[] {
  if (!isOn(options.macfilter, true)) return [];
  const forged = `ether saddr != ${mac.toLowerCase()} drop`;
  if (!layer2) return [`meta protocol { ip, ip6 } ${forged}`];
  return [forged, `meta protocol arp arp saddr ether != ${mac.toLowerCase()} drop`];
}

/**
 * Returns the rules that allow DHCP. Enabled by default, as in Proxmox VE, although its documentation says
 * otherwise.
 */
function dhcp(options: Record<string, string>, out: boolean): string[] {
  if (!isOn(options.dhcp, true)) return [];
  const ports = (client: number, server: number) =>
    out ? `udp sport ${client} udp dport ${server}` : `udp sport ${server} udp dport ${client}`;
  return [`meta protocol ip ${ports(68, 67)} accept`, `meta protocol ip6 ${ports(546, 547)} accept`];
}

/**
 * Returns the rules that allow neighbor discovery, which is enabled by default. The guest may receive router
 * advertisements, but may send them only with `radv`.
 */
function neighborDiscovery(options: Record<string, string>, out: boolean): string[] {
  if (!isOn(options.ndp, true)) return [];
  const types = ['nd-router-solicit', 'nd-neighbor-solicit', 'nd-neighbor-advert'];
  if (!out || isOn(options.radv, false)) types.push('nd-router-advert');
  return [`meta protocol ip6 icmpv6 type { ${types.join(', ')} } accept`];
}

/**
 * Returns the source address filter, which applies if `ipfilter` is on or the guest has an IP set named
 * `ipfilter-netN`.
 */
function ipFilter(
  options: Record<string, string>,
  netDevice: FirewallNetDevice,
  names: FirewallNameScope,
  layer2: boolean,
): string[] {
  const set = `ipfilter-${netDevice.key}`;
  const hasSet = names.guest !== undefined && sections(names.guest, 'ipset', set).length > 0;
  if (!hasSet && !isOn(options.ipfilter, false)) return [];
  // A set with an unresolved exclusion would allow too much.
  const isUsable = hasSet && !setContent(names, 'guest', set).unresolved.some(({ nomatch }) => nomatch);
  const allowedSources = (family: IpFamily, ...implied: string[]): string => {
    const own = [...(netDevice.addresses ?? []), ...implied].flatMap((text) => {
      const range = parseRange(text);
      return range ? [{ range, nomatch: false }] : [];
    });
    const listed = hasSet ? setRanges(names, 'guest', set, family) : [];
    const all = [...own, ...(isUsable ? listed : []).map((range) => ({ range, nomatch: false }))];
    return nftSet(effectiveRanges(all, family).map(formatRange));
  };
  // A guest that has no address yet sends requests from the unspecified address.
  const v4 = allowedSources(4, '0.0.0.0');
  return [
    `meta protocol ip ip saddr != ${v4} drop`,
    ...(layer2 ? [`meta protocol arp arp saddr ip != ${v4} drop`] : []),
    `meta protocol ip6 ip6 saddr != ${allowedSources(6, '::', linkLocalAddress(netDevice.mac))} drop`,
  ];
}
