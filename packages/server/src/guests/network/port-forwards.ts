/**
 * Forwards ports of a node to guests on its NAT bridge. A forward names a guest instead of an address, and is stored
 * and removed with that guest. It applies only on the node for which an administrator of that node has created it.
 */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { networkMatcher, parseIp } from '@ryokan/api/ip-address.ts';
import type { PortForwardState } from '@ryokan/api/methods/network/guest-network.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { pingPort } from '../../cluster/fencing/keys.ts';
import { clientPort, peerPort } from '../../cluster/members-document.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { isInDryRun } from '../../config-store/dry-run.ts';
import { every } from '../../host/every.ts';
import type { Logger } from '../../host/log.ts';
import { cephPorts } from '../../network/firewall/ceph-peers.ts';
import { managementPorts } from '../../network/firewall/compile-host.ts';
import type { FirewallHost } from '../../network/firewall/guard.ts';
import { type NatBridge, natBridge, withNatLock } from '../../network/nat-bridge.ts';
import {
  includesRule,
  isSamePort,
  listeningPorts,
  loadedPortRules,
  loadPortRules,
  type NodePort,
} from '../../network/nat-ports.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { guestOwner, salvageGuest } from '../core/guest-store.ts';
import { identityOf } from '../core/identity.ts';
import { guestDrivers } from '../drivers.ts';
import { loadGuest } from '../guest.ts';
import { type AddressTables, addressesIn, readAddressTables } from './addresses.ts';
import { netDevicesOf } from './net-devices.ts';

type Host = Pick<GuestServices, 'paths'> & Omit<FirewallHost, 'paths'>;

interface PortForward extends NodePort {
  readonly vmid: number;
  readonly guestPort: number;
  /** An older node leaves the document behind when it removes the guest, and the VMID can then be reused. */
  readonly uid?: string | undefined;
}

interface Target {
  readonly state: PortForwardState;
  readonly address?: string;
}

export interface PortForwardRequest {
  readonly vmid: number;
  readonly guestPort: number;
  /** Defaults to the port that already leads there, or else to a free one. */
  readonly port?: number | undefined;
  readonly proto?: 'tcp' | 'udp' | undefined;
}

const documents = catalog.portForwards;
const firstAutomaticPort = 2200;
const checkIntervalMs = 3000;

/** The document can be edited in /etc/pve, and one invalid rule would make nft reject all of them. */
const isValid = ({ proto, port, guestPort }: Omit<PortForward, 'vmid'>): boolean =>
  ['tcp', 'udp'].includes(proto) &&
  [port, guestPort].every((value) => Number.isInteger(value) && value > 0 && value < 65_536);

/** Skips a damaged document, which a health check reports, so that it does not affect other guests. */
function storedForwards({ store, settings }: Host): PortForward[] {
  return documents
    .list(store)
    .flatMap(({ path, text }) =>
      (documents.inspect(text).value?.forwards ?? [])
        .filter((forward) => forward.node === settings.node && isValid(forward))
        .map((forward) => ({ ...forward, vmid: Number(documents.match(path)?.vmid) })),
    )
    .sort((a, b) => a.port - b.port);
}

/** Includes the ports that the node opens only at times, or after it has joined a cluster. */
function isPortOfNode({ settings }: Host, listening: readonly NodePort[], wanted: NodePort): boolean {
  const reserved =
    wanted.proto === 'tcp'
      ? [...managementPorts(settings.port), ...cephPorts, clientPort, peerPort, 53]
      : [pingPort, 53, 67, 68];
  const isReserved = reserved.some((range) => {
    const [first = 0, last = first] = String(range).split('-').map(Number);
    return wanted.port >= first && wanted.port <= last;
  });
  return isReserved || listening.some((other) => isSamePort(other, wanted));
}

/** Stores a forward and returns its port on the node. Repeating a request changes nothing. */
export function addPortForward(host: Host, request: PortForwardRequest, author: string): Promise<number> {
  const { vmid, guestPort, proto = 'tcp' } = request;
  const { node } = host.settings;
  const add = async () => {
    const listening = await listeningPorts();
    const guest = loadGuest(host, vmid);
    const { properties } = guest.config;
    const bridge = natBridge(host);
    if (
      !bridge ||
      guest.node !== node ||
      !netDevicesOf(properties).some((device) => device.bridge === bridge.name)
    )
      throw new RyokanError(
        'state',
        msg(
          'network.forwardNotOnNat',
        )`Guest ${vmid} is not connected to a NAT bridge of node ${node}. Connect one of its network devices to the NAT bridge first.`,
      );
    const port = choosePort(host, listening, request);
    const { uid } = identityOf(properties);
    const added = { node, proto, port, guestPort, ...(uid === undefined ? {} : { uid }) };
    await documents.update(
      host.store,
      [vmid],
      (stored) => {
        const others = (stored?.forwards ?? []).filter(
          (other) => other.node !== node || !isSamePort(other, added),
        );
        return { ...stored, forwards: [...others, added] };
      },
      { author },
    );
    return port;
  };
  // Only this node assigns its ports, so a local lock keeps them unique.
  return isInDryRun() ? add() : withNatLock(host, add);
}

