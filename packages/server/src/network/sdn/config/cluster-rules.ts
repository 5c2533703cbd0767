/** Validates the SDN configuration against the guests, nodes and host interfaces that exist. */

import { contains, formatRange, overlaps, parseNetwork, parsePeerIp } from '@ryokan/api/ip-address.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { interfaces } from '../../bridge.ts';
import { vlanDevice } from '../../tap-plan.ts';
import type { HostLink } from '../compiler/plan.ts';
import { findById, isOnNode, type SdnConfig, type Subnet, type Vnet } from '../model.ts';
import { readBridgeVlans } from '../runtime/host-facts.ts';
import { readRunningOrPending } from './documents.ts';
import { routingNodes } from './network-rules.ts';
import { overlapping, type Problems, problemsOf } from './problem.ts';

/** A node with its interfaces other than VNets. Addresses are in CIDR notation. */
export interface Host {
  readonly node: string;
  readonly links: readonly Link[];
}

type Link = Pick<HostLink, 'name' | 'addresses' | 'untaggedVlans' | 'vlan'> &
  Partial<Pick<HostLink, 'uplinks'>>;

/** It cannot tell which VLAN devices belong to SDN, so it reports only those with an address. An apply checks all. */
export async function readHost(store: ConfigStore, node: string): Promise<Host> {
  const { vnets } = readRunningOrPending(store);
  const [all, bridgeVlans] = [await interfaces(), await readBridgeVlans()];
  const ports = Map.groupBy(all, ({ master }) => master);
  const vlansOf = new Map(bridgeVlans.map((bridge) => [bridge.name, bridge]));
  const links = all
    .filter(({ name }) => !findById(vnets, name))
    .map(({ name, addresses, vlan }) => ({
      name,
      addresses: addresses.map(({ address, prefix }) => `${address}/${prefix}`),
      uplinks: (ports.get(name) ?? []).map((port) => port.name),
      vlan: addresses.some(({ scope }) => scope === 'global') ? vlan : undefined,
      ...vlansOf.get(name),
    }));
  return { node, links };
}

const indexLinks = (links: readonly Link[]) => ({
  byName: new Map(links.map((link) => [link.name, link])),
  byTag: Map.groupBy(links, ({ vlan }) => vlan?.tag),
  ports: new Set(links.flatMap(({ uplinks = [] }) => uplinks)),
});

/**
 * Returns the node's own device in a VLAN of the bridge. The kernel gives the frames of a VLAN to a single device, so
 * either the node or the VNet would lose them. A VNet can only take over an unused device with the usual name.
 */
function hostVlanDevice(
  { byTag, ports }: ReturnType<typeof indexLinks>,
  bridge: Link,
  tag: number,
  protocol: string,
): Link | undefined {
  return byTag.get(tag)?.find(({ name, addresses, vlan }) => {
    if (vlan?.tag !== tag || vlan.protocol !== protocol) return false;
    const isOnUplink = bridge.uplinks?.includes(vlan.parent) === true;
    if (!isOnUplink && vlan.parent !== bridge.name) return false;
    const isUsed = addresses.length > 0 || ports.has(name);
    const bypassesBridge = isOnUplink && bridge.untaggedVlans !== undefined;
    return isUsed || bypassesBridge || name !== vlanDevice(vlan.parent, tag);
  });
}

export function* hostProblems(config: SdnConfig, { node, links }: Host): Problems {
  const index = indexLinks(links);
  for (const vnet of config.vnets) {
    const { error } = problemsOf('vnets', vnet);
    // This also applies outside the zone's nodes, because the name of a bridge selects its ACL path everywhere.
    if (index.byName.has(vnet.id))
      yield error(
        'vnet',
        msg`[sdnConfig.nameTaken] node '${node}' already has an interface named '${vnet.id}'. Choose another name`,
      );
    const zone = findById(config.zones, vnet.zone);
    if (!zone?.bridge || !isOnNode(zone, node)) continue;
    const tag = zone.tag ?? vnet.tag ?? 0;
    const bridge = index.byName.get(zone.bridge);
    // An 802.1ad zone usually bypasses the bridge. `hostConflicts` refuses the tag if it does not.
    if (bridge?.untaggedVlans?.includes(tag) && zone['vlan-protocol'] !== '802.1ad')
      yield error(
        'tag',
        msg`[sdnConfig.untaggedVlan] VLAN ${tag} is the untagged VLAN (PVID) of ${bridge.name} on node '${node}', and a VNet in that VLAN would disconnect the node. Connect these guests to the bridge itself, or choose another tag`,
      );
    const device = bridge && hostVlanDevice(index, bridge, tag, zone['vlan-protocol'] ?? '802.1q');
    if (device)
      yield error(
        'tag',
        msg`[sdnConfig.hostVlan] node '${node}' has its own interface ${device.name} in VLAN ${tag}, which cannot share that VLAN with a VNet. Choose another VLAN`,
      );
  }
  const all = links.flatMap((link) =>
    link.addresses.map((cidr) => ({ name: link.name, cidr, network: parseNetwork(cidr) })),
  );
  // Every device has an address in the same link-local network.
  const byNetwork = Map.groupBy(all, ({ network }) => network && formatRange(network));
  const addresses = [...byNetwork.values()].flatMap((group) => group.slice(0, 1));
  for (const subnet of config.subnets) {
    const [zone, own] = [findById(config.zones, subnet.zone), parseNetwork(subnet.cidr)];
    const nodes = zone ? routingNodes(subnet, zone) : undefined;
    // Hosting providers route single additional addresses that may be in the node's own network.
    if (!own || own.first === own.last || (nodes !== 'all' && !nodes?.includes(node))) continue;
    const other = addresses.find(({ network }) => network && overlaps(network, own));
    if (other)
      yield problemsOf('subnets', subnet).error(
        'subnet',
        overlapping(subnet.cidr, `${other.cidr} (${node}, ${other.name})`),
      );
  }
}

