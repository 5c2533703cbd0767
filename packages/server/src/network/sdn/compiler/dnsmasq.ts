/**
 * Compiles the dnsmasq configuration of a zone or of the NAT bridge. Without a lease range, the server answers only the
 * devices that have a reservation.
 */
import { contains, netmaskOf, parseIp, parseRange } from '@ryokan/api/ip-address.ts';
import { isIpv6 } from '@ryokan/api/ip-syntax.ts';
import type { DhcpReservation, PlannedSubnet, PlannedVnet } from './plan.ts';
import { isClosed } from './routed-zones.ts';

export interface DnsmasqHost {
  readonly leaseFile: string;
  /** The DNS servers of the node. */
  readonly upstream: readonly string[];
  /** The search domains of the node. */
  readonly search?: readonly string[];
  /** Returns true if the device must leave this full name to the upstream servers. */
  readonly isTakenUpstream?: (name: string, mac: string) => boolean;
}

/** Finite, so that a changed address or option reaches a running guest. */
const leaseTime = '12h';

/** Other guests would take the owner of such a name for themselves, their web proxy or their IPv6 router. */
const reservedNames = ['localhost', 'wpad', 'isatap'];

/** The top-level domain `internal` is reserved for private use. systemd-resolved would leave `local` to multicast DNS. */
export const defaultDomain = (network: string): string =>
  `${network
    .toLowerCase()
    .replaceAll('_', '-')
    .replace(/(?<!-)-+$/, '')}.internal`;

const domainOf = (vnet: PlannedVnet, { domain }: PlannedSubnet): string => domain ?? defaultDomain(vnet.name);

/** Returns the name of a guest within its network's domain. It has no dot, so it cannot shadow an outside name. */
export function dnsLabel(hostname = ''): string | undefined {
  const [label = ''] = hostname.toLowerCase().split('.');
  // dnsmasq would read these as a lease time or as a keyword.
  const isSyntax = /^(?:\d+[smhdw]?|ignore|infinite)$/.test(label);
  return /^[a-z\d][a-z\d-]{0,62}$/.test(label) && !isSyntax && !reservedNames.includes(label)
    ? label
    : undefined;
}

/** Of several reservations with the same name, the first one gets it. */
export function compileDnsmasq(
  vnets: readonly PlannedVnet[],
  reservations: readonly DhcpReservation[],
  { leaseFile, upstream, search = [], isTakenUpstream }: DnsmasqHost,
): string {
  const subnets = vnets.flatMap((vnet) => vnet.subnets.map((subnet) => ({ vnet, subnet })));
  const isZoneClosed = subnets.every(({ vnet, subnet }) => isClosed(vnet, subnet));
  // Many DHCP clients keep only the DNS settings of their latest lease, and this server resolves no outside names.
  const yieldsDns = isZoneClosed && !subnets.some(({ subnet }) => subnet.dnsServer);
  const leased = subnets.find(({ subnet }) => subnet.leaseRange);
  // A configured domain may have further names on other servers, and so does one that the site also uses.
  const isLocal = ({ name, subnets }: PlannedVnet) =>
    subnets.some(({ domain }) => !domain) &&
    (isZoneClosed ||
      !search.some((domain) =>
        `.${domain.toLowerCase().replace(/\.$/, '')}`.endsWith(`.${defaultDomain(name)}`),
      ));
  const domains = subnets.map(({ vnet, subnet }) => ({
    range: parseRange(subnet.cidr),
    domain: domainOf(vnet, subnet),
    isTaken: isZoneClosed || (!subnet.domain && isLocal(vnet)) ? undefined : isTakenUpstream,
  }));
  const claimed = new Set<string>();
  const claim = (name: string) => !claimed.has(name) && Boolean(claimed.add(name));
  return [
    ...(leased ? leaseLines(leaseFile) : staticLines(reservations)),
    // dnsmasq would watch resolv.conf with inotify, of which root has only 128 instances.
    'no-resolv',
    // Forwarded DNS queries would be a way out of a closed zone.
    ...(isZoneClosed ? [] : upstream.map((server) => `server=${server}`)),
    ...(yieldsDns ? ['dhcp-option=tag:multihomed,option:dns-server'] : []),
    ...vnets.flatMap((vnet) => [
      `interface=${vnet.name}`,
      ...(isLocal(vnet) ? [`local=/${defaultDomain(vnet.name)}/`] : []),
      ...vnet.subnets.flatMap((subnet, index) =>
        subnetLines(vnet, subnet, `${vnet.name}-${index}`, yieldsDns),
      ),
    ]),
    ...(leased
      ? leaseNameLines(reservations, domainOf(leased.vnet, leased.subnet))
      : reservations.flatMap((reservation) => reservationLines(reservation, domains, claim, isZoneClosed))),
    '',
  ].join('\n');
}

const leaseLines = (leaseFile: string): string[] => [
  `dhcp-leasefile="${leaseFile.replace(/["\\]/g, '\\$&')}"`,
  // Clones of a booted guest send the same client ID, because it is derived from the machine ID.
  'dhcp-ignore-clid',
  // Omits the host name option, with which dhclient would rename a running guest.
  'dhcp-option=12',
  'bind-interfaces',
];

