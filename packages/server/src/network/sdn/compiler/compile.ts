/** The pure compiler from the SDN configuration and the facts about a node to the plan of that node. */

import { msg, type Text } from '@ryokan/api/text.ts';
import { isOnNode, type SdnConfig } from '../model.ts';
import { compileRouting } from '../routing/compile.ts';
import { linkIndex } from './link-index.ts';
import { type HostFacts, mergeParts, type NodePlan, type PlanPart } from './plan.ts';
import { compileSimpleZone } from './simple.ts';
import { ownInterfaces, portsOf } from './stanzas.ts';
import { devicesInUntaggedVlans } from './untagged-vlans.ts';
import { compileVlanZone } from './vlan.ts';
import { compileVxlanZone } from './vxlan.ts';
import { skippedZone, type ZoneInput } from './zone.ts';

const maxNameLength = 15;

export function compileNode(config: SdnConfig, facts: HostFacts): NodePlan {
  const vnetsByZone = Map.groupBy(config.vnets, ({ zone }) => zone);
  const subnets = Map.groupBy(config.subnets, ({ vnet }) => vnet);
  const zones = config.zones.flatMap((zone) => {
    const vnets = vnetsByZone.get(zone.id);
    return vnets && isOnNode(zone, facts.node) ? [{ zone, vnets, subnets, config, facts }] : [];
  });
  return mergeParts([...zones.map(compileZone), compileRouting(config, facts)]);
}

function compileZone(input: ZoneInput): PlanPart {
  const { zone } = input;
  switch (zone.type) {
    case 'simple':
      return compileSimpleZone(input);
    case 'vlan':
    case 'qinq':
      return compileVlanZone(input);
    case 'vxlan':
      return compileVxlanZone(input);
    case 'evpn':
      // These zones share FRR with the fabrics, so `compileRouting` builds them.
      return {};
    default:
      return skippedZone(
        zone,
        msg`[sdnNode.zoneType] Zone '${zone.id}' has the type '${zone.type}', which this node cannot set up.`,
      );
  }
}

/** Returns the reasons why loading the plan would damage the node's own network or another VNet. */
export function hostConflicts(plan: NodePlan, facts: HostFacts): Text[] {
  const { byName: links, uplinks } = linkIndex(facts.links);
  const stanzas = ownInterfaces(plan);
  const names = [...new Set(stanzas.map(({ name }) => name))];
  const isUsed = (port: string) => Boolean(links.get(port)?.addresses.length) || uplinks.has(port);
  return [
    ...names
      .filter((name) => links.has(name))
      .map(
        (name) =>
          msg`[sdnNode.nameTaken] The node already has an interface named '${name}'. Choose another name or tag for the VNet.`,
      ),
    ...names
      .filter((name) => name.length > maxNameLength)
      .map(
        (name) =>
          msg`[sdnNode.nameTooLong] The interface name '${name}' has more than 15 characters. Make the zone's bridge VLAN-aware.`,
      ),
    ...stanzas
      .flatMap(portsOf)
      .filter(isUsed)
      .map(
        (port) =>
          msg`[sdnNode.vlanInUse] The node itself uses '${port}', and a VNet in that VLAN would disconnect it. Choose another tag.`,
      ),
    ...devicesInUntaggedVlans(plan, facts.links).map(
      ({ parent, tag }) =>
        msg`[sdnNode.untaggedVlan] VLAN ${tag} is the untagged VLAN (PVID) of the bridge '${parent}', and a VNet in that VLAN would disconnect the node. Connect these guests to the bridge itself, or choose another tag.`,
    ),
    ...portConflicts(plan),
  ];
}

/** A port can be in only one bridge, so the second bridge would take it from the first. */
function portConflicts(plan: NodePlan): Text[] {
  // The VNets of a QinQ zone share the port of the zone's bridge.
  const vnetOf = (bridge: string) =>
    plan.vnets.find(({ name, zone }) => name === bridge || `z_${zone}` === bridge)?.name ?? bridge;
  const owners = new Map<string, string>();
  return ownInterfaces(plan).flatMap((stanza) =>
    portsOf(stanza).flatMap((port) => {
      const owner = owners.get(port) ?? stanza.name;
      owners.set(port, owner);
      if (owner === stanza.name) return [];
      return [
        msg`[sdnNode.portTaken] The VNets '${vnetOf(owner)}' and '${vnetOf(stanza.name)}' both need the port '${port}', which can belong to only one of them. Choose another tag for one of them or for its zone.`,
      ];
    }),
  );
}
