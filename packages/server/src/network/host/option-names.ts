/**
 * Interface options that ifupdown2 knows (from `ifquery --syntax-help`), plus the options of Open vSwitch,
 * interfaces(5) and resolvconf. ifupdown2 ignores unknown options, so a typo in the key `address` would leave
 * the node without an address.
 */
import { nearest } from '@ryokan/api/nearest.ts';

const known: ReadonlySet<string> = new Set(
  `
accept-ra address address-purge address-virtual address-virtual-ipv6-addrgen alias arp-accept autoconf
bond-ad-actor-sys-prio bond-ad-actor-system bond-ad-sys-mac-addr bond-ad-sys-priority bond-downdelay
bond-lacp-bypass-allow bond-lacp-rate bond-miimon bond-min-links bond-mode bond-num-grat-arp
bond-num-unsol-na bond-primary bond-primary-reselect bond-slaves bond-updelay bond-use-carrier
bond-xmit-hash-policy bridge-access bridge-ageing bridge-allow-untagged bridge-always-up
bridge-arp-nd-suppress bridge-bridgeprio bridge-broadcast-flood bridge-fd bridge-hashel bridge-hashmax
bridge-hello bridge-igmp-querier-src bridge-igmp-version bridge-l2protocol-tunnel bridge-learning
bridge-maxage bridge-maxwait bridge-mclmc bridge-mclmi bridge-mcmi bridge-mcqi bridge-mcqifaddr bridge-mcqpi
bridge-mcqri bridge-mcquerier bridge-mcrouter bridge-mcsnoop bridge-mcsqc bridge-mcsqi bridge-mcstats
bridge-mld-version bridge-multicast-flood bridge-pathcosts bridge-portmcfl bridge-portmcrouter
bridge-portprios bridge-ports bridge-ports-condone-regex bridge-pvid bridge-stp bridge-unicast-flood
bridge-vids bridge-vlan-aware bridge-vlan-protocol bridge-vlan-stats bridge-vlan-vni-map bridge-waitport
broadcast clagd-vxlan-anycast-ip client dad-attempts dns-domain dns-nameservers dns-search down es-sys-mac
gateway hostname hwaddress ip-forward ip6-forward ipv6-addrgen leasetime link-down link-type metric
mpls-enable mtu netmask network ovs-bonds ovs-bridge ovs-extra ovs-mtu ovs-options ovs-patch-peer ovs-ports
ovs-ports-condone-regex ovs-tunnel-options ovs-tunnel-type ovs-type pointopoint post-down post-up pre-down
pre-up preferred-lifetime privext scope slaves tunnel-dev tunnel-endpoint tunnel-local tunnel-mode
tunnel-ttl up vendor veth-peer-name vlan-id vlan-protocol vlan-raw-device vrf vrf-table vrrp vxlan-ageing
vxlan-id vxlan-learning vxlan-local-tunnelip vxlan-mcastgrp vxlan-mcastgrp-map vxlan-mcastgrp6 vxlan-physdev
vxlan-port vxlan-purge-remotes vxlan-remoteip vxlan-svcnodeip vxlan-svcnodeip6 vxlan-ttl xfrm-id
xfrm-physdev
`
    .trim()
    .split(/\s+/),
);
/** Stanza keywords are included because a mistyped one is parsed as an option. */
const stanzaKeywords = ['iface', 'auto'];

/**
 * Returns the known option that `key` probably misspells. Returns undefined if `key` is a known option or has
 * no close match, as with options for custom scripts.
 */
export function suggestInterfaceOption(key: string): string | undefined {
  const name = key.replaceAll('_', '-');
  return known.has(name) ? undefined : nearest(name, [...known, ...stanzaKeywords], 1)[0];
}
