/** Treats a zone with one VNet of the same ID, and that VNet's subnets, as one object: a private network. */
import { isDeepStrictEqual } from 'node:util';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { formatIp, overlaps, parseNetwork, parseRange } from '@ryokan/api/ip-address.ts';
import { isIpv6 } from '@ryokan/api/ip-syntax.ts';
import { capitalized, msg, type Text } from '@ryokan/api/text.ts';
import { requirePool } from '../../../access/pools.ts';
import { parseUserConfig } from '../../../access/user-config.ts';
import { formatUserConfig } from '../../../access/user-config-text.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { StoreView } from '../../../config-store/hooks/transaction-hooks.ts';
import type { ConfigStore, Write } from '../../../config-store/store.ts';
import { randomId } from '../../../util/random-id.ts';
import { poolsByVnet } from '../../bridge-owners.ts';
import { readOnlyReason } from '../../host/manager.ts';
import { defaultDomain } from '../compiler/dnsmasq.ts';
import { tunnelOverheadBytes } from '../compiler/vxlan.ts';
import {
  hasLocalGateways,
  type PendingConfig,
  type SdnConfig,
  type Subnet,
  type Vnet,
  type Zone,
} from '../model.ts';
import { buildObject, readPendingConfig, readRunningConfig } from './documents.ts';
import { kinds } from './kinds.ts';
import { withChangedObject, withNewObject } from './objects.ts';

export interface PrivateNetwork {
  readonly zone: Zone;
  readonly vnet: Vnet;
  readonly subnets: readonly Subnet[];
}

export interface NetworkSettings {
  readonly label?: string | undefined;
  readonly snat?: boolean | undefined;
  readonly subnet?: string | undefined;
  readonly domain?: string | undefined;
  readonly mtu?: number | undefined;
}

export interface NewPrivateNetwork extends NetworkSettings {
  /** By default, the ID is derived from the label. */
  readonly vnet?: string | undefined;
  readonly tag?: number | undefined;
  readonly pool?: string | undefined;
}

export interface Proposal {
  readonly type: 'vxlan';
  readonly subnet: string;
  readonly tag: number;
  readonly mtu: number;
  readonly dhcp: 1;
}

export interface Site {
  /** Empty outside a cluster. */
  readonly members: readonly { readonly node: string; readonly address: string }[];
  /** The destinations of this node's routes. */
  readonly routes: readonly string[];
  readonly interfaces: readonly string[];
  /** MTU of the interface that leads to the other nodes. */
  readonly mtu: number;
  /** Its subnets and VNIs stay in use until their removal is applied. */
  readonly running: SdnConfig;
}

export const standardMtu = 1500;
const firstVni = 10000;
const maxIdLength = 8;
/** The later ranges are for sites that route all of 10.0.0.0/8. */
const subnetPrefixes = ['10.78', '10.79', '172.29', '192.168'];

export const isVnetId = (text: string): boolean => /^[a-zA-Z][a-zA-Z0-9]{1,7}$/.test(text);

/** Returns the private networks by ID. */
export function privateNetworksIn({ zones, vnets, subnets }: SdnConfig): Map<string, PrivateNetwork> {
  const vnetsByZone = Map.groupBy(vnets, ({ zone }) => zone);
  const subnetsByZone = Map.groupBy(subnets, ({ zone }) => zone);
  return new Map(
    zones.flatMap((zone) => {
      const [vnet, other] = vnetsByZone.get(zone.id) ?? [];
      return hasLocalGateways(zone) && vnet?.id === zone.id && !other
        ? [[zone.id, { zone, vnet, subnets: subnetsByZone.get(zone.id) ?? [] }] as const]
        : [];
    }),
  );
}

const ipv4Subnet = ({ subnets }: PrivateNetwork) =>
  subnets.find(({ cidr }) => !isIpv6(cidr.split('/')[0] ?? ''));

/** Lists the pending private networks. */
export function listPrivateNetworks(store: ConfigStore) {
  const [running, pools] = [privateNetworksIn(readRunningConfig(store)), poolsByVnet(store)];
  return [...privateNetworksIn(readPendingConfig(store))].map(([id, network]) => ({
    vnet: id,
    label: network.vnet.alias,
    pools: pools.get(`${id}/${id}`) ?? [],
    subnet: ipv4Subnet(network)?.cidr,
    snat: network.subnets.some(({ snat }) => snat),
    domain: network.zone.dnszone ?? defaultDomain(id),
    mtu: network.zone.mtu,
    isApplied: isDeepStrictEqual(running.get(id), network),
  }));
}

