/**
 * Stores the ports that are forwarded to guests in private networks. A forward names a guest instead of an address, and
 * is stored and removed with that guest. port-routing.ts turns the forwards into rules.
 */
import { forbidden, ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import { withClusterLock } from '../../cluster/cluster-lock.ts';
import { pingPort } from '../../cluster/fencing/keys.ts';
import { clientPort, peerPort } from '../../cluster/members-document.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { isInDryRun } from '../../config-store/dry-run.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { resolveBridge } from '../../network/bridge-access.ts';
import { cephPorts } from '../../network/firewall/ceph-peers.ts';
import { managementPorts } from '../../network/firewall/compile-host.ts';
import type { FirewallHost } from '../../network/firewall/node-facts.ts';
import { natBridge } from '../../network/nat-state.ts';
import { listeningPorts, type NodePort, portKey } from '../../network/port-rules.ts';
import { readRunningOrPending } from '../../network/sdn/config/documents.ts';
import { hasLocalGateways } from '../../network/sdn/model.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { guestOwner } from '../core/guest-store.ts';
import { identityOf } from '../core/identity.ts';
import { loadGuest } from '../guest.ts';
import { netDevicesOf } from './net-devices.ts';
import { defaultForwardLimit, isInRange, type PortRange, portRangeOfGuest } from './port-ranges.ts';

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
  /** Limits the port. */
  readonly range?: PortRange | undefined;
  /** True by default. */
  readonly follows?: boolean | undefined;
  readonly delegated?: boolean | undefined;
  /** The guest had this forward before. It is stored even if the guest's network is missing, and applies once that exists. */
  readonly isRestored?: boolean | undefined;
}

const documents = catalog.portForwards;
const automaticPorts: PortRange = { first: 2200, last: 65_535 };
const lockName = 'port-forwards';

/** The document can be edited in /etc/pve, and one invalid rule would make nft reject all of them. */
const isValid = ({ proto, port, guestPort }: Omit<PortForward, 'vmid'>): boolean =>
  ['tcp', 'udp'].includes(proto) &&
  [port, guestPort].every((value) => Number.isInteger(value) && value > 0 && value < 65_536);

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

export const isRevoked = (store: ConfigStore, { delegated, vmid, port }: PortForward): boolean =>
  delegated === true && !isInRange(portRangeOfGuest(store, vmid), port);

