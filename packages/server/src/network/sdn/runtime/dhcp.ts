/** Runs one dnsmasq for the NAT bridge and for each zone with DHCP, and restarts it only when its configuration changes. */

import pLimit from 'p-limit';
import { readDirOrEmpty } from '../../../host/files.ts';
import { listedNameService } from '../../../host/net/resolv-conf.ts';
import { deviceAttribute } from '../../bridge.ts';
import {
  type DhcpPaths,
  type DhcpServer,
  dhcpServer,
  removeDhcp,
  runDhcp,
  upstreamDnsServers,
} from '../../dhcp-server.ts';
import { compileDnsmasq, type DnsmasqHost } from '../compiler/dnsmasq.ts';
import type { DhcpReservation, NodePlan, PlannedVnet } from '../compiler/plan.ts';
import { routedZones } from '../compiler/routed-zones.ts';
import { UpstreamNames } from './upstream-names.ts';

const maxConcurrentStarts = 8;

const nodeResolver = () => ({ upstream: upstreamDnsServers(), search: listedNameService().search });

export function dhcpConfig(
  { leaseFile }: DhcpServer,
  vnets: readonly PlannedVnet[],
  reservations: readonly DhcpReservation[],
  resolver: Omit<DnsmasqHost, 'leaseFile'> = nodeResolver(),
): string {
  // dnsmasq does not listen on a bridge that was recreated, so a new index must change the text.
  const indexes = vnets.map(({ name }) => `# ${name}: ${deviceAttribute(name, 'ifindex')}\n`);
  return indexes.join('') + compileDnsmasq(vnets, reservations, { leaseFile, ...resolver });
}

const zoneServer = (paths: DhcpPaths, zone: string) => dhcpServer(paths, zone, `zone-${zone}`);

const upstreamNamesByFolder = new Map<string, UpstreamNames>();

/** Returns the node's resolver settings, with the upstream state of the names that the zones would publish. */
async function checkedResolver(
  { run }: DhcpPaths,
  zones: ReturnType<typeof routedZones>,
  reservations: ReadonlyMap<string, readonly DhcpReservation[]>,
  isDelegated: (mac: string) => boolean,
): Promise<Omit<DnsmasqHost, 'leaseFile'>> {
  const resolver = nodeResolver();
  if (zones.length === 0 || resolver.upstream.length === 0) return resolver;
  const names: string[] = [];
  const collect = (name: string) => names.push(name) > 0;
  for (const { id, vnets } of zones)
    compileDnsmasq(vnets, reservations.get(id) ?? [], {
      ...resolver,
      leaseFile: '',
      isTakenUpstream: collect,
    });
  const upstream = upstreamNamesByFolder.get(run) ?? new UpstreamNames(run);
  upstreamNamesByFolder.set(run, upstream);
  await upstream.refresh(names, resolver.upstream);
  return { ...resolver, isTakenUpstream: (name, mac) => upstream.isTaken(name, () => isDelegated(mac)) };
}

/** Rejects with the first failure, after it has tried all zones. */
export async function syncDhcpServers(
  paths: DhcpPaths,
  plan: NodePlan,
  reservations: ReadonlyMap<string, readonly DhcpReservation[]>,
  isDelegated: (mac: string) => boolean,
): Promise<void> {
  const zones = routedZones(plan).filter(({ vnets }) => vnets.some(({ dhcp }) => dhcp));
  const ids = new Set(zones.map(({ id }) => id));
  const obsolete = readDirOrEmpty(paths.run)
    .flatMap((file) => /^dnsmasq-zone-(\w+)\.conf$/.exec(file)?.[1] ?? [])
    .filter((zone) => !ids.has(zone));
  await Promise.all(obsolete.map((zone) => removeDhcp(zoneServer(paths, zone))));
  const resolver = await checkedResolver(paths, zones, reservations, isDelegated);
  const limit = pLimit(maxConcurrentStarts);
  const results = await Promise.allSettled(
    zones.map(({ id, vnets }) => {
      const server = zoneServer(paths, id);
      return limit(() => runDhcp(server, dhcpConfig(server, vnets, reservations.get(id) ?? [], resolver)));
    }),
  );
  for (const result of results) if (result.status === 'rejected') throw result.reason;
}
