/** Describes the applied VNets with the nodes and guests that are connected to them. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { sdnTopology } from '@ryokan/api/methods/sdn/overview.ts';
import type { Caller } from '../../access/caller.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { salvageConfigFile } from '../../guests/core/config/config-file.ts';
import { netDevicesOf } from '../../guests/network/net-devices.ts';
import { seesObject } from '../../network/sdn/config/access.ts';
import { readRunningConfig } from '../../network/sdn/config/documents.ts';
import { readAllocations, subnetOf } from '../../network/sdn/ipam/state.ts';
import { findById, hasLocalGateways, isOnNode } from '../../network/sdn/model.ts';

type Network = ResultOf<typeof sdnTopology>[number];

const visibleGuests = (store: ConfigStore, caller: Pick<Caller, 'can'>) =>
  [catalog.vmConfig, catalog.containerConfig].flatMap((kind) =>
    kind.list(store).flatMap(({ path, text }) => {
      const { node = '', vmid = '' } = kind.match(path) ?? {};
      if (!caller.can(`/vms/${vmid}`, ['VM.Audit'])) return [];
      return [{ node, vmid: Number(vmid), devices: netDevicesOf(salvageConfigFile(text).file.properties) }];
    }),
  );

export function readTopology(store: ConfigStore, ownNode: string, caller: Pick<Caller, 'can'>): Network[] {
  const config = readRunningConfig(store);
  const vnets = config.vnets.filter((vnet) => seesObject(caller, 'vnets', vnet));
  if (vnets.length === 0) return [];
  const nodes = [...new Set([ownNode, ...Object.keys(readMembers(store)?.nodes ?? {})])].sort();
  const guests = visibleGuests(store, caller).sort((a, b) => a.vmid - b.vmid);
  const allocations = readAllocations(store);
  return vnets.flatMap(({ id, zone: zoneId, tag }): Network[] => {
    const zone = findById(config.zones, zoneId);
    if (!zone) return [];
    const subnets = config.subnets.filter(({ vnet }) => vnet === id);
    const allocated = allocations.filter((allocation) => subnetOf(subnets, allocation));
    const connected = guests.flatMap(({ vmid, node, devices }) => {
      const own = devices.filter(({ bridge }) => bridge === id);
      const addresses = own.flatMap((device) => [
        ...device.addresses,
        ...allocated.filter(({ mac }) => mac && mac === device.mac?.toUpperCase()).map(({ ip }) => ip),
      ]);
      return own.length > 0 ? [{ vmid, node, addresses: [...new Set(addresses)] }] : [];
    });
    const hasExit = hasLocalGateways(zone) || Boolean(zone.exitnodes);
    return [
      {
        vnet: id,
        zone: zone.id,
        type: zone.type,
        ...(tag === undefined ? {} : { tag }),
        snat: hasExit && subnets.some(({ snat, gateway }) => snat && gateway) ? 1 : 0,
        nodes: nodes.filter((node) => isOnNode(zone, node)),
        subnets: subnets.map(({ cidr }) => cidr),
        gateways: subnets.flatMap(({ gateway }) => gateway ?? []),
        guests: connected,
      },
    ];
  });
}
