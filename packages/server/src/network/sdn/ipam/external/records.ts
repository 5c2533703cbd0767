/** Derives the records that external servers should have, and compares them with those that were sent. */
import { catalog } from '../../../../config-store/catalog/catalog.ts';
import type { StoreView } from '../../../../config-store/hooks/transaction-hooks.ts';
import { readPendingConfig, readRunningConfig } from '../../config/documents.ts';
import { findById, type Ipam } from '../../model.ts';
import { isHostAddress } from '../assign.ts';
import { familyOf, gatewayOf, isInSubnet, readAllocations } from '../state.ts';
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
  for (const subnet of subnets) {
    const zone = findById(zones, subnet.zone);
    if (!zone) continue;
    const ipam = findById(servers.ipams, zone.ipam);
    const hosts = allocations
      .filter((allocation) => isInSubnet(allocation, subnet))
      .map(({ ip, mac, hostname }) => ({ ip, hostname, owner: ownerOf(mac) }));
    const gateway = gatewayOf(subnet);
    if (gateway && isHostAddress(subnet, gateway))
      hosts.push({ ip: gateway, hostname: `${subnet.vnet}-gw`, owner: gatewayOwner });
    for (const { ip, hostname, owner } of hosts) {
      if (ipam && ipam.type !== 'pve') yield addressRecord(ipam, subnet.cidr, ip, owner, hostname);
      if (!hostname || !zone.dnszone) continue;
      const domain = [subnet.dnszoneprefix, zone.dnszone].filter(Boolean).join('.');
      const name = (
        hostname.endsWith(`.${domain}`) ? `${hostname}.` : `${hostname}.${domain}.`
      ).toLowerCase();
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
