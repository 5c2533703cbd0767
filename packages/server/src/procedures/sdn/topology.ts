/** Describes all networks with the nodes and guests that are connected to them. */

import { formatNodePort, formatPortSpan } from '@ryokan/api/display/port-span.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import { internalBridge } from '@ryokan/api/methods/network/bridge-order.ts';
import { nodeNatBridgeLeases } from '@ryokan/api/methods/node/nodes.ts';
import type { sdnTopology } from '@ryokan/api/methods/sdn/overview.ts';
import type { Caller } from '../../access/caller.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { clusterClient } from '../../cluster/rpc/cluster-client.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { salvageConfigFile } from '../../guests/core/config/config-file.ts';
import { netDevicesOf } from '../../guests/network/net-devices.ts';
import {
  canForwardTo,
  forwardRights,
  isRevoked,
  storedPortForwards,
} from '../../guests/network/port-forwards.ts';
import { portRangeOfGuest } from '../../guests/network/port-ranges.ts';
import { interfaces } from '../../network/bridge.ts';
import { seesBridge } from '../../network/bridge-access.ts';
import { poolsByVnet } from '../../network/bridge-owners.ts';
import { natBridge, natLeases } from '../../network/nat-bridge.ts';
import { subnetOfAddress } from '../../network/nat-state.ts';
import { defaultDomain } from '../../network/sdn/compiler/dnsmasq.ts';
import { seesObject } from '../../network/sdn/config/access.ts';
import { readRunningConfig } from '../../network/sdn/config/documents.ts';
import { privateNetworksIn } from '../../network/sdn/config/private-network.ts';
import { readAllocations, subnetOf } from '../../network/sdn/ipam/state.ts';
import { hasLocalGateways, isOnNode } from '../../network/sdn/model.ts';
import type { Services } from '../../node/services.ts';

type Network = ResultOf<typeof sdnTopology>[number];
type Port = ReturnType<typeof visiblePorts>[number];
type Ports = ReadonlyMap<string | undefined, readonly Port[]>;
type Lease = { readonly mac?: string | undefined; readonly ip: string };

const responseTimeoutMs = 2000;

const visiblePorts = (store: ConfigStore, caller: Pick<Caller, 'can'>) =>
  [catalog.vmConfig, catalog.containerConfig]
    .flatMap((kind) =>
      kind.list(store).flatMap(({ path, text }) => {
        const { node = '', vmid = '' } = kind.match(path) ?? {};
        if (!caller.can(`/vms/${vmid}`, ['VM.Audit'])) return [];
        const devices = netDevicesOf(salvageConfigFile(text).file.properties);
        return devices.map((device) => ({ ...device, node, vmid: Number(vmid) }));
      }),
    )
    .sort((a, b) => a.vmid - b.vmid);

function guestsOf(ports: readonly Port[] = [], leases: readonly Lease[] = []): Network['guests'] {
  const byMac = Map.groupBy(leases, ({ mac }) => mac);
  const addressesOf = ({ addresses, mac = '' }: Port) => [
    ...addresses,
    ...(byMac.get(mac.toUpperCase()) ?? []).map(({ ip }) => ip),
  ];
  return [...Map.groupBy(ports, ({ vmid }) => vmid)].map(([vmid, own]) => ({
    vmid,
    node: own[0]?.node ?? '',
    addresses: [...new Set(own.flatMap(addressesOf))],
  }));
}

export async function readTopology(services: Services, caller: Caller): Promise<Network[]> {
  const { store, settings } = services;
  const nodes = [...new Set([settings.node, ...Object.keys(readMembers(store)?.nodes ?? {})])].sort();
  const ports = Map.groupBy(visiblePorts(store, caller), ({ bridge }) => bridge);
  const nat = (await Promise.all(nodes.map((node) => natNetworkOf(services, node, ports)))).flat();
  const local = [...nat, ...(await hostBridges(services, ports, nat))];
  return [
    ...vnetsOf(store, caller, nodes, ports),
    ...local.filter(({ vnet }) => seesBridge(store, caller, vnet)),
  ].map((network) =>
    network.type === 'nat' || canForwardTo(services, network.vnet)
      ? { ...network, guests: network.guests.map((guest) => withForwards(store, caller, guest)) }
      : network,
  );
}

function withForwards(store: ConfigStore, caller: Caller, guest: Network['guests'][number]) {
  const { vmid, node } = guest;
  const forwards = storedPortForwards(store, vmid)
    .filter((forward) => !isRevoked(store, forward))
    .map((forward) => {
      const from = formatNodePort({ ...forward, nodeAddress: forward.nodeAddress ?? forward.node });
      return `${from} → ${formatPortSpan({ ...forward, port: forward.guestPort })}`;
    });
  const mayForward =
    caller.can(`/vms/${vmid}`, ['VM.Config.Network']) &&
    forwardRights(caller, node, portRangeOfGuest(store, vmid));
  return { ...guest, forwards, ...(mayForward ? { 'may-forward': 1 as const } : {}) };
}

