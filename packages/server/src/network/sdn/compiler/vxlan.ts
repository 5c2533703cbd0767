/** Compiles VXLAN zones, which flood to a fixed list of peers and need no routing service. */
import { isIpv6 } from '@ryokan/api/ip-syntax.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { findById, isOnNode } from '../model.ts';
import { mergeParts, type PlanPart } from './plan.ts';
import { vnetWithGateways } from './simple.ts';
import { option, vnetOptions } from './stanzas.ts';
import { defaultMtu, skippedZone, switchedVnet, type ZoneInput } from './zone.ts';

const overheadBytes = 50;
const defaultPort = 4789;
const wireguardMtu = 1420;

interface Underlay {
  readonly remotes: readonly string[];
  /** Set if the kernel might choose a source address that the peers do not accept. */
  readonly source: string | undefined;
  /** Undefined if the path is not known before the routing service runs. */
  readonly mtu: number | undefined;
  readonly isEncrypted?: boolean;
}

export function compileVxlanZone(input: ZoneInput): PlanPart {
  const { zone, vnets } = input;
  const underlay = zone.fabric ? fabricUnderlay(input) : peerUnderlay(input);
  if (!underlay)
    return skippedZone(
      zone,
      msg(
        'sdnNode.notInFabric',
      )`Zone '${zone.id}' needs an IPv4 address of this node in the fabric '${zone.fabric ?? ''}'. Add one, or limit the zone to other nodes.`,
    );
  const { remotes, source } = underlay;
  if (remotes.some((peer) => isIpv6(peer)))
    return skippedZone(
      zone,
      msg(
        'sdnNode.ipv6Peers',
      )`Zone '${zone.id}' has IPv6 peers, which Debian's ifupdown2 does not support. Use IPv4 addresses.`,
    );
  const limit = (underlay.mtu ?? defaultMtu) - overheadBytes;
  // Jumbo frames are never assumed, because all nodes and the switches between them must agree on the MTU.
  const mtu = zone.mtu ?? Math.min(limit, defaultMtu - overheadBytes);
  const tooLarge = msg(
    'sdnNode.mtuTooLarge',
  )`The MTU ${mtu} of zone '${zone.id}' does not fit into the network between the nodes. Set it to ${limit} or less.`;
  const tunnel = [
    ...remotes.map((peer) => `vxlan_remoteip ${peer}`),
    ...option('vxlan-local-tunnelip', source),
    ...option('vxlan-port', zone['vxlan-port']),
    `mtu ${mtu}`,
  ];
  const vnis = vnets.flatMap(({ tag }) => tag ?? []);
  const parts = vnets.flatMap((vnet): PlanPart[] => {
    const port = `vxlan_${vnet.id}`;
    return [
      { interfaces: [{ name: port, options: [`vxlan-id ${vnet.tag}`, ...tunnel] }] },
      zone['anycast-gateway']
        ? vnetWithGateways(input, vnet, mtu, port)
        : {
            interfaces: [{ name: vnet.id, options: vnetOptions(vnet, [port], mtu) }],
            vnets: [switchedVnet(vnet, 'vxlan', mtu)],
          },
    ];
  });
  return {
    ...mergeParts(parts),
    peerTraffic: [
      {
        protocol: 'udp',
        port: zone['vxlan-port'] ?? defaultPort,
        peers: remotes,
        vnis,
        ...(underlay.isEncrypted ? { isEncrypted: true } : {}),
      },
    ],
    problems: underlay.mtu && mtu > limit ? [{ zone: zone.id, text: tooLarge, kind: 'warning' }] : [],
  };
}

function peerUnderlay({ zone, facts }: ZoneInput): Underlay {
  const members = Object.entries(facts.clusterPeers ?? {}).flatMap(([node, address]) =>
    zone['cluster-peers'] && isOnNode(zone, node) ? [address] : [],
  );
  const peers = [...new Set([...splitList(zone.peers ?? ''), ...members.sort()])];
  const own = facts.links.flatMap(({ addresses }) => addresses.map((cidr) => cidr.split('/')[0]));
  const remotes = peers.filter((peer) => !own.includes(peer));
  const local = peers.find((peer) => own.includes(peer));
  const routes = remotes.flatMap((peer) => facts.routes[peer] ?? []);
  const links = facts.links.filter(({ name }) => routes.some(({ device }) => device === name));
  return {
    remotes,
    source: routes.every(({ source }) => peers.includes(source)) ? undefined : local,
    mtu: links.length > 0 ? Math.min(...links.map(({ mtu }) => mtu)) : undefined,
  };
}

function fabricUnderlay({ zone, config, facts }: ZoneInput): Underlay | undefined {
  const members = config.fabricNodes.filter((member) => member.fabric_id === zone.fabric);
  const source = members.find((member) => member.node_id === facts.node)?.ip;
  if (!source) return undefined;
  const isEncrypted = findById(config.fabrics, zone.fabric)?.protocol === 'wireguard';
  return {
    remotes: members.flatMap(({ ip }) => (ip && ip !== source ? [ip] : [])),
    source,
    mtu: isEncrypted ? wireguardMtu : undefined,
    isEncrypted,
  };
}
