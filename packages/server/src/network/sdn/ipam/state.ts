/**
 * The allocated addresses, in the file format of Proxmox VE. Those from an external IPAM are stored here too, so that
 * guests start while it is down. Gateways are not stored, because they follow from the subnets.
 */
import { formatIp, parseIp } from '@ryokan/api/ip-address.ts';
import { readUserConfig } from '../../../access/access-documents.ts';
import { guestDelegates } from '../../../access/delegates.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { StoreView } from '../../../config-store/hooks/transaction-hooks.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { DhcpReservation } from '../compiler/plan.ts';
import { readRunningConfig } from '../config/documents.ts';
import type { Subnet } from '../model.ts';

export interface Allocation {
  readonly zone: string;
  readonly cidr: string;
  readonly ip: string;
  /** In upper case. */
  readonly mac?: string | undefined;
  readonly vmid?: number | undefined;
  readonly hostname?: string | undefined;
  /** An administrator has reserved the address, so it outlives the guest that uses it. */
  readonly reserved?: boolean | undefined;
}

export const allocationsPath = catalog.sdnAllocations.path();

export function canonicalIp(text: string): string {
  const address = parseIp(text);
  return address ? formatIp(address) : text;
}

export const familyOf = (address: string): 4 | 6 => (address.includes(':') ? 6 : 4);
export const gatewayOf = ({ gateway }: Subnet): string | undefined => gateway && canonicalIp(gateway);
export const isInSubnet = (allocation: Allocation, { zone, cidr }: Subnet): boolean =>
  allocation.zone === zone && allocation.cidr === cidr;

const subnetIndexes = new WeakMap<readonly Subnet[], ReadonlyMap<string, Subnet>>();
const subnetKey = ({ zone, cidr }: Allocation | Subnet) => `${zone} ${cidr}`;

/** Indexes each list once, because callers look up all allocations in it. */
export function subnetOf(subnets: readonly Subnet[], allocation: Allocation): Subnet | undefined {
  const index = subnetIndexes.get(subnets) ?? new Map(subnets.map((subnet) => [subnetKey(subnet), subnet]));
  subnetIndexes.set(subnets, index);
  return index.get(subnetKey(allocation));
}

export function parseAllocations(text: string | undefined): Allocation[] {
  const allocations: Allocation[] = [];
  for (const [zone, { subnets }] of Object.entries(catalog.sdnAllocations.parse(text)?.zones ?? {}))
    for (const [cidr, { ips }] of Object.entries(subnets ?? {}))
      for (const [ip, { gateway, mac, vmid, hostname, reserved }] of Object.entries(ips ?? {}))
        if (!gateway)
          allocations.push({
            zone,
            cidr,
            ip: canonicalIp(ip),
            mac: mac?.toUpperCase(),
            vmid: Number(vmid) || undefined,
            hostname: hostname || undefined,
            reserved: reserved || !vmid || undefined,
          });
  return allocations;
}

let cached: { readonly text: string | undefined; readonly allocations: readonly Allocation[] } | undefined;

/** Throws if the document is damaged. */
export function readAllocations(store: StoreView): readonly Allocation[] {
  const text = store.get(allocationsPath)?.text;
  if (!cached || cached.text !== text) cached = { text, allocations: parseAllocations(text) };
  return cached.allocations;
}

/** For callers that must continue if the document is damaged, which a health check reports. */
export function readableAllocations(store: StoreView): readonly Allocation[] {
  try {
    return readAllocations(store);
  } catch {
    return [];
  }
}

/** Returns true if a limited user can rename a guest that has this MAC address. */
export const isDelegatedDevice = (store: ConfigStore, mac: string): boolean =>
  readAllocations(store).some(
    (other) =>
      other.mac === mac &&
      other.vmid !== undefined &&
      guestDelegates(readUserConfig(store), other.vmid).length > 0,
  );

export function formatAllocations(allocations: readonly Allocation[]): string | null {
  const zones = new Map<string, { subnets: Record<string, { ips: Record<string, object> }> }>();
  for (const { zone, cidr, ip, vmid, hostname, mac, reserved } of allocations) {
    const subnets = zones.get(zone)?.subnets ?? {};
    const ips = subnets[cidr]?.ips ?? {};
    ips[ip] = { vmid: vmid?.toString(), hostname, mac, reserved };
    subnets[cidr] = { ips };
    zones.set(zone, { subnets });
  }
  return zones.size > 0 ? `${JSON.stringify({ zones: Object.fromEntries(zones) })}\n` : null;
}

/** Returns the reservations by zone. They keep the order of the allocations, which is that of the claims to a name. */
export function dhcpReservations(
  store: StoreView,
  isMultihomed?: (vmid: number) => boolean,
): Map<string, DhcpReservation[]> {
  const { subnets } = readRunningConfig(store);
  const zones = new Map<string, Map<string, DhcpReservation>>();
  for (const allocation of readAllocations(store)) {
    const { zone, mac, ip, hostname, vmid } = allocation;
    const subnet = subnetOf(subnets, allocation);
    if (!subnet || !mac) continue;
    const devices = zones.get(zone) ?? new Map<string, DhcpReservation>();
    zones.set(zone, devices);
    const key = `${subnet.vnet} ${mac}`;
    devices.set(key, {
      ...devices.get(key),
      mac,
      hostname,
      isMultihomed: vmid === undefined ? undefined : isMultihomed?.(vmid),
      ...(familyOf(ip) === 4 ? { ip4: ip } : { ip6: ip }),
    });
  }
  return new Map([...zones].map(([zone, devices]) => [zone, [...devices.values()]]));
}
