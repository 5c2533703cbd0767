/** Pure functions that decide which network device has which address. */
import { contains, formatIp, parseIp, parseNetwork, parseRange } from '@ryokan/api/ip-address.ts';
import { dhcpRangeFields } from '@ryokan/api/schema/sdn/networks.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { dnsLabel } from '../compiler/dnsmasq.ts';
import { parseEach, type SdnConfig, type Subnet } from '../model.ts';
import { type Allocation, familyOf, gatewayOf, subnetOf } from './state.ts';

export interface Device {
  readonly vmid: number;
  readonly hostname: string | undefined;
  readonly vnet: string;
  readonly mac: string;
  readonly staticAddresses: readonly string[];
}

/** The devices by VMID. The addresses of a guest that is missing here are left alone. */
export type GuestDevices = ReadonlyMap<number, readonly Device[]>;

/** A device that lacks its address of one family. */
export interface Shortage {
  readonly device: Device;
  readonly subnets: readonly Subnet[];
  /** Absent if the device only waits for an external IPAM. */
  readonly problem?: Text;
}

export interface Assignment {
  readonly allocations: readonly Allocation[];
  readonly shortages: readonly Shortage[];
}

/** Omits the network and broadcast addresses, except in point-to-point and single-address subnets. */
function hostRange({ cidr }: Subnet) {
  const network = parseNetwork(cidr);
  if (!network || network.last - network.first < 2n) return network;
  return { ...network, first: network.first + 1n, last: network.last - (network.family === 4 ? 1n : 0n) };
}

export function isHostAddress(subnet: Subnet, ip: string): boolean {
  const [range, address] = [hostRange(subnet), parseIp(ip)];
  return range !== undefined && address !== undefined && contains(range, address);
}

/** Returns the lowest free address in the DHCP ranges, or in the whole subnet if it has none. */
export function freeAddress(subnet: Subnet, isTaken: (ip: string) => boolean): string | undefined {
  const hosts = hostRange(subnet);
  if (!hosts) return undefined;
  const servers = [subnet.gateway, subnet['dhcp-dns-server']].map((ip) => parseIp(ip ?? '')?.value);
  const ranges = parseEach(dhcpRangeFields, subnet['dhcp-range']).flatMap(
    (range) => parseRange(`${range['start-address']}-${range['end-address']}`) ?? [],
  );
  for (const { first, last } of ranges.length > 0 ? ranges : [hosts])
    for (let value = first; value <= last; value++) {
      const ip = formatIp({ family: hosts.family, value });
      if (value >= hosts.first && value <= hosts.last && !servers.includes(value) && !isTaken(ip)) return ip;
    }
  return undefined;
}

export const allocationFor = (
  { vmid, hostname, mac }: Device,
  { zone, cidr }: Subnet,
  ip: string,
): Allocation => ({
  zone,
  cidr,
  ip,
  mac,
  vmid,
  hostname,
});

export const addressTaken = (ip: string): Text =>
  msg`[sdnIpam.taken] IP '${ip}' already exists in the IPAM. Choose another address, or release this one first`;

export const noFreeAddress = (vnet: string): Text =>
  msg`[sdnIpam.full] VNet '${vnet}' has no free address. Extend a DHCP range, add a subnet or release an address`;

const deviceKey = (vnet: string | undefined, mac: string | undefined, family: number) =>
  `${vnet} ${mac} ${family}`;

/** Releases the addresses that no device uses any longer, and updates the owners of the others. */
function followDevices(
  config: SdnConfig,
  allocations: readonly Allocation[],
  guests: GuestDevices,
): Allocation[] {
  const byMac = new Map<string | undefined, Device[]>();
  for (const device of [...guests.values()].flat())
    byMac.set(device.mac, [...(byMac.get(device.mac) ?? []), device]);
  const served = new Set(
    allocations.map((other) =>
      deviceKey(subnetOf(config.subnets, other)?.vnet, other.mac, familyOf(other.ip)),
    ),
  );
  return allocations.flatMap((allocation): Allocation[] => {
    const { vmid, mac, ip, reserved } = allocation;
    const subnet = subnetOf(config.subnets, allocation);
    if (!subnet || (vmid !== undefined && !guests.has(vmid))) return [allocation];
    // A restored copy has the MAC address of its original, and inherits the address when the original is removed.
    const users = (byMac.get(mac) ?? []).filter(({ vnet }) => vnet === subnet.vnet);
    const owner = users.find((device) => device.vmid === vmid) ?? users[0];
    if (owner || reserved) return [{ ...allocation, vmid: owner?.vmid, hostname: owner?.hostname }];
    const devices = (guests.get(vmid ?? 0) ?? []).filter(({ vnet }) => vnet === subnet.vnet);
    const fixed = devices.find(({ staticAddresses }) => staticAddresses.includes(ip));
    if (!mac) return fixed ? [{ ...allocation, hostname: fixed.hostname }] : [];
    // A guest keeps its address if a rollback, a restore or an edit replaces the MAC address.
    const keyOf = (device: Device) => deviceKey(device.vnet, device.mac, familyOf(ip));
    const successor = (fixed ? [fixed] : devices).find((device) => !served.has(keyOf(device)));
    if (!successor) return [];
    served.add(keyOf(successor));
    return [allocationFor(successor, subnet, ip)];
  });
}