function vnetsOf(store: ConfigStore, caller: Caller, nodes: readonly string[], ports: Ports): Network[] {
  const config = readRunningConfig(store);
  const zones = new Map(config.zones.map((zone) => [zone.id, zone]));
  const subnetsByVnet = Map.groupBy(config.subnets, ({ vnet }) => vnet);
  const allocations = Map.groupBy(
    readAllocations(store),
    (allocation) => subnetOf(config.subnets, allocation)?.vnet,
  );
  const [privateNetworks, pools] = [privateNetworksIn(config), poolsByVnet(store)];
  return config.vnets.flatMap((vnet): Network[] => {
    const { id, tag, alias } = vnet;
    const zone = zones.get(vnet.zone);
    if (!zone || !seesObject(caller, 'vnets', vnet)) return [];
    const subnets = subnetsByVnet.get(id) ?? [];
    const hasExit = hasLocalGateways(zone) || Boolean(zone.exitnodes);
    const pool = pools.get(`${zone.id}/${id}`)?.find((name) => caller.can(`/pool/${name}`, ['Pool.Audit']));
    return [
      {
        vnet: id,
        ...(alias ? { label: alias } : {}),
        zone: zone.id,
        type: zone.type,
        ...(privateNetworks.has(id) ? { private: 1 } : {}),
        ...(pool ? { pool } : {}),
        ...(zone.dhcp ? { domain: zone.dnszone ?? defaultDomain(id) } : {}),
        ...(tag === undefined ? {} : { tag }),
        snat: hasExit && subnets.some(({ snat, gateway }) => snat && gateway) ? 1 : 0,
        nodes: nodes.filter((node) => isOnNode(zone, node)),
        subnets: subnets.map(({ cidr }) => cidr),
        gateways: subnets.flatMap(({ gateway }) => gateway ?? []),
        guests: guestsOf(ports.get(id), allocations.get(id)),
      },
    ];
  });
}

/** Only a node itself knows its NAT bridge. That of a node that does not respond appears as an ordinary bridge. */
async function natStatusOf(services: Services, node: string) {
  if (node !== services.settings.node)
    return clusterClient(services, { signal: AbortSignal.timeout(responseTimeoutMs) })
      .getOnce(node, nodeNatBridgeLeases, { node })
      .catch(() => undefined);
  const bridge = natBridge(services);
  const leases = natLeases(services).map(({ mac, address }) => ({ mac, ip: address }));
  return bridge && { iface: bridge.name, cidr: `${bridge.address}/${bridge.prefix}`, leases };
}

async function natNetworkOf(services: Services, node: string, ports: Ports): Promise<Network[]> {
  const { iface, cidr, leases } = (await natStatusOf(services, node)) ?? {};
  if (!iface || !cidr) return [];
  const own = ports.get(iface)?.filter((port) => port.node === node);
  return [
    {
      vnet: iface,
      zone: 'localnetwork',
      type: 'nat',
      domain: defaultDomain(iface),
      snat: 1,
      nodes: [node],
      subnets: [subnetOfAddress(cidr)],
      gateways: cidr.split('/').slice(0, 1),
      guests: guestsOf(own, leases),
    },
  ];
}

/** Returns the bridges of this node, and those that guests use on other nodes. */
async function hostBridges(
  { store, settings }: Services,
  ports: Ports,
  nat: readonly Network[],
): Promise<Network[]> {
  const vnets = new Set(readRunningConfig(store).vnets.map(({ id }) => id));
  const own = (await interfaces())
    .filter(({ kind, name }) => kind === 'bridge' && !internalBridge.test(name))
    .map(({ name }) => name);
  return [...new Set([...own, ...ports.keys()])].sort().flatMap((name): Network[] => {
    if (name === undefined || vnets.has(name)) return [];
    const isPlain = (node: string) => !nat.some(({ vnet, nodes }) => vnet === name && nodes.includes(node));
    const guests = guestsOf(ports.get(name)).filter(({ node }) => isPlain(node));
    const nodes = [
      ...new Set([...(own.includes(name) ? [settings.node] : []), ...guests.map(({ node }) => node)]),
    ]
      .filter(isPlain)
      .sort();
    return nodes.length > 0
      ? [
          {
            vnet: name,
            zone: 'localnetwork',
            type: 'bridge',
            snat: 0,
            nodes,
            subnets: [],
            gateways: [],
            guests,
          },
        ]
      : [];
  });
}