/** Returns the subnet into which the node would route its replies to this client. */
export function subnetOfClient(config: SdnConfig, node: string, remote: string): Subnet | undefined {
  const client = parsePeerIp(remote);
  return config.subnets.find((subnet) => {
    const [zone, network] = [findById(config.zones, subnet.zone), parseNetwork(subnet.cidr)];
    if (!client || !zone || !network || !contains(network, client)) return false;
    const nodes = routingNodes(subnet, zone);
    return nodes === 'all' || nodes.includes(node);
  });
}

/** Only a warning, because the node may have left or may join later. */
export function* unknownNodes(store: ConfigStore, config: SdnConfig, ownNode: string): Problems {
  const known = [ownNode, ...Object.keys(readMembers(store)?.nodes ?? {})];
  const lists = [
    ...config.zones.flatMap((zone) =>
      (['nodes', 'exitnodes'] as const).map((key) => ['zones', zone, key, zone[key]] as const),
    ),
    ...config.controllers.flatMap((item) =>
      (['node', 'nodes'] as const).map((key) => ['controllers', item, key, item[key]] as const),
    ),
    ...config.fabricNodes
      .filter(({ role }) => role !== 'external')
      .map((item) => ['fabricNodes', item, 'node_id', item.node_id] as const),
  ];
  for (const [kind, object, option, list] of lists)
    for (const node of splitList(list ?? '').filter((name) => !known.includes(name)))
      yield problemsOf(kind, object).warning(option, msg`[node.missing] node '${node}' does not exist`);
}

/** Returns the bridges of a guest's current and pending network devices. Snapshots do not count. */
export const bridgesIn = (guestConfig: string): string[] =>
  guestConfig
    .split(/^(?=\[)/m)
    .filter((section) => !/^\[(?!(?:pve:)?pending\])/i.test(section))
    .flatMap((section) =>
      [...section.matchAll(/^net\d+:.*?\bbridge=([^,\s]+)/gm)].map(([, name = '']) => name),
    );

export function guestsByBridge(store: Pick<ConfigStore, 'list'>) {
  const devices = [catalog.vmConfig, catalog.containerConfig].flatMap((kind) =>
    kind.list(store).flatMap(({ path, text }) => {
      const { node = '', vmid = '' } = kind.match(path) ?? {};
      return [...new Set(bridgesIn(text))].map((bridge) => ({ bridge, node, vmid: Number(vmid) }));
    }),
  );
  return Map.groupBy(devices, ({ bridge }) => bridge);
}

/** Returns the VNets that applying `config` would take away from guests. */
export function* lostVnets(
  store: Pick<ConfigStore, 'get' | 'list'>,
  config: SdnConfig,
): Iterable<{ vnet: Vnet; vmids: number[] }> {
  const running = readRunningOrPending(store);
  const zoneOf = ({ zones, vnets }: SdnConfig, vnet: string) => findById(zones, findById(vnets, vnet)?.zone);
  let guests: ReturnType<typeof guestsByBridge> | undefined;
  for (const vnet of running.vnets) {
    const [before, after] = [zoneOf(running, vnet.id), zoneOf(config, vnet.id)];
    if (!before || (after && after.nodes === before.nodes)) continue;
    guests ??= guestsByBridge(store);
    const vmids = (guests.get(vnet.id) ?? [])
      .filter(({ node }) => isOnNode(before, node) && !(after && isOnNode(after, node)))
      .map(({ vmid }) => vmid);
    if (vmids.length > 0) yield { vnet, vmids };
  }
}

export function* disconnectedGuests(store: ConfigStore, config: SdnConfig): Problems {
  for (const { vnet, vmids } of lostVnets(store, config))
    yield problemsOf('vnets', vnet).error(
      findById(config.vnets, vnet.id) ? 'nodes' : 'vnet',
      msg`[sdnConfig.usedByGuests] guests ${vmids.join(', ')} would lose this network. Connect them to another one first`,
    );
}
