/** Keeps a clone from using a static address of another guest. */
import { msg } from '@ryokan/api/text.ts';
import type { StoreView } from '../../config-store/hooks/transaction-hooks.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { readRunningOrPending } from '../../network/sdn/config/documents.ts';
import { canonicalIp, familyOf, readableAllocations, subnetOf } from '../../network/sdn/ipam/state.ts';
import { findById } from '../../network/sdn/model.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { ConfigProperties } from '../core/config/config-file.ts';
import { guestOwner, salvageGuest, usedVmids } from '../core/guest-store.ts';
import { type NetDevice, netDevicesOf } from './net-devices.ts';

function isAllocated(store: StoreView, vnet: string | undefined, ip: string): boolean {
  return readableAllocations(store).some((allocation) => {
    if (allocation.ip !== canonicalIp(ip)) return false;
    const { zones, subnets } = readRunningOrPending(store);
    const zone = findById(zones, allocation.zone);
    return Boolean(vnet && zone?.ipam && zone.dhcp) && subnetOf(subnets, allocation)?.vnet === vnet;
  });
}

const addressKey = ({ bridge, tag }: NetDevice, ip: string): string => `${bridge} ${tag} ${canonicalIp(ip)}`;

/** Returns the static addresses of all guests that can run, each with its bridge and VLAN. */
function configuredAddresses(store: ConfigStore): Set<string> {
  const keys = [...usedVmids(store)].flatMap((vmid) => {
    const owner = guestOwner(store, vmid);
    const properties = owner && salvageGuest(store, owner.type, owner.node, vmid).file.properties;
    // The config of a guest that is being created may be that of this clone.
    if (!properties || properties.template === '1' || properties.lock === 'create') return [];
    return netDevicesOf(properties).flatMap((device) => device.addresses.map((ip) => addressKey(device, ip)));
  });
  return new Set(keys);
}

/** Replaces each address that another guest has in the same network, and its gateway, with DHCP. */
export function withoutTakenAddresses(store: ConfigStore, properties: ConfigProperties, task: TaskContext) {
  let configured: Set<string> | undefined;
  return withoutStaticAddresses(properties, task, (device, ip) => {
    configured ??= configuredAddresses(store);
    return configured.has(addressKey(device, ip)) || isAllocated(store, device.bridge, ip);
  });
}

/** Replaces the selected addresses, by default all, and their gateways with DHCP. */
export function withoutStaticAddresses(
  properties: ConfigProperties,
  task: TaskContext,
  isSelected: (device: NetDevice, ip: string) => boolean = () => true,
): ConfigProperties {
  const values = { ...properties };
  for (const device of netDevicesOf(properties))
    for (const ip of device.addresses.filter((address) => isSelected(device, address))) {
      const { key } = device;
      const suffix = familyOf(ip) === 6 ? '6' : '';
      const cloudInitKey = key.replace('net', 'ipconfig');
      const name = cloudInitKey in values ? cloudInitKey : key;
      values[name] = (values[name] ?? '')
        .split(',')
        .filter((option) => !option.startsWith(`gw${suffix}=`))
        .map((option) => (option.startsWith(`ip${suffix}=`) ? `ip${suffix}=dhcp` : option))
        .join(',');
      task.log(msg`[sdnIpam.cloneUsesDhcp] ${key}: the address ${ip} is in use, so the clone uses DHCP`);
    }
  return values;
}