/** One malformed line would keep the server from starting for all guests. */
const isAddressText = (text: string): boolean => /^[\da-f:.]+$/i.test(text);

/**
 * Names the leases of the guests. Any other device gets the name that it sends by DHCP, unless that name is reserved or
 * belongs to a guest, which may be stopped.
 */
function leaseNameLines(reservations: readonly DhcpReservation[], domain: string): string[] {
  const devices = reservations
    .filter(({ mac }) => isAddressText(mac))
    .map((device) => ({ ...device, mac: device.mac.toUpperCase() }));
  const owners = new Map<string, string>();
  for (const key of ['formerName', 'hostname'] as const)
    for (const device of devices) {
      const label = dnsLabel(device[key]);
      if (label && !owners.has(label)) owners.set(label, device.mac);
    }
  // A restored copy has the MAC address of its original, and dnsmasq would use the last line.
  const hosts = [...Map.groupBy(devices, ({ mac }) => mac)].flatMap(([mac, [first]]) => {
    if (!first?.hostname) return [];
    const labels = new Set([dnsLabel(first.hostname), dnsLabel(first.formerName)]);
    const [name, alias] = [...labels].filter((label) => label && owners.get(label) === mac);
    return [
      `dhcp-host=${mac},${name ?? 'set:unnamed'}`,
      ...(alias ? [`cname=${alias},${alias}.${domain},${name}.${domain}`] : []),
    ];
  });
  return [
    `domain=${domain}`,
    // dnsmasq matches the name before it removes the domain. The tag does not affect a name from `dhcp-host`.
    ...[...reservedNames, ...owners.keys()].flatMap((name) =>
      [name, `${name}.*`].map((pattern) => `dhcp-name-match=set:unnamed,${pattern}`),
    ),
    'dhcp-ignore-names=tag:unnamed',
    ...hosts,
  ];
}

const staticLines = (reservations: readonly DhcpReservation[]): string[] => [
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
];

function subnetLines(vnet: PlannedVnet, subnet: PlannedSubnet, tag: string, yieldsDns: boolean): string[] {
  const { cidr, gateway, dnsServer, leaseRange } = subnet;
  const [network = '', prefix] = cidr.split('/');
  if (!gateway) return [];
  const isV6 = isIpv6(network);
  // Guests on the NAT bridge keep the MTU of their devices.
  const options = isV6 || vnet.isNatBridge ? [] : [`option:mtu,${vnet.mtu}`];
  if (!isV6 && !isClosed(vnet, subnet)) options.push(`option:router,${gateway}`);
  const noRouter = isV6 ? `ra-param=${vnet.name},0,0` : `dhcp-option=tag:${tag},option:router`;
  for (const name of isV6 ? ['option6:domain-search'] : ['option:domain-name', 'option:domain-search'])
    options.push(`${yieldsDns ? 'tag:!multihomed,' : ''}${name},${domainOf(vnet, subnet)}`);
  if (dnsServer && isIpv6(dnsServer) === isV6)
    options.push(isV6 ? `option6:dns-server,[${dnsServer}]` : `option:dns-server,${dnsServer}`);
  // dnsmasq refuses to start with an IPv6 prefix that is shorter than 64 bits.
  const size = isV6 ? Math.max(64, Number(prefix)) : netmaskOf(4, Number(prefix));
  return [
    `dhcp-range=set:${tag},${leaseRange?.join(',') ?? `${network},static`},${size},${leaseTime}`,
    ...(isClosed(vnet, subnet) ? [noRouter] : []),
    ...options.map((option) => `dhcp-option-force=tag:${tag},${option}`),
  ];
}

function reservationLines(
  { mac, ip4, ip6, hostname, isMultihomed }: DhcpReservation,
  domains: readonly {
    readonly range: ReturnType<typeof parseRange>;
    readonly domain: string;
    readonly isTaken: DnsmasqHost['isTakenUpstream'];
  }[],
  claim: (name: string) => boolean,
  isZoneClosed: boolean,
): string[] {
  const addresses = [ip4, ip6].flatMap((address) => address ?? []);
  if (addresses.length === 0 || ![mac, ...addresses].every(isAddressText)) return [];
  const label = dnsLabel(hostname);
  const ip = parseIp(addresses[0] ?? '');
  const { domain, isTaken } = domains.find(({ range }) => range && ip && contains(range, ip)) ?? {};
  const fullName = `${label}.${domain}`;
  const names = label && domain ? [...(isTaken?.(fullName, mac) ? [] : [fullName]), label].filter(claim) : [];
  return [
    `dhcp-host=${mac},${isMultihomed ? 'set:multihomed,' : ''}${addresses.map((address) => (isIpv6(address) ? `[${address}]` : address)).join(',')}`,
    ...(names.length > 0 ? [`host-record=${[...names, ...addresses].join(',')}`] : []),
    // Without an upstream server, dnsmasq would refuse the query for the other address family, which fails many lookups.
    ...(isZoneClosed ? names.filter((name) => name !== label).map((name) => `local=/${name}/`) : []),
  ];
}