/** Finds a network by its ID or label. Throws if there is none, or if the label is ambiguous. */
export function requirePrivateNetwork(networks: readonly PrivateNetwork[], name: string): PrivateNetwork {
  const byId = networks.filter(({ vnet }) => vnet.id === name);
  const [found, ...others] = byId.length > 0 ? byId : networks.filter(({ vnet }) => vnet.alias === name);
  if (!found)
    throw new RyokanError(
      'not-found',
      msg`[sdnConfig.noPrivateNetwork] private network '${name}' does not exist`,
    );
  if (others.some(({ vnet }) => vnet.id !== found.vnet.id))
    throw new ParameterError({
      vnet: msg`[sdnConfig.ambiguousLabel] several networks have the label '${name}'. Specify the ID`,
    });
  return found;
}

const subnetNeeded = () =>
  new ParameterError({
    subnet: msg`[sdnConfig.privateSubnet] specify an unused IPv4 subnet with a prefix length of 8 to 29`,
  });

function* freeSubnets(config: SdnConfig, { members, routes, running }: Site): Generator<string, never> {
  const used = new Set([
    // Shorter prefixes, such as those of a VPN, stand in for the default route.
    ...routes.filter((route) => !/\/[0-7]$/.test(route)),
    ...members.map(({ address }) => address),
    ...[...config.subnets, ...running.subnets].map(({ cidr }) => cidr),
  ]);
  const ranges = [...used].flatMap((text) => parseRange(text) ?? []);
  for (const prefix of subnetPrefixes)
    for (let index = 0; index < 256; index++) {
      const cidr = `${prefix}.${index}.0/24`;
      const network = used.has(cidr) ? undefined : parseNetwork(cidr);
      if (network && !ranges.some((other) => overlaps(other, network))) yield cidr;
    }
  throw subnetNeeded();
}

function* freeVnis(config: SdnConfig, { running }: Site): Generator<number, never> {
  const used = new Set(
    [config, running].flatMap(({ vnets, zones }) => [
      ...vnets.map(({ tag }) => tag),
      ...zones.map((zone) => zone['vrf-vxlan']),
    ]),
  );
  for (let vni = firstVni; ; vni++) if (!used.has(vni)) yield vni;
}

/** Returns a function that proposes another subnet and VNI with each call. */
export function networkProposer(config: SdnConfig, site: Site): (request: NewPrivateNetwork) => Proposal {
  const [subnets, vnis] = [freeSubnets(config, site), freeVnis(config, site)];
  const overheadBytes = tunnelOverheadBytes(site.members.some(({ address }) => isIpv6(address)));
  return ({ subnet, tag, mtu }) => ({
    // A single node gets a tunnel too, so that the network extends to the nodes that join it.
    type: 'vxlan',
    subnet: subnet ?? subnets.next().value,
    tag: tag ?? vnis.next().value,
    mtu: mtu ?? Math.min(site.mtu, standardMtu) - overheadBytes,
    dhcp: 1,
  });
}

/** A counter would reuse the ID of a removed network, and connect a restored guest to that of a new owner. */
export function unusedVnetId(label: string, isTaken: (id: string) => boolean): string {
  const letters = label
    .normalize('NFKD')
    .toLowerCase()
    .replace(/[^a-z\d]/g, '');
  const stem = /^[a-z]./.test(letters) ? letters : '';
  let id = stem.slice(0, maxIdLength);
  while (['', 'all', 'default'].includes(id) || isTaken(id))
    id = `${stem.slice(0, 3) || 'net'}${randomId().toLowerCase()}`.slice(0, maxIdLength);
  return id;
}

function subnetObject(id: string, cidr: string, options: object): Subnet {
  const network = parseNetwork(cidr);
  if (!network || network.prefix < 8 || network.prefix > 29) throw subnetNeeded();
  const gateway = formatIp({ family: 4, value: network.first + 1n });
  const header = { id: `${id}-${cidr.replace('/', '-')}`, type: 'subnet' };
  return buildObject(kinds.subnets, header, { ...options, vnet: id, gateway }) as Subnet;
}

