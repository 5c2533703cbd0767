/** Applies firewall rules to a VM's network devices at start and during hotplug. */

import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { type QemuConfig, qemuNetKeys } from '@ryokan/api/schema/qemu-config.ts';
import { qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import type { FirewallNetDevice } from '../../../network/firewall/compile-guest.ts';
import { guardGuest, guardNetDevice } from '../../../network/firewall/guard.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { tapNameOf } from './net-device-tap.ts';

type Properties = Readonly<Record<string, unknown>>;

/**
 * Returns the firewall's description of a network device, or undefined unless the device has `firewall=1` and
 * a bridge.
 */
function firewallNetDevice(vmid: number, key: string, properties: Properties): FirewallNetDevice | undefined {
  const text = properties[key];
  if (typeof text !== 'string') return undefined;
  const { bridge, firewall, macaddr } = parsePropertyString(qemuNetFields, text);
  if (!firewall || bridge === undefined || macaddr === undefined) return undefined;
  const addresses = staticAddresses(properties[`ipconfig${key.slice('net'.length)}`]);
  return {
    key,
    ifname: tapNameOf(vmid, key),
    mac: macaddr,
    ...(addresses.length > 0 ? { addresses } : {}),
  };
}

/**
 * Extracts the static addresses from a cloud-init value such as `ip=192.0.2.5/24,gw=…,ip6=2001:db8::5/64`.
 */
function staticAddresses(ipconfig: unknown): string[] {
  if (typeof ipconfig !== 'string') return [];
  return [...ipconfig.matchAll(/(?:^|,)ip6?=([^,/]+)\//g)].map(([, address = '']) => address);
}

/**
 * Loads the firewall rules for the network devices of a starting VM. Must run before their tap devices are
 * created. Rejects if the rules cannot be loaded.
 */
export async function protectNetDevices(start: {
  readonly services: GuestServices;
  readonly vmid: number;
  readonly config: QemuConfig;
}): Promise<object> {
  const { services, vmid, config } = start;
  const netDevices = qemuNetKeys.flatMap((key) => firewallNetDevice(vmid, key, config) ?? []);
  await guardGuest(services, vmid, netDevices);
  return {};
}

/**
 * Enables or disables the firewall for one network device of a running VM according to its config value
 * `text`. Must run before the tap device is created.
 */
export async function protectNetDevice(
  guest: { readonly services: GuestServices; readonly vmid: number; readonly properties: Properties },
  key: string,
  text: string | undefined,
): Promise<void> {
  const { services, vmid, properties } = guest;
  await guardNetDevice(services, vmid, key, firewallNetDevice(vmid, key, { ...properties, [key]: text }));
}
