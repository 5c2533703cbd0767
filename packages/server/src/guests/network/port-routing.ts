/**
 * Keeps the rules of the forwarded ports in line with the guests. The gateways of a private network share one address, so
 * a node reaches only its own guests. After a migration, the first node relays the port to the node that has the guest.
 */
import { networkMatcher, parseIp } from '@ryokan/api/ip-address.ts';
import type { PortForwardState } from '@ryokan/api/methods/network/guest-network.ts';
import { addressesOf, readMembers } from '../../cluster/members-document.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { every } from '../../host/every.ts';
import type { Logger } from '../../host/log.ts';
import { interfaceAddresses, routes } from '../../network/bridge.ts';
import { natNamesFile, withNatLock } from '../../network/nat-bridge.ts';
import { natBridge, natNetwork } from '../../network/nat-state.ts';
import { shortHash } from '../../network/nft-tables.ts';
import { PortRelays, type RelayTarget } from '../../network/port-relays.ts';
import {
  dnatRules,
  loadedPortRules,
  loadPortRules,
  maxSingleRules,
  type PortRule,
  sharesPort,
} from '../../network/port-rules.ts';
import type { PlannedVnet } from '../../network/sdn/compiler/plan.ts';
import { isClosed, isRouted } from '../../network/sdn/compiler/routed-zones.ts';
import { type Allocation, readableAllocations } from '../../network/sdn/ipam/state.ts';
import { readApplied } from '../../network/sdn/runtime/applied.ts';
import { deadline } from '../../util/deadline.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { guestOwner, salvageGuest } from '../core/guest-store.ts';
import { identityOf } from '../core/identity.ts';
import { guestDrivers } from '../drivers.ts';
import { type AddressTables, addressesIn, readAddressTables, withAllocations } from './addresses.ts';
import { type NetDevice, netDevicesOf } from './net-devices.ts';
import {
  type ForwardHost,
  forwardsOnNode,
  isRevoked,
  nodePortMatcher,
  type PortForward,
  storedPortForwards,
} from './port-forwards.ts';

interface Target {
  readonly state: PortForwardState;
  /** The guest's address, or that of its node for a relayed port. */
  readonly address?: string;
  readonly rule?: PortRule;
  /** The key of the rule's table, if that is the table of the NAT bridge. */
  readonly natBridge?: string | undefined;
}

export type RoutedForward = PortForward & Target;

const checkIntervalMs = 3000;
/** The relays of the daemon, by data folder. */
const relaysByNode = new Map<string, PortRelays>();
const allClients = '0.0.0.0/0';

/** Returns the networks for which this node is the gateway, by bridge. */
export function gatewayNetworks(host: Pick<ForwardHost, 'paths'>): Map<string, PlannedVnet> {
  const bridge = natBridge(host);
  const vnets = readApplied(host.paths.root).plan.vnets.filter((vnet) => isRouted(vnet) && !vnet.vrf);
  return new Map([...vnets, ...(bridge ? [natNetwork(bridge)] : [])].map((vnet) => [vnet.name, vnet]));
}

/** Returns a function that finds the guest that uses an address of a network. A stopped guest uses none. */
function addressHolders(host: ForwardHost, tables: AddressTables, allocations: readonly Allocation[]) {
  const allocated = Map.groupBy(allocations, ({ zone, ip }) => `${zone} ${ip}`);
  const natDevices = Map.groupBy(natNamesFile.read(host) ?? [], ({ mac }) => mac.toUpperCase());
  const macs = new Map<string, string>();
  for (const [bridge, leases] of tables.leases)
    for (const { address, mac } of leases) macs.set(`${bridge} ${address}`, mac);
  for (const { dev, dst, lladdr } of tables.neighbors)
    if (lladdr) macs.set(`${dev} ${dst}`, lladdr.toUpperCase());
  const mayBeRunning = (vmid: number) => {
    const owner = guestOwner(host.store, vmid);
    if (!owner) return false;
    return (
      owner.node !== host.settings.node || guestDrivers[owner.type].lifecycle.isRunning(host.paths, vmid)
    );
  };
  return ({ name, zone, isNatBridge }: PlannedVnet, address: string): number | undefined => {
    const candidates = isNatBridge
      ? natDevices.get(macs.get(`${name} ${address}`) ?? '')
      : allocated.get(`${zone} ${address}`);
    return candidates?.flatMap(({ vmid }) => vmid ?? []).find(mayBeRunning);
  };
}