/** Each network gets its own zone, which separates it from the others. */
export function withPrivateNetworks(
  config: PendingConfig,
  site: Site,
  requests: readonly NewPrivateNetwork[],
): { config: PendingConfig; created: (Proposal & { vnet: string })[] } {
  const propose = networkProposer(config, site);
  const taken = new Set([
    ...[config, site.running].flatMap(({ zones, vnets }) => [...zones, ...vnets].map(({ id }) => id)),
    ...site.interfaces,
    ...requests.map(({ vnet }) => vnet),
  ]);
  let next = config;
  const created = requests.map((request) => {
    const { label, snat, domain } = request;
    const id = request.vnet ?? unusedVnetId(label ?? '', (candidate) => taken.has(candidate));
    taken.add(id);
    const proposal = propose(request);
    const { type, subnet, tag, mtu } = proposal;
    const zone = {
      mtu,
      dnszone: domain,
      ipam: 'pve',
      dhcp: 'dnsmasq',
      'cluster-peers': true,
      'anycast-gateway': true,
    };
    next = withNewObject(next, 'vnets', { id, type: 'vnet' }, { zone: id, tag, alias: label });
    next = withNewObject(next, 'zones', { id, type }, zone);
    next = { ...next, subnets: [...next.subnets, subnetObject(id, subnet, { snat: snat || undefined })] };
    return { vnet: id, ...proposal };
  });
  return { config: next, created };
}

/** An empty label or domain removes it. */
export function withChangedNetwork(
  config: PendingConfig,
  network: PrivateNetwork,
  { label, snat, subnet, domain, mtu }: NetworkSettings,
): PendingConfig {
  const { id } = network.vnet;
  let next = withChangedObject(config, 'vnets', id, { alias: label });
  next = withChangedObject(next, 'zones', id, { dnszone: domain, mtu });
  const old = ipv4Subnet(network);
  if (subnet !== undefined && subnet !== old?.cidr) {
    const added = subnetObject(id, subnet, { ...old, 'dhcp-range': undefined });
    next = { ...next, subnets: [...next.subnets.filter((other) => other.id !== old?.id), added] };
  }
  for (const own of snat === undefined ? [] : next.subnets.filter(({ zone }) => zone === id))
    next = withChangedObject(next, 'subnets', own.id, snat ? { snat } : {}, snat ? [] : ['snat']);
  return next;
}

export function withoutPrivateNetworks(config: PendingConfig, ids: readonly string[]): PendingConfig {
  const networks = privateNetworksIn(config);
  const removed = new Set(ids.filter((id) => networks.has(id)));
  return {
    ...config,
    zones: config.zones.filter(({ id }) => !removed.has(id)),
    vnets: config.vnets.filter(({ zone }) => !removed.has(zone)),
    subnets: config.subnets.filter(({ zone }) => !removed.has(zone)),
  };
}

/** Returns the change of user.cfg that makes each pool the only one with its network. The empty name means no pool. */
export function ownerWrites(store: StoreView, poolsById: ReadonlyMap<string, string>): Write[] {
  if (poolsById.size === 0) return [];
  const path = catalog.users.path();
  const config = parseUserConfig(store.get(path)?.text ?? '');
  const owners = new Map([...poolsById].map(([id, pool]) => [`vnet/${id}/${id}`, pool]));
  for (const pool of config.pools.values())
    pool.networks &&= pool.networks.filter((member) => !owners.has(member));
  for (const [member, id] of owners) {
    const pool = id === '' ? undefined : requirePool(config, id);
    if (pool) pool.networks = [...(pool.networks ?? []), member].sort();
  }
  return [{ path, text: formatUserConfig(config) }];
}

/** Returns the reason why this node cannot apply a private network, if there is one. */
export function privateNetworkProblem(): Text | undefined {
  const reason = readOnlyReason();
  return (
    reason &&
    msg`[sdnNode.needsIfupdown2] private networks need a host network that ifupdown2 manages. The NAT bridge works without it. ${capitalized(reason)}`
  );
}