/** Lists the addresses that devices need: one per family, in zones with both an IPAM and DHCP. */
function demandsOf(config: SdnConfig, guests: GuestDevices) {
  const subnetsByFamily = Map.groupBy(config.subnets, ({ vnet, cidr }) => `${vnet} ${familyOf(cidr)}`);
  const zones = new Map(config.zones.map((zone) => [zone.id, zone]));
  return [...guests.values()].flat().flatMap((device) =>
    [4, 6].flatMap((family) => {
      const subnets = subnetsByFamily.get(`${device.vnet} ${family}`) ?? [];
      const zone = zones.get(subnets[0]?.zone ?? '');
      if (!zone?.ipam || !zone.dhcp) return [];
      const fixed = device.staticAddresses.flatMap((ip) =>
        subnets.filter((subnet) => isHostAddress(subnet, ip)).map((subnet) => ({ subnet, ip })),
      );
      return [{ device, subnets, family, ipam: zone.ipam, fixed: fixed.at(0) }];
    }),
  );
}

export function assignAddresses(
  config: SdnConfig,
  previous: readonly Allocation[],
  guests: GuestDevices,
  isBuiltIn: (ipam: string) => boolean,
): Assignment {
  const byAddress = new Map<string, Allocation>();
  const byDevice = new Map<string, Allocation>();
  const add = (allocation: Allocation) => {
    const { zone, ip, mac } = allocation;
    byAddress.set(`${zone} ${ip}`, allocation);
    byDevice.set(deviceKey(subnetOf(config.subnets, allocation)?.vnet, mac, familyOf(ip)), allocation);
  };
  followDevices(config, previous, guests).forEach(add);
  const demands = demandsOf(config, guests);
  const statics = new Set(
    demands.flatMap(({ fixed }) => (fixed ? [`${fixed.subnet.zone} ${fixed.ip}`] : [])),
  );
  const isTaken = (key: string) => byAddress.has(key) || statics.has(key);
  const shortages: Shortage[] = [];
  const served = new Set<string>();
  for (const { device, subnets, family, ipam, fixed } of demands) {
    const key = deviceKey(device.vnet, device.mac, family);
    const own = byDevice.get(key);
    // A pending change of a device follows its current state, which counts until the change is applied.
    if (served.has(`${device.vmid} ${key}`)) continue;
    served.add(`${device.vmid} ${key}`);
    const isCopy = own !== undefined && own.vmid !== device.vmid;
    if (own && (!fixed || fixed.ip === own.ip || (own.reserved && !isCopy))) continue;
    if (fixed) {
      const { subnet, ip } = fixed;
      const holder = byAddress.get(`${subnet.zone} ${ip}`);
      if ((holder && (holder.mac || holder.vmid !== device.vmid)) || ip === gatewayOf(subnet)) {
        shortages.push({ device, subnets, problem: addressTaken(ip) });
        continue;
      }
      if (own && !isCopy) byAddress.delete(`${own.zone} ${own.ip}`);
      // DHCP has one address for each MAC address, and that one stays with the original.
      add({ ...allocationFor(device, subnet, ip), mac: isCopy ? undefined : device.mac });
    } else if (isBuiltIn(ipam)) {
      const [free] = subnets.flatMap((subnet) => {
        const ip = freeAddress(subnet, (candidate) => isTaken(`${subnet.zone} ${candidate}`));
        return ip ? [allocationFor(device, subnet, ip)] : [];
      });
      if (free) add(free);
      else shortages.push({ device, subnets, problem: noFreeAddress(device.vnet) });
    } else shortages.push({ device, subnets });
  }
  return { allocations: inOrderOfClaims(previous, [...byAddress.values()]), shortages };
}

/**
 * DNS gives a name to the first allocation that has it. A guest therefore keeps its place until it is renamed, and
 * cannot take over the name of another one.
 */
function inOrderOfClaims(previous: readonly Allocation[], next: readonly Allocation[]): Allocation[] {
  const claimOf = ({ zone, cidr, vmid, ip, hostname }: Allocation) =>
    `${zone} ${cidr} ${vmid ?? ip} ${dnsLabel(hostname)}`;
  const places = new Map(
    previous.map((allocation, index) => [claimOf(allocation), index] as const).reverse(),
  );
  return next
    .map((allocation) => ({ allocation, place: places.get(claimOf(allocation)) ?? previous.length }))
    .sort((a, b) => a.place - b.place)
    .map(({ allocation }) => allocation);
}

/** Follows an apply. An address stays if a subnet of its zone still contains it, as after a change of the prefix length. */
export function moveToSubnets(allocations: readonly Allocation[], subnets: readonly Subnet[]): Allocation[] {
  const byZone = Map.groupBy(subnets, ({ zone }) => zone);
  return allocations.flatMap((allocation) => {
    const subnet = byZone.get(allocation.zone)?.find((other) => isHostAddress(other, allocation.ip));
    return subnet ? [{ ...allocation, cidr: subnet.cidr }] : [];
  });
}