/** The result also matches the ports that the node opens only at times, or after it has joined a cluster. */
export async function nodePortMatcher({ settings }: ForwardHost): Promise<(port: NodePort) => boolean> {
  const listening = new Set((await listeningPorts()).map(portKey));
  const rangesOf = (ports: readonly (string | number)[]) =>
    ports.map((range): PortRange => {
      const [first = 0, last = first] = String(range).split('-').map(Number);
      return { first, last };
    });
  const tcp = rangesOf([...managementPorts(settings.port), ...cephPorts, clientPort, peerPort, 53]);
  const udp = rangesOf([pingPort, 53, 67, 68]);
  return (wanted) =>
    listening.has(portKey(wanted)) ||
    (wanted.proto === 'tcp' ? tcp : udp).some((range) => isInRange(range, wanted.port));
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
  msg`[network.forwardWaits] port ${`${port.port}/${port.proto}`} is kept for guest ${vmid}, but works only once the guest is in a private network or on the NAT bridge. Create its network, or connect it to another one`;

/** Stores a forward and returns its port. Repeating a request changes nothing. */
export function addPortForward(
  host: ForwardHost,
  request: PortForwardRequest,
  author: string,
): Promise<number> {
  const { vmid, guestPort, proto = 'tcp', follows = true, delegated } = request;
  const { store, locks, settings } = host;
  const add = async () => {
    const isPortOfNode = await nodePortMatcher(host);
    const { node, config } = loadGuest(host, vmid);
    if (!request.isRestored && !isInForwardableNetwork(host, vmid))
      throw new RyokanError(
        'state',
        msg`[network.forwardNotPrivate] guest ${vmid} is neither in a private network nor on the NAT bridge of node ${settings.node}. Connect one of its network devices to such a network first`,
      );
    const { uid } = identityOf(config.properties);
    const { port, existing } = choosePort(store, { ...request, proto, node, uid }, isPortOfNode);
    // An owner must not turn the forward of an administrator into one that can be revoked.
    if (existing && delegated) return port;
    const added = {
      node: existing?.node ?? node,
      proto,
      port,
      guestPort,
      ...(uid === undefined ? {} : { uid }),
      ...(follows || existing?.follows ? { follows: true } : {}),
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

function choosePort(
  store: ConfigStore,
  request: PortForwardRequest & Pick<PortForward, 'proto' | 'node' | 'uid'>,
  isPortOfNode: (port: NodePort) => boolean,
): { port: number; existing?: PortForward } {
  const { vmid, guestPort, proto, node, uid, range, delegated } = request;
  const all = storedPortForwards(store);
  const stored = all.filter((forward) => forward.proto === proto);
  const local = forwardsOnNode(store, stored, node);
  const isRequested = (forward: PortForward) => forward.vmid === vmid && forward.guestPort === guestPort;
  const existing = local.find(
    (forward) =>
      isRequested(forward) &&
      (forward.uid ?? uid) === uid &&
      (request.port === undefined ? !isRevoked(store, forward) : request.port === forward.port),
  );
  // Only an administrator may name a port that another node forwards.
  const rivals = request.port === undefined || delegated ? stored : local;
  const taken = new Map(rivals.filter((other) => !isRequested(other)).map((other) => [other.port, other]));
  const problemOf = (port: number): Text | undefined => {
    if (isPortOfNode({ proto, port }))
      return msg`[network.forwardPortOfNode] the node itself needs port ${String(port)}; choose another port`;
    const other = port === existing?.port ? undefined : taken.get(port);
    if (!other) return undefined;
    return delegated
      ? msg`[network.forwardPortUsed] port ${String(port)} is already forwarded; choose another port`
      : msg`[network.forwardPortTaken] port ${String(port)} is already forwarded to guest ${other.vmid}; choose another port`;
  };
  if (existing && !problemOf(existing.port)) return { port: existing.port, existing };
  const { first, last, limit = defaultForwardLimit } = range ?? automaticPorts;
  const ports = `${first}-${last}`;
  let port = request.port ?? first;
  while (request.port === undefined && port <= last && problemOf(port)) port++;
  if (request.port === undefined && port > last)
    throw new ParameterError({
      port: msg`[network.forwardRangeFull] all ports of the range ${ports} are in use; remove a forward, or ask for a larger range`,
    });
  if (range && !isInRange(range, port))
    throw new ParameterError({
      port: msg`[network.forwardOutsideRange] choose a port in the range ${ports}`,
    });
  const problem = problemOf(port);
  if (problem) throw new ParameterError({ port: problem });
  if (delegated && all.filter((other) => other.vmid === vmid && isInRange(range, other.port)).length >= limit)
    throw new ParameterError({
      port: msg`[network.forwardLimit] guest ${vmid} has reached its limit of ${limit} forwarded ports; remove one first`,
    });
  return { port };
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
      return others.length + added.length > 0 ? { ...stored, forwards: [...others, ...added] } : null;
    },
    { author },
  );

/** Returns the forward of a port of this node, or with `vmid`, that of the guest on any node. */
export function findPortForward(
  { store, settings }: ForwardHost,
  wanted: NodePort & { readonly vmid?: number | undefined },
): PortForward | undefined {
  const stored = storedPortForwards(store, wanted.vmid).filter((other) => portKey(other) === portKey(wanted));
  return (
    forwardsOnNode(store, stored, settings.node)[0] ?? (wanted.vmid === undefined ? undefined : stored[0])
  );
}

export async function removePortForward(
  host: ForwardHost,
  removed: NodePort & { readonly vmid?: number | undefined },
  author: string,
): Promise<void> {
  const forward = findPortForward(host, removed);
  if (!forward)
    throw new RyokanError(
      'not-found',
      msg`[network.forwardMissing] port ${String(removed.port)}/${removed.proto} of node ${host.settings.node} is not forwarded`,
    );
  await editForwards(host.store, forward, [], author);
}