function choosePort(host: Host, listening: readonly NodePort[], request: PortForwardRequest): number {
  const { vmid, guestPort, proto = 'tcp' } = request;
  const stored = storedForwards(host).filter((forward) => forward.proto === proto);
  const isRequested = (forward: PortForward) => forward.vmid === vmid && forward.guestPort === guestPort;
  const problemOf = (port: number): Text | undefined => {
    if (isPortOfNode(host, listening, { proto, port }))
      return msg(
        'network.forwardPortOfNode',
      )`the node itself needs port ${String(port)}; choose another port`;
    const other = stored.find((forward) => forward.port === port && !isRequested(forward));
    return (
      other &&
      msg(
        'network.forwardPortTaken',
      )`port ${String(port)} is already forwarded to guest ${other.vmid}; choose another port`
    );
  };
  let port = request.port ?? stored.find(isRequested)?.port ?? firstAutomaticPort;
  while (request.port === undefined && port < 65_535 && problemOf(port)) port++;
  const problem = problemOf(port);
  if (problem) throw new ParameterError({ port: problem });
  return port;
}

export async function removePortForward(host: Host, removed: NodePort, author: string): Promise<void> {
  const { node } = host.settings;
  const forward = storedForwards(host).find((other) => isSamePort(other, removed));
  if (!forward)
    throw new RyokanError(
      'not-found',
      msg(
        'network.forwardMissing',
      )`port ${String(removed.port)}/${removed.proto} of node ${node} is not forwarded`,
    );
  await documents.update(
    host.store,
    [forward.vmid],
    (stored) => {
      const forwards = (stored?.forwards ?? []).filter(
        (other) => other.node !== node || !isSamePort(other, removed),
      );
      return forwards.length > 0 ? { ...stored, forwards } : null;
    },
    { author },
  );
}

function targetOf(host: Host, bridge: NatBridge, tables: AddressTables, { vmid, uid }: PortForward): Target {
  const owner = guestOwner(host.store, vmid);
  if (!owner || owner.node !== host.settings.node) return { state: 'disconnected' };
  const { properties } = salvageGuest(host.store, owner.type, owner.node, vmid).file;
  if (uid !== undefined && uid !== identityOf(properties).uid) return { state: 'replaced' };
  const devices = netDevicesOf(properties).filter((device) => device.bridge === bridge.name);
  if (devices.length === 0) return { state: 'disconnected' };
  // Another guest may get the address of a stopped one.
  if (!guestDrivers[owner.type].lifecycle.isRunning(host.paths, vmid)) return { state: 'stopped' };
  // The guest's users choose its address, and must not direct the port to the node or to another network.
  const isInSubnet = networkMatcher(`${bridge.address}/${bridge.prefix}`);
  const found = addressesIn(tables, devices).find(({ address }) => {
    const ip = parseIp(address);
    return ip !== undefined && isInSubnet(ip) && address !== bridge.address;
  });
  return found ? { state: 'active', address: found.address } : { state: 'no-address' };
}

async function withTargets(
  host: Host,
  bridge: NatBridge,
  forwards: readonly PortForward[],
): Promise<(PortForward & Target)[]> {
  if (forwards.length === 0) return [];
  const [tables, listening] = await Promise.all([readAddressTables(host), listeningPorts()]);
  return forwards.map((forward): PortForward & Target =>
    isPortOfNode(host, listening, forward)
      ? { ...forward, state: 'port-in-use' }
      : { ...forward, ...targetOf(host, bridge, tables, forward) },
  );
}

/** Lists the forwards of the node or of one guest. A forward is `active` only if the kernel has its rule. */
export async function listPortForwards(host: Host, vmid?: number): Promise<(PortForward & Target)[]> {
  const forwards = storedForwards(host).filter((forward) => vmid === undefined || forward.vmid === vmid);
  const bridge = natBridge(host);
  if (!bridge || forwards.length === 0)
    return forwards.map((forward) => ({ ...forward, state: 'disconnected' as const }));
  const loaded = await loadedPortRules(bridge);
  return (await withTargets(host, bridge, forwards)).map((forward) => {
    const { address } = forward;
    return address && !includesRule(loaded, { ...forward, address })
      ? { ...forward, state: 'pending' as const }
      : forward;
  });
}

/** Loads the rules for the guests' current addresses. */
export function applyPortForwards(host: Host): Promise<void> {
  return withNatLock(host, async () => {
    const bridge = natBridge(host);
    if (!bridge) return;
    const forwards = await withTargets(host, bridge, storedForwards(host));
    const rules = forwards.flatMap(({ address, ...forward }) => (address ? [{ ...forward, address }] : []));
    await loadPortRules(bridge, rules);
  });
}

/** Keeps the rules current, and returns a function that stops doing so. A node without forwards runs no program. */
export function watchPortForwards(host: Host & { readonly log: Logger }): () => Promise<void> {
  let [changes, appliedChanges] = [1, 0];
  const update = async () => {
    const seen = changes;
    if (seen === appliedChanges && storedForwards(host).length === 0) return;
    if (natBridge(host)) await applyPortForwards(host);
    appliedChanges = seen;
  };
  const periodic = every('port forwarding', checkIntervalMs, update, { immediately: true, log: host.log });
  const unwatch = host.store.watch(documents.prefix, () => {
    changes++;
    periodic.trigger();
  });
  return () => {
    unwatch();
    return periodic.stop();
  };
}
