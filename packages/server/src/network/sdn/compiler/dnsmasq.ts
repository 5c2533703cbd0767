/** Compiles the dnsmasq configuration of a zone. The server answers only the devices that have a reservation. */
import { contains, netmaskOf, parseIp, parseRange } from '@ryokan/api/ip-address.ts';
import { isIpv6 } from '@ryokan/api/ip-syntax.ts';
import type { DhcpReservation, PlannedSubnet, PlannedVnet } from './plan.ts';

/** Finite, so that a changed address or option reaches a running guest. */
const leaseTime = '12h';

/** A closed subnet gets no default route, which would displace that of a guest's other network device. */
const isClosed = ({ anycastTunnel }: PlannedVnet, { snat }: PlannedSubnet): boolean =>
  anycastTunnel !== undefined && !snat;

export function compileDnsmasq(
  vnets: readonly PlannedVnet[],
  reservations: readonly DhcpReservation[],
): string {
  const named = vnets.flatMap(({ subnets }) => subnets.filter(({ domain }) => domain));
  const isZoneClosed = vnets.every((vnet) => vnet.subnets.every((subnet) => isClosed(vnet, subnet)));
  const hasOwnDns = vnets.some(({ subnets }) => subnets.some(({ dnsServer }) => dnsServer));
  return [
    // The reservations are the only state. A stored lease would block an address that another guest has taken over.
    'leasefile-ro',
    `dhcp-lease-max=${1000 + 2 * reservations.length}`,
    'dhcp-ignore=tag:!known',
    'dhcp-ignore-names',
    // An IPv6 address cannot be bound before the first guest gives the bridge a carrier.
    'bind-dynamic',
    'enable-ra',
    'quiet-ra',
    'quiet-dhcp6',
    // Forwarded DNS queries would be a way out of a closed zone.
    ...(isZoneClosed ? ['no-resolv'] : []),
    // Many DHCP clients keep only the DNS server of their latest lease, and this one resolves no outside names.
    ...(isZoneClosed && !hasOwnDns ? ['dhcp-option=tag:multihomed,option:dns-server'] : []),
    ...vnets.flatMap((vnet) => [
      `interface=${vnet.name}`,
      ...vnet.subnets.flatMap((subnet, index) => subnetLines(subnet, `${vnet.name}-${index}`, vnet)),
    ]),
    ...reservations.flatMap((reservation) => reservationLines(reservation, named)),
    '',
  ].join('\n');
}

function subnetLines(subnet: PlannedSubnet, tag: string, vnet: PlannedVnet): string[] {
  const { cidr, gateway, dnsServer, domain } = subnet;
  const [network = '', prefix] = cidr.split('/');
  if (!gateway) return [];
  const isV6 = isIpv6(network);
  const options = isV6 ? [] : [`option:mtu,${vnet.mtu}`];
  if (!isV6 && !isClosed(vnet, subnet)) options.push(`option:router,${gateway}`);
  const noRouter = isV6 ? `ra-param=${vnet.name},0,0` : `dhcp-option=tag:${tag},option:router`;
  if (domain && !isV6) options.push(`option:domain-name,${domain}`);
  if (dnsServer && isIpv6(dnsServer) === isV6)
    options.push(isV6 ? `option6:dns-server,[${dnsServer}]` : `option:dns-server,${dnsServer}`);
  // dnsmasq refuses to start with an IPv6 prefix that is shorter than 64 bits.
  const size = isV6 ? Math.max(64, Number(prefix)) : netmaskOf(4, Number(prefix));
  return [
    `dhcp-range=set:${tag},${network},static,${size},${leaseTime}`,
    ...(isClosed(vnet, subnet) ? [noRouter] : []),
    ...options.map((option) => `dhcp-option-force=tag:${tag},${option}`),
  ];
}

function reservationLines(
  { mac, ip4, ip6, hostname = '', isMultihomed }: DhcpReservation,
  subnets: readonly PlannedSubnet[],
): string[] {
  const addresses = [ip4, ip6].flatMap((address) => address ?? []);
  // One malformed line would keep the server from starting for all guests.
  if (addresses.length === 0 || ![mac, ...addresses].every((text) => /^[\da-f:.]+$/i.test(text))) return [];
  const ip = parseIp(addresses[0] ?? '');
  const domain = subnets.find(({ cidr }) => {
    const range = parseRange(cidr);
    return range && ip && contains(range, ip);
  })?.domain;
  const names = domain ? `${hostname}.${domain},${hostname}` : hostname;
  const isName = /^[a-z][a-z\d-]{0,62}$/i.test(hostname);
  return [
    `dhcp-host=${mac},${isMultihomed ? 'set:multihomed,' : ''}${addresses.map((address) => (isIpv6(address) ? `[${address}]` : address)).join(',')}`,
    // A name with dots is left out, because the owner of a guest could redirect a public domain for the whole zone.
    ...(isName ? [`host-record=${names},${addresses.join(',')}`] : []),
  ];
}
