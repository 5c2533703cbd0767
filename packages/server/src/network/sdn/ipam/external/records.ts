/** Derives the records that external servers should have, and compares them with those that were sent. */
import { catalog } from '../../../../config-store/catalog/catalog.ts';
import type { StoreView } from '../../../../config-store/hooks/transaction-hooks.ts';
import { readPendingConfig, readRunningConfig } from '../../config/documents.ts';
import { findById, type Ipam, type Subnet } from '../../model.ts';
import { isHostAddress } from '../assign.ts';
import { familyOf, gatewayOf, isInSubnet, readAllocations, subnetOf } from '../state.ts';
import { gatewayOwner, ownerOf } from './ipam-servers.ts';
import { reverseName } from './powerdns.ts';

/** A DNS record, or an entry of an IPAM with the type `address`, the address as its name and the owner as its content. */
export interface ExternalRecord {
  readonly server: string;
  readonly type: string;
  readonly name: string;
  readonly content: string;
  readonly cidr?: string;
  readonly hostname?: string;
  /** The settings whose change requires sending the record again. Empty until the server has confirmed it. */
  readonly version: string;
  /** The URL of the server on which Ryokan created the record. Absent if the record was already there. */
  readonly createdOn?: string;
}

export const keyOf = ({ server, type, name, content }: ExternalRecord): string =>
  `${server} ${type} ${name} ${content}`;

export const addressRecord = (
  ipam: Ipam,
  cidr: string,
  ip: string,
  owner: string,
  hostname = '',
): ExternalRecord => ({
  server: ipam.id,
  type: 'address',
  name: ip,
  content: owner,
  cidr,
  hostname,
  version: [ipam.url, ipam.section, cidr, hostname].join(' '),
});

function* wantedRecords(store: StoreView): Generator<ExternalRecord> {
  const { zones, subnets } = readRunningConfig(store);
  const servers = readPendingConfig(store);
  const allocations = readAllocations(store);
  const dnsRecord = (
    id: string | undefined,
    type: string,
    name: string,
    content: string,
  ): ExternalRecord[] => {
    const server = findById(servers.dns, id);
    return server
      ? [{ server: server.id, type, name, content, version: [server.url, server.ttl].join(' ') }]
      : [];
  };
  const fullName = ({ zone, dnszoneprefix }: Subnet, hostname: string | undefined) => {
    const dnszone = findById(zones, zone)?.dnszone;
    if (!hostname || !dnszone) return undefined;
    const domain = [dnszoneprefix, dnszone].filter(Boolean).join('.');
    return (hostname.endsWith(`.${domain}`) ? `${hostname}.` : `${hostname}.${domain}.`).toLowerCase();
  };
  // A name belongs to the gateway or the guest that had it first. A second address would get half of its connections.
  const nameOwners = new Map<string | undefined, number | string | undefined>();
  for (const subnet of subnets)
    if (subnet.gateway) nameOwners.set(fullName(subnet, `${subnet.vnet}-gw`), gatewayOwner);
  for (const allocation of allocations) {
    const subnet = subnetOf(subnets, allocation);
    const name = subnet && fullName(subnet, allocation.hostname);
    if (!nameOwners.has(name)) nameOwners.set(name, allocation.vmid);
  }
  for (const subnet of subnets) {
    const zone = findById(zones, subnet.zone);
    if (!zone) continue;
    const ipam = findById(servers.ipams, zone.ipam);
    const hosts = allocations
      .filter((allocation) => isInSubnet(allocation, subnet))
      .map(({ ip, mac, hostname, vmid }) => ({
        ip,
        hostname,
        owner: ownerOf(mac),
        claimant: vmid as number | string | undefined,
      }));
    const gateway = gatewayOf(subnet);
    if (gateway && isHostAddress(subnet, gateway))
      hosts.push({ ip: gateway, hostname: `${subnet.vnet}-gw`, owner: gatewayOwner, claimant: gatewayOwner });
    for (const { ip, hostname, owner, claimant } of hosts) {
      if (ipam && ipam.type !== 'pve') yield addressRecord(ipam, subnet.cidr, ip, owner, hostname);
      const name = fullName(subnet, hostname);
      if (!name || nameOwners.get(name) !== claimant) continue;
      yield* dnsRecord(zone.dns, familyOf(ip) === 4 ? 'A' : 'AAAA', name, ip);
      yield* dnsRecord(zone.reversedns, 'PTR', reverseName(ip), name);
    }
  }
}

/** Only records that were sent become obsolete, so that the other data on a server is never deleted. */
export function recordChanges(store: StoreView): Record<'obsolete' | 'missing', ExternalRecord[]> {
  const sent: readonly ExternalRecord[] = catalog.sdnPublished.read(store)?.records ?? [];
  const versions = new Map(sent.map((record) => [keyOf(record), record.version]));
  const wanted = new Map([...wantedRecords(store)].map((record) => [keyOf(record), record]));
  return {
    obsolete: sent.filter((record) => !wanted.has(keyOf(record))),
    missing: [...wanted.values()].filter((record) => versions.get(keyOf(record)) !== record.version),
  };
}