/** Returns a function that finds the address of a running local guest. */
async function guestTargets(host: ForwardHost, networks: ReadonlyMap<string, PlannedVnet>) {
  const tables = await readAddressTables(host);
  const neighbors = Map.groupBy(tables.neighbors, ({ dev }) => dev);
  const allocated = readableAllocations(host.store);
  const allocations = Map.groupBy(allocated, ({ vmid }) => vmid);
  const holderOf = addressHolders(host, tables, allocated);
  return (forward: PortForward, devices: readonly NetDevice[]): Target => {
    const own = { ...tables, neighbors: devices.flatMap(({ bridge = '' }) => neighbors.get(bridge) ?? []) };
    const known = withAllocations(own, allocations.get(forward.vmid) ?? [], devices);
    for (const { address, bridge } of addressesIn(known, devices)) {
      const [network, ip] = [networks.get(bridge), parseIp(address)];
      // The guest's users choose its address, and must not direct the port to the node, another network or another guest.
      const subnet = network?.subnets.find(
        ({ cidr, gateway }) => ip?.family === 4 && gateway && gateway !== address && networkMatcher(cidr)(ip),
      );
      if (!network || !subnet || (holderOf(network, address) ?? forward.vmid) !== forward.vmid) continue;
      const rule = { ...forward, address, masqueraded: isClosed(network, subnet) ? allClients : subnet.cidr };
      return { state: 'active', address, rule, natBridge: network.isNatBridge ? bridge : undefined };
    }
    return { state: 'no-address' };
  };
}

/** Returns a function that finds the address of another node. That node forwards only the packets of its uplink. */
async function relayAddresses({ store }: ForwardHost) {
  const uplinks = (await routes()).filter(({ destination }) => destination === 'default');
  const subnets = (await interfaceAddresses())
    .filter(({ device }) => uplinks.some((uplink) => uplink.device === device))
    .map(({ address, prefix }) => `${address}/${prefix}`);
  const isOnUplink = networkMatcher(...subnets);
  return (node: string): string | undefined => {
    const member = readMembers(store)?.nodes[node];
    const shared = catalog.sdnHostAddresses.read(store)?.[node] ?? [];
    const candidates = (member ? [...addressesOf(member), ...shared] : []).flatMap((address) => {
      const ip = parseIp(address);
      return ip?.family === 4 ? [{ address, ip }] : [];
    });
    return (candidates.find(({ ip }) => isOnUplink(ip)) ?? candidates[0])?.address;
  };
}

async function routeForwards(host: ForwardHost, vmid?: number): Promise<RoutedForward[]> {
  const { store, settings, paths } = host;
  if (vmid !== undefined && storedPortForwards(store, vmid).length === 0) return [];
  const all = storedPortForwards(store);
  const forwards = forwardsOnNode(store, all, settings.node).filter(
    (forward) => vmid === undefined || forward.vmid === vmid,
  );
  if (forwards.length === 0) return [];
  const networks = gatewayNetworks(host);
  const hasMigrated = forwards.some((forward) => guestOwner(store, forward.vmid)?.node !== settings.node);
  const [neededByNode, guestTarget, relayAddress, nodeAddresses] = await Promise.all([
    nodePortMatcher(host),
    guestTargets(host, networks),
    hasMigrated ? relayAddresses(host) : undefined,
    forwards.some(({ nodeAddress }) => nodeAddress) ? interfaceAddresses() : [],
  ]);
  const hasPortOn = (node: string, forward: PortForward) =>
    forwardsOnNode(
      store,
      all.filter((other) => sharesPort(other, forward)),
      node,
    )[0] === forward;
  const targetOf = (forward: PortForward): Target => {
    if (neededByNode(forward) !== undefined || !hasPortOn(settings.node, forward))
      return { state: 'port-in-use' };
    if (isRevoked(store, forward)) return { state: 'revoked' };
    if (forward.nodeAddress && !nodeAddresses.some(({ address }) => address === forward.nodeAddress))
      return { state: 'address-missing' };
    const owner = guestOwner(store, forward.vmid);
    if (!owner) return { state: 'disconnected' };
    const { properties } = salvageGuest(store, owner.type, owner.node, forward.vmid).file;
    if (forward.uid !== undefined && forward.uid !== identityOf(properties).uid) return { state: 'replaced' };
    if (owner.node !== settings.node) {
      const canRelay = (forward.count ?? 1) <= maxSingleRules && hasPortOn(owner.node, forward);
      const address = canRelay ? relayAddress?.(owner.node) : undefined;
      return address ? { state: 'relayed', address } : { state: 'disconnected' };
    }
    const devices = netDevicesOf(properties).filter(({ bridge = '' }) => networks.has(bridge));
    if (devices.length === 0) return { state: 'disconnected' };
    // Another guest may get the address of a stopped one.
    if (!guestDrivers[owner.type].lifecycle.isRunning(paths, forward.vmid)) return { state: 'stopped' };
    return guestTarget(forward, devices);
  };
  return forwards.map((forward) => ({ ...forward, ...targetOf(forward) })).sort((a, b) => a.port - b.port);
}

