/**
 * Host side of a container's network device. The device is a veth pair with one end on the bridge and the
 * other in the container.
 *
 * Ryokan creates the pair and passes the container end to LXC as a physical device, so that the bridge, VLAN,
 * rate limit and firewall are in place before the first packet.
 */
import { type LxcConfig, type LxcNet, lxcNetFields, lxcNetKeys } from '@ryokan/api/schema/lxc-config.ts';
import { formatPropertyString } from '@ryokan/api/schema/property-string.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { deviceMtu } from '../../network/bridge.ts';
import type { FirewallNetDevice } from '../../network/firewall/compile-guest.ts';
import { guardGuest } from '../../network/firewall/guard.ts';
import { waitForVnet } from '../../network/sdn/runtime/guest-port.ts';
import { assertBridgeExists, type TapSettings } from '../../network/tap.ts';
import { createVeth, vethName } from '../../network/veth.ts';
import { generateUniqueMac } from '../core/config/mac-address.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { fieldsOfKey } from './config.ts';
import type { PreparedNetDevice } from './host-input.ts';

export const netDeviceIndex = (key: string): number => Number(key.slice('net'.length));

export const parseNetDevice = (key: string, text: string): LxcNet => fieldsOfKey(lxcNetFields, key, text);

/** Fills in the MAC address and type of a network device if the caller omitted them. */
export function completeNetDevice(key: string, text: string, store: ConfigStore, before?: string): string {
  const netDevice = parseNetDevice(key, text);
  const known = before === undefined ? undefined : /hwaddr=([0-9A-Fa-f:]+)/.exec(before)?.[1];
  const hwaddr = netDevice.hwaddr ?? known ?? generateUniqueMac(store);
  return formatPropertyString(lxcNetFields, { ...netDevice, hwaddr, type: netDevice.type ?? 'veth' });
}

/**
 * Loads the firewall rules for a starting container's network devices, before the devices are created.
 * Rejects if the rules cannot be loaded.
 */
export async function loadContainerFirewall(
  services: GuestServices,
  vmid: number,
  config: LxcConfig,
): Promise<void> {
  const netDevices = lxcNetKeys.flatMap((key) => firewallNetDevice(vmid, key, config[key]) ?? []);
  await guardGuest(services, vmid, netDevices);
}

/**
 * Returns a network device in the form that the firewall needs. Returns undefined if the device has no bridge
 * or no `firewall=1`.
 */
export function firewallNetDevice(
  vmid: number,
  key: string,
  text: string | undefined,
): FirewallNetDevice | undefined {
  if (text === undefined) return undefined;
  const { bridge, firewall, hwaddr, ip, ip6 } = parseNetDevice(key, text);
  if (!firewall || bridge === undefined || hwaddr === undefined) return undefined;
  const addresses = [ip, ip6].flatMap((cidr) =>
    cidr?.includes('/') ? [cidr.slice(0, cidr.indexOf('/'))] : [],
  );
  return {
    key,
    ifname: vethName(vmid, netDeviceIndex(key)),
    mac: hwaddr,
    ...(addresses.length > 0 ? { addresses } : {}),
  };
}

/**
 * Creates the veth pair, leaving the container's end on the host for now. Returns undefined for a device
 * without a bridge.
 */
export async function makeNetDevice(
  services: GuestServices,
  vmid: number,
  key: string,
  text: string,
): Promise<PreparedNetDevice | undefined> {
  const netDevice = parseNetDevice(key, text);
  if (netDevice.bridge === undefined) return undefined;
  const index = netDeviceIndex(key);
  await waitForVnet(services, netDevice.bridge, vmid);
  assertBridgeExists(netDevice.bridge);
  const mtu = netDevice.mtu ?? deviceMtu(netDevice.bridge);
  const name = vethName(vmid, index);
  const device = await createVeth(name, {
    ...netDeviceSettings(netDevice, netDevice.bridge),
    dataDir: services.paths.root,
    mtu,
    down: netDevice.link_down === true,
  });
  return { index, device, mtu };
}

export function netDeviceSettings(netDevice: LxcNet, bridge: string): TapSettings {
  return { bridge, tag: netDevice.tag, trunks: netDevice.trunks, rate: netDevice.rate };
}
