/**
 * Stores the ports that are forwarded to guests in private networks. A forward names a guest instead of an address, and
 * is stored and removed with that guest. port-routing.ts turns the forwards into rules.
 */
import { isIPv4 } from 'node:net';
import { formatNodePort, formatPortSpan, lastPort, parsePortSpan } from '@ryokan/api/display/port-span.ts';
import { forbidden, ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import { withClusterLock } from '../../cluster/cluster-lock.ts';
import { pingPort } from '../../cluster/fencing/keys.ts';
import { clientPort, peerPort } from '../../cluster/members-document.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { isInDryRun } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { interfaceAddresses } from '../../network/bridge.ts';
import { resolveBridge } from '../../network/bridge-access.ts';
import { cephPorts } from '../../network/firewall/ceph-peers.ts';
import { managementPorts } from '../../network/firewall/compile-host.ts';
import type { FirewallHost } from '../../network/firewall/node-facts.ts';
import { natBridge } from '../../network/nat-state.ts';
import {
  listeningPorts,
  maxSingleRules,
  type NodePort,
  portKey,
  sharesPort,
} from '../../network/port-rules.ts';
import { readRunningOrPending } from '../../network/sdn/config/documents.ts';
import { hasLocalGateways } from '../../network/sdn/model.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { guestOwner } from '../core/guest-store.ts';
import { identityOf } from '../core/identity.ts';
import { loadGuest } from '../guest.ts';
import { netDevicesOf } from './net-devices.ts';
import { choosePort, isSpanInRange } from './port-choice.ts';
import { type PortRange, portRangeOfGuest } from './port-ranges.ts';

export type ForwardHost = Pick<GuestServices, 'paths'> & Omit<FirewallHost, 'paths'>;

export interface PortForward extends NodePort {
  readonly vmid: number;
  /** The node on which the forward was created. */
  readonly node: string;
  readonly guestPort: number;
  /** Keeps a document that has outlived its guest from applying to a new guest with that VMID. */
  readonly uid?: string | undefined;
  /** The port also opens on the node to which the guest migrates. */
  readonly follows?: boolean | undefined;
  /** The guest's owner has created it, so it applies only while the port is delegated. */
  readonly delegated?: boolean | undefined;
}

export interface PortForwardRequest {
  readonly vmid: number;
  readonly guestPort: number;
  /** Defaults to the port that already leads there, or else to a free one. */
  readonly port?: number | undefined;
  readonly proto?: 'tcp' | 'udp' | undefined;
  /** The number of consecutive ports, starting at `port` and `guestPort`. */
  readonly count?: number | undefined;
  /** Opens the ports only on this address. Such a forward stays on its node. */
  readonly nodeAddress?: string | undefined;
  /** Limits the port. */
  readonly range?: PortRange | undefined;
  /** True by default. */
  readonly follows?: boolean | undefined;
  readonly delegated?: boolean | undefined;
  /** The guest had this forward before. It is stored even if the guest's network is missing, and applies once that exists. */
  readonly isRestored?: boolean | undefined;
}

const documents = catalog.portForwards;
const lockName = 'port-forwards';

/** The document can be edited in /etc/pve, and one invalid rule would make nft reject all of them. */
const isValid = ({ proto, port, guestPort, count = 1, nodeAddress }: Omit<PortForward, 'vmid'>): boolean =>
  ['tcp', 'udp'].includes(proto) &&
  [port, guestPort].every((first) => first > 0 && lastPort({ port: first, count }) < 65_536) &&
  count > 0 &&
  (count <= maxSingleRules || port === guestPort) &&
  (nodeAddress === undefined || isIPv4(nodeAddress));

/** Lists the forwards of all nodes. Skips a damaged document, which a health check reports. */
export function storedPortForwards(store: ConfigStore, vmid?: number): PortForward[] {
  return (vmid === undefined ? documents.list(store) : [store.get(documents.path(vmid)) ?? []].flat())
    .flatMap(({ path, text }) =>
      (documents.inspect(text).value?.forwards ?? [])
        .filter(isValid)
        .map((forward) => ({ ...forward, vmid: Number(documents.match(path)?.vmid) })),
    )
    .sort((a, b) => a.port - b.port || a.vmid - b.vmid);
}

/** Returns the forwards that want a port of `node`. Those that were created there come first, and take precedence. */
export const forwardsOnNode = (
  store: ConfigStore,
  all: readonly PortForward[],
  node: string,
): PortForward[] => [
  ...all.filter((forward) => forward.node === node),
  ...all.filter(
    (forward) => forward.node !== node && forward.follows && guestOwner(store, forward.vmid)?.node === node,
  ),
];

export const isRevoked = (store: ConfigStore, forward: PortForward): boolean =>
  forward.delegated === true && !isSpanInRange(portRangeOfGuest(store, forward.vmid), forward);

/**
 * Returns a function that finds a port which the node needs. That includes the ports that it opens only at times, or
 * after it has joined a cluster.
 */
export async function nodePortMatcher({
  settings,
}: ForwardHost): Promise<(ports: NodePort) => number | undefined> {
  const spansOf = (proto: string, ports: readonly (string | number)[]): NodePort[] =>
    ports.flatMap((text) => parsePortSpan(text) ?? []).map((span) => ({ ...span, proto }));
  const needed = [
    ...(await listeningPorts()),
    ...spansOf('tcp', [...managementPorts(settings.port), ...cephPorts, clientPort, peerPort]),
    ...spansOf('udp', [pingPort, 67, 68]),
  ];
  // The DNS servers of the private networks listen only on their gateways, so another address can serve a guest's.
  const withDns = [...needed, ...spansOf('tcp', [53]), ...spansOf('udp', [53])];
  return (wanted) => {
    const other = (wanted.nodeAddress ? needed : withDns).find((ports) => sharesPort(ports, wanted));
    return other && Math.max(other.port, wanted.port);
  };
}

export async function assertNodeAddress(
  { settings }: ForwardHost,
  node: string,
  address: string,
): Promise<void> {
  const isOwn = node === settings.node && (await interfaceAddresses()).some((own) => own.address === address);
  if (isOwn && isIPv4(address) && !address.startsWith('127.')) return;
  throw new ParameterError({
    'node-address': msg`[network.forwardNotNodeAddress] ${address} cannot be used. Specify an IPv4 address of node ${node} other than loopback, and send the request to that node`,
  });
}

/** Returns true if the guest's node is the IPv4 gateway of this bridge. Only a node itself knows its NAT bridge. */
export function canForwardTo(
  host: ForwardHost,
  bridge: string | undefined,
  node = host.settings.node,
): boolean {
  if (bridge === undefined) return false;
  if (node === host.settings.node && natBridge(host)?.name === bridge) return true;
  const zone = resolveBridge(host.store, bridge)?.zone;
  return (
    zone !== undefined &&
    hasLocalGateways(zone) &&
    readRunningOrPending(host.store).subnets.some(
      ({ vnet, gateway }) => vnet === bridge && gateway?.includes('.'),
    )
  );
}

export function isInForwardableNetwork(host: ForwardHost, vmid: number): boolean {
  const { node, config } = loadGuest(host, vmid);
  return netDevicesOf(config.properties).some(({ bridge }) => canForwardTo(host, bridge, node));
}

export type ForwardRights = Pick<PortForwardRequest, 'range' | 'follows' | 'delegated'>;

/** Returns how the caller may forward ports of `node` to a guest with this delegated range, or undefined if not at all. */
export function forwardRights(
  caller: Pick<Caller, 'can'>,
  node: string,
  range: PortRange | undefined,
): ForwardRights | undefined {
  if (caller.can(`/nodes/${node}`, ['Sys.Modify'])) return { follows: caller.can('/nodes', ['Sys.Modify']) };
  return range && { range, delegated: true };
}

export function requireForwardRights(...args: Parameters<typeof forwardRights>): ForwardRights {
  const rights = forwardRights(...args);
  if (!rights) throw forbidden(`/nodes/${args[1]}`, ['Sys.Modify']);
  return rights;
}

/** Reports a restored forward whose network is missing. */
export const forwardWaitsText = (vmid: number, port: NodePort): Text =>
  msg`[network.forwardWaits] port ${formatNodePort(port)} is kept for guest ${vmid}, but works only once the guest is in a private network or on the NAT bridge. Create its network, or connect it to another one`;

/** Stores a forward and returns its first port. Repeating a request changes nothing. */
export function addPortForward(
  host: ForwardHost,
  request: PortForwardRequest,
  author: string,
): Promise<number> {
  const { vmid, guestPort, proto = 'tcp', count = 1, nodeAddress, follows = true, delegated } = request;
  const { store, locks, settings } = host;
  const add = async () => {
    const neededByNode = await nodePortMatcher(host);
    const { node, config } = loadGuest(host, vmid);
    if (!request.isRestored && !isInForwardableNetwork(host, vmid))
      throw new RyokanError(
        'state',
        msg`[network.forwardNotPrivate] guest ${vmid} is neither in a private network nor on the NAT bridge of node ${settings.node}. Connect one of its network devices to such a network first`,
      );
    if (nodeAddress !== undefined) await assertNodeAddress(host, node, nodeAddress);
    const { uid } = identityOf(config.properties);
    const { port, existing } = placeForward(store, { ...request, proto, node, uid }, neededByNode);
    // An owner must not turn the forward of an administrator into one that can be revoked.
    if (existing && delegated) return port;
    const added = {
      node: existing?.node ?? node,
      proto,
      port,
      guestPort,
      ...(uid === undefined ? {} : { uid }),
      ...(count > 1 ? { count } : {}),
      ...(nodeAddress === undefined ? {} : { nodeAddress }),
      ...(nodeAddress === undefined && (follows || existing?.follows) ? { follows: true } : {}),
      ...(delegated ? { delegated } : {}),
    };
    await editForwards(store, { ...added, vmid }, [added], author);
    return port;
  };
  if (isInDryRun()) return add();
  // Waiting for the local lock is faster than polling that of the cluster.
  return locks.with(lockName, () => withClusterLock(store, lockName, add, { node: settings.node }), {
    timeout: 120_000,
  });
}

function placeForward(
  store: ConfigStore,
  request: PortForwardRequest & Pick<PortForward, 'proto' | 'node' | 'uid'>,
  neededByNode: (ports: NodePort) => number | undefined,
): { port: number; existing?: PortForward } {
  const { vmid, guestPort, proto, count = 1, nodeAddress, node, uid, delegated } = request;
  const all = storedPortForwards(store);
  const local = forwardsOnNode(store, all, node);
  const isRequested = (forward: PortForward) =>
    forward.vmid === vmid &&
    forward.proto === proto &&
    forward.guestPort === guestPort &&
    (forward.count ?? 1) === count &&
    forward.nodeAddress === nodeAddress;
  const existing = local.find(
    (forward) =>
      isRequested(forward) &&
      (forward.uid ?? uid) === uid &&
      (request.port === undefined ? !isRevoked(store, forward) : request.port === forward.port),
  );
  if (existing && neededByNode(existing) === undefined) return { port: existing.port, existing };
  // A forward that an earlier guest with this VMID has left on the same ports is replaced.
  const isReplaced = (other: PortForward) =>
    isRequested(other) && (count === 1 || other.port === request.port);
  // Only an administrator may name a port that another node forwards.
  const rivals = (request.port === undefined || delegated ? all : local).filter(
    (other) => !isReplaced(other),
  );
  const own = all.filter((other) => other.vmid === vmid);
  return { port: choosePort(request, { rivals, own, neededByNode }) };
}

const editForwards = (
  store: ConfigStore,
  removed: PortForward,
  added: NonNullable<ReturnType<typeof documents.read>>['forwards'],
  author: string,
) =>
  documents.update(
    store,
    [removed.vmid],
    (stored) => {
      const others = (stored?.forwards ?? []).filter(
        (other) => other.node !== removed.node || portKey(other) !== portKey(removed),
      );
      const count = others.length + added.length + (stored?.dropped?.length ?? 0);
      return count > 0 ? { ...stored, forwards: [...others, ...added] } : null;
    },
    { author },
  );

/**
 * Returns the forward that begins at a port of this node, or with `vmid`, that of the guest on any node. `count` may be
 * omitted, and so may the address if only one forward has the port.
 */
export function findPortForward(
  { store, settings }: ForwardHost,
  wanted: NodePort & { readonly vmid?: number | undefined },
): PortForward | undefined {
  const stored = storedPortForwards(store, wanted.vmid).filter(
    ({ proto, port, count = 1 }) =>
      proto === wanted.proto && port === wanted.port && count === (wanted.count ?? count),
  );
  const candidates = [
    ...forwardsOnNode(store, stored, settings.node),
    ...(wanted.vmid === undefined ? [] : stored),
  ];
  const exact = candidates.find(({ nodeAddress }) => nodeAddress === wanted.nodeAddress);
  if (exact || wanted.nodeAddress !== undefined) return exact;
  if (new Set(candidates).size <= 1) return candidates[0];
  throw new ParameterError({
    'node-address': msg`[network.forwardAmbiguous] port ${String(wanted.port)} is forwarded on several addresses. Specify one of them`,
  });
}

export async function removePortForward(
  host: ForwardHost,
  removed: NodePort & { readonly vmid?: number | undefined },
  author: string,
): Promise<void> {
  const forward = findPortForward(host, removed);
  if (!forward) {
    const { store, settings } = host;
    const range = forwardsOnNode(store, storedPortForwards(store, removed.vmid), settings.node).find(
      (other) =>
        other.proto === removed.proto && other.port <= removed.port && removed.port <= lastPort(other),
    );
    throw new RyokanError(
      'not-found',
      range && formatPortSpan(range) !== formatPortSpan(removed)
        ? msg`[network.forwardInRange] port ${formatPortSpan(removed)} is forwarded as part of ${formatPortSpan(range)}. Remove that as a whole`
        : msg`[network.forwardMissing] port ${formatPortSpan(removed)}/${removed.proto} of node ${settings.node} is not forwarded`,
    );
  }
  await editForwards(host.store, forward, [], author);
}