function relaysOf({ paths }: ForwardHost): PortRelays {
  const relays = relaysByNode.get(paths.root) ?? new PortRelays();
  relaysByNode.set(paths.root, relays);
  return relays;
}

const relayTargets = ({ state, address, proto, port, count = 1 }: RoutedForward): RelayTarget[] =>
  state === 'relayed' && address
    ? Array.from({ length: count }, (_, offset) => ({ address, proto, port: port + offset }))
    : [];

function rulesOf(host: ForwardHost, forward: RoutedForward): PortRule[] {
  if (forward.rule) return [forward.rule];
  return relayTargets(forward).flatMap((target) => {
    const localPort = relaysOf(host).localPort(target);
    return localPort ? { proto: target.proto, port: target.port, localPort } : [];
  });
}

/** Lists the forwards of the node or of one guest. A forward is `pending` until the kernel has its rule. */
export async function listPortForwards(host: ForwardHost, vmid?: number): Promise<RoutedForward[]> {
  const forwards = await routeForwards(host, vmid);
  const keys = new Set(forwards.flatMap((forward) => (forward.address ? [tableKey(host, forward)] : [])));
  const loaded = new Set((await Promise.all([...keys].map(loadedPortRules))).flat());
  return forwards.map((forward) => {
    const rules = rulesOf(host, forward).flatMap(dnatRules);
    return forward.address && !(rules.length > 0 && rules.every((rule) => loaded.has(rule)))
      ? { ...forward, state: 'pending' }
      : forward;
  });
}

const loadTimeout = deadline(15_000, 'load');

/**
 * A task calls this before it reports a local guest's forwards as usable, because the daemon loads their rules. Returns
 * false if they are still missing after the timeout.
 */
export async function waitForPortRules(
  host: ForwardHost,
  vmid: number,
  signal: AbortSignal,
): Promise<boolean> {
  const areLoaded = async () =>
    (await listPortForwards(host, vmid)).every(({ state }) => state !== 'pending');
  const options = { intervalMs: 50, maxIntervalMs: 1000, timeoutMs: loadTimeout.ms(), signal };
  return (await waitUntil(areLoaded, options)) ?? false;
}

const tableKey = ({ paths }: ForwardHost, target?: Target): string =>
  target?.natBridge ?? shortHash(paths.root);

/** Loads the rules for the guests' current addresses. Only the daemon may call it, because it runs the relays. */
export function applyPortForwards(host: ForwardHost): Promise<void> {
  return withNatLock(host, async () => {
    const forwards = await routeForwards(host);
    await relaysOf(host).sync(forwards.flatMap(relayTargets));
    const tables = Map.groupBy(forwards, (forward) => tableKey(host, forward));
    for (const key of [natBridge(host)?.name ?? [], tableKey(host)].flat())
      await loadPortRules(key, tables.get(key)?.flatMap((forward) => rulesOf(host, forward)) ?? []);
  });
}

/** Keeps the rules current, and returns a function that stops doing so. A node without forwards runs no program. */
export function watchPortForwards(host: ForwardHost & { readonly log: Logger }): () => Promise<void> {
  const { store, settings, log } = host;
  /** Undefined in the first round, when rules from before the daemon's start may be left. */
  let hadForwards: boolean | undefined;
  const update = async () => {
    const hasForwards = forwardsOnNode(store, storedPortForwards(store), settings.node).length > 0;
    if (hasForwards || (hadForwards ?? gatewayNetworks(host).size > 0)) await applyPortForwards(host);
    hadForwards = hasForwards;
  };
  const periodic = every('port forwarding', checkIntervalMs, update, { immediately: true, log });
  const unwatch = store.watch(catalog.portForwards.prefix, periodic.trigger);
  return () => {
    unwatch();
    return periodic.stop();
  };
}
