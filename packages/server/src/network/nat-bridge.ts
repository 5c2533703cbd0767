/**
 * Manages the NAT bridge: a private network of one node, which needs neither ifupdown2 nor a quorum. This file creates
 * only the bridge device. DHCP, DNS, NAT and forwarding come from the same compiler and runtime as those of a VNet.
 *
 * DATA/nat-bridge.json holds the desired state. The file is written first, so that `removeNatBridge` can
 * clean up after a crash at any point. A reboot or another program can remove any part, so
 * `restoreNatBridge` recreates them. See guests/network/nat-watch.ts.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { formatIp, type IpNetwork, overlaps, parseNetwork } from '@ryokan/api/ip-address.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { readTextIfPresent, writeFileAtomic } from '../host/files.ts';
import type { DataPaths } from '../host/paths.ts';
import { run } from '../host/process/exec.ts';
import { defineStateFile } from '../host/records/state-file.ts';
import type { Locks } from '../tasks/locks.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { UndoTable } from '../tasks/undo.ts';
import { bridgePorts, interfaceExists, routes } from './bridge.ts';
import {
  dhcpServer,
  dropLeases,
  isDhcpCurrent,
  type Lease,
  readLeases,
  removeDhcp,
  runDhcp,
  stopDhcp,
} from './dhcp-server.ts';
import { isolatedBridgeUndo, removeIsolatedBridge } from './isolated-bridge.ts';
import { type NatBridge, natBridge, natNetwork, natStatePath, storeNatBridge } from './nat-state.ts';
import { loadPortRules } from './port-rules.ts';
import { mergeParts } from './sdn/compiler/plan.ts';
import { dhcpConfig } from './sdn/runtime/dhcp.ts';
import { areGatewaysLoaded, type Gateways, loadGateways } from './sdn/runtime/gateway.ts';
import { disableIpv6, isForwarding, setForwarding } from './sysctl.ts';

export { type NatBridge, natBridge };

/** The node that owns the bridge, identified by its data directory. */
export interface NatHost {
  readonly paths: Pick<DataPaths, 'root' | 'run' | 'log'>;
}

/** Receives progress messages and undo steps. A task context satisfies this type. */
export type NatReport = Pick<TaskContext, 'log' | 'warn' | 'undo'>;

export interface NatBridgeRequest {
  /** Defaults to `vmbr0`. */
  readonly name?: string;
  /** Bridge address with prefix length, such as `10.77.0.1/24`. Defaults to a free subnet. */
  readonly cidr?: string;
}

interface Ensured {
  readonly bridge: NatBridge;
  /** False if this node's bridge already existed. */
  readonly created: boolean;
}

export interface NatBridgeResult extends Ensured {
  /** Warnings about conditions that may block the guests' outbound traffic. */
  readonly warnings: readonly AnyText[];
}

/** Serializes changes to the bridge within a running node, so that a repair cannot revert a removal. */
export const withNatLock = <T>({ locks }: { readonly locks: Locks }, work: () => Promise<T>): Promise<T> =>
  locks.with('nat-bridge', work, { timeout: 60_000 });

/** Name of the undo action. See tasks/undo.ts. */
const natUndo = 'nat-bridge.remove';

/** Number of addresses reserved for static assignment at the start of a sufficiently large subnet. */
const staticAddressCount = 50;

/**
 * Validates a request for a NAT bridge. Returns the node's existing NAT bridge if it matches the request, or
 * undefined if the node has no NAT bridge. Throws 'exists' if the node has a different NAT bridge. Also
 * throws if the name is invalid or taken.
 */
export function validateNatBridgeRequest(
  host: NatHost,
  { name = 'vmbr0', cidr }: NatBridgeRequest,
): NatBridge | undefined {
  const stored = natBridge(host);
  if (!stored) {
    checkName(name);
    return undefined;
  }
  const own = `${stored.address}/${stored.prefix}`;
  if (stored.name === name && (cidr === undefined || cidr === own)) return stored;
  throw new RyokanError(
    'exists',
    msg`[network.otherNatBridge] this node already has the NAT bridge ${stored.name} (${own}). Remove it first`,
  );
}

/**
 * Creates the NAT bridge, or repairs the node's existing one. A failed creation is rolled back. Rejects with
 * RyokanError:
 * - 'exists' if another interface has that name.
 * - 'parameter' for an invalid name or subnet.
 * - 'failed' if a part cannot be created.
 */
export async function createNatBridge(
  host: NatHost,
  request: NatBridgeRequest = {},
  report?: NatReport,
): Promise<NatBridgeResult> {
  const stored = validateNatBridgeRequest(host, request);
  const result = await (stored ? ensure(host, stored, report) : createNew(host, request, report));
  const warnings = await (await import('./foreign-filters/probe.ts')).filterWarnings([
    natNetwork(result.bridge),
  ]);
  for (const warning of warnings) report?.warn(warning);
  return { ...result, warnings };
}

async function createNew(
  host: NatHost,
  { name = 'vmbr0', cidr }: NatBridgeRequest,
  report?: NatReport,
): Promise<Ensured> {
  const subnet = cidr === undefined ? await freeSubnet() : await checkSubnet(cidr);
  const bridge = { name, ...subnet, mac: randomMac(), forwardingEnabled: [] };
  report?.undo(natUndo, {});
  await storeNatBridge(host, bridge);
  try {
    return await ensure(host, bridge, report);
  } catch (cause) {
    await removeNatBridge(host);
    if (cause instanceof RyokanError) throw cause;
    throw new RyokanError(
      'failed',
      msg`[network.natBridgeFailed] the NAT bridge ${name} could not be created: ${textOf(cause)}`,
      { cause },
    );
  }
}

/**
 * Recreates missing parts of the node's NAT bridge, for example after a reboot. Returns undefined if the node
 * has none. The devices with `releasedMacs` lose their leases.
 */
export async function restoreNatBridge(
  host: NatHost,
  releasedMacs: readonly string[] = [],
): Promise<Ensured | undefined> {
  const stored = natBridge(host);
  if (stored) await dropLeases(serverOf(host, stored), releasedMacs);
  return stored && ensure(host, stored);
}

/** Returns true if the node has a NAT bridge and one of its parts is missing or outdated. */
export async function natBridgeNeedsRepair(host: NatHost): Promise<boolean> {
  const bridge = natBridge(host);
  if (!bridge) return false;
  if (!isForwarding(bridge.name) || !isDhcpCurrent(serverOf(host, bridge), configOf(host, bridge)))
    return true;
  return !(await areGatewaysLoaded(host.paths, gatewaysOf(bridge)));
}

/** Returns the node's NAT bridge, if it has one. Throws 'not-found' if `name` is given and does not match. */
export function requireNatBridge(host: NatHost, name?: string): NatBridge | undefined {
  const stored = natBridge(host);
  if (name === undefined || stored?.name === name) return stored;
  throw new RyokanError('not-found', msg`[network.notNatBridge] '${name}' is not a NAT bridge of this node`);
}

/**
 * Removes everything that `createNatBridge` created, which disconnects attached guests. Does nothing if there
 * is no NAT bridge. Rejects with RyokanError 'not-found' if `name` is given and is not this node's NAT
 * bridge.
 */
export async function removeNatBridge(host: NatHost, name?: string, report?: NatReport): Promise<void> {
  const stored = requireNatBridge(host, name);
  if (!stored) return;
  const ports = bridgePorts(stored.name);
  if (ports.length > 0)
    report?.warn(
      msg`[network.devicesDisconnected] these network devices are disconnected: ${ports.join(' ')}`,
    );
  await removeDhcp(serverOf(host, stored));
  rmSync(natNamesFile.path(host), { force: true });
  await loadPortRules(stored.name, []);
  await loadGateways(host.paths, { ...gatewaysOf(stored), plan: mergeParts([]) });
  if (interfaceExists(stored.name)) await run('ip', ['link', 'delete', 'dev', stored.name]);
  rmSync(natStatePath(host), { force: true });
  report?.log(msg`[network.natBridgeRemoved] removed NAT bridge ${stored.name}`);
}

/**
 * Passes the NAT bridge of `former` to the node that replaces it on this machine. Otherwise `next` would use
 * an interface that nothing recreates after a reboot. Both daemons must be stopped. `former` keeps its config.
 */
export async function handOverNatBridge(former: NatHost, next: NatHost): Promise<void> {
  const [old, own] = [natBridge(former), natBridge(next)];
  if (!old || (own && own.name !== old.name)) return;
  await stopDhcp(serverOf(former, old));
  if (!own) {
    const leases = readTextIfPresent(serverOf(former, old).leaseFile);
    if (leases) await writeFileAtomic(serverOf(next, old).leaseFile, leases, { mode: 0o644 });
    await storeNatBridge(next, old);
  } else if ((own.address !== old.address || own.prefix !== old.prefix) && interfaceExists(own.name)) {
    await run('ip', ['-4', 'address', 'flush', 'dev', own.name]);
    await run('ip', ['address', 'add', `${own.address}/${own.prefix}`, 'brd', '+', 'dev', own.name]);
  }
}

/** Registers the undo action that removes a half-created bridge after its worker has died. */
export function networkUndos(undos: UndoTable, host: NatHost & { readonly locks: Locks }): void {
  undos.onLocal(natUndo, () => withNatLock(host, () => removeNatBridge(host)));
  undos.onLocal(isolatedBridgeUndo, ({ bridge }) => removeIsolatedBridge(String(bridge)));
}

export interface NatName {
  readonly vmid: number;
  readonly mac: string;
  readonly hostname?: string | undefined;
  /** A second name, which resolves until the guest is renamed. Only upgrade/steps/nat-names.ts assigns it. */
  readonly formerName?: string | undefined;
}

/** The names of the guests' network devices, with the oldest claim first. The daemon derives them from the configs. */
export const natNamesFile = defineStateFile<NatName[], NatHost>({
  path: ({ paths }) => join(paths.run, 'nat-names.json'),
  schema: Type.Array(Type.Object({ vmid: Type.Integer(), mac: Type.String() })),
  onDamage: 'reset',
});

/** Returns the current DHCP leases, or an empty list if there is no NAT bridge. */
export function natLeases(host: NatHost): Lease[] {
  const bridge = natBridge(host);
  return bridge ? readLeases(serverOf(host, bridge).leaseFile) : [];
}

const serverOf = (host: NatHost, { name }: NatBridge) => dhcpServer(host.paths, name);

const configOf = (host: NatHost, bridge: NatBridge): string =>
  dhcpConfig(serverOf(host, bridge), [natNetwork(bridge)], natNamesFile.read(host) ?? []);

const gatewaysOf = (bridge: NatBridge): Gateways => ({
  owner: 'nat-bridge',
  key: bridge.name,
  plan: mergeParts([{ vnets: [natNetwork(bridge)] }]),
  nodeAddresses: [],
});

/** Creates any missing parts of the bridge. Idempotent. */
async function ensure(host: NatHost, bridge: NatBridge, report?: NatReport): Promise<Ensured> {
  const created = await ensureLink(bridge);
  if (created)
    report?.log(
      msg`[network.bridgeCreated] created bridge ${bridge.name} with ${bridge.address}/${bridge.prefix}`,
    );
  await loadGateways(host.paths, gatewaysOf(bridge));
  setForwarding(bridge.name, true);
  report?.log(msg`[network.natEnabled] enabled NAT`);
  await runDhcp(serverOf(host, bridge), configOf(host, bridge));
  report?.log(msg`[network.dhcpRange] DHCP range: ${bridge.dhcpStart} to ${bridge.dhcpEnd}`);
  return { bridge: natBridge(host) ?? bridge, created };
}

async function ensureLink(bridge: NatBridge): Promise<boolean> {
  const { name, mac, address, prefix } = bridge;
  if (interfaceExists(name)) return false;
  const { mtu } = natNetwork(bridge);
  const lines = [
    // Use a fixed MAC address. Otherwise it would change when the first guest joins, and guests would lose
    // their router.
    `link add name ${name} address ${mac} type bridge stp_state 0 forward_delay 0`,
    // A bridge follows its smallest port until its MTU has been changed, so one guest could lower it for all.
    `link set dev ${name} mtu ${mtu - 1}`,
    `link set dev ${name} mtu ${mtu}`,
    `address add ${address}/${prefix} brd + dev ${name}`,
  ];
  await run('ip', ['-batch', '-'], { input: `${lines.join('\n')}\n` });
  // Disable IPv6 on the bridge, so that a guest's router advertisements cannot reconfigure the node.
  disableIpv6(name);
  await run('ip', ['link', 'set', 'dev', name, 'up']);
  return true;
}

function checkName(name: string): void {
  // Allow only names that the kernel, nftables and dnsmasq all accept without quoting.
  if (!/^[a-zA-Z][a-zA-Z0-9_]{0,14}$/.test(name)) {
    throw new RyokanError(
      'parameter',
      msg`[network.badBridgeName] '${name}' is not a valid name for a NAT bridge. Use up to 15 letters, digits and underscores, starting with a letter`,
    );
  }
  if (interfaceExists(name)) {
    throw new RyokanError('exists', msg`[network.interfaceExists] network interface ${name} exists already`, {
      context: { name },
    });
  }
}

type Subnet = Pick<NatBridge, 'address' | 'prefix' | 'dhcpStart' | 'dhcpEnd'>;

/**
 * Returns the first subnet from 10.77.0.0/24 to 10.77.255.0/24 that does not overlap any of the host's
 * routes.
 */
async function freeSubnet(): Promise<Subnet> {
  const used = await usedNetworks();
  for (let third = 0; third < 256; third++) {
    const network = parseNetwork(`10.77.${third}.1/24`);
    if (network && !used.some((other) => overlaps(other, network))) return subnet(network);
  }
  throw new RyokanError(
    'failed',
    msg`[network.noFreeSubnet] no subnet of 10.77.0.0/16 is free. Specify the subnet of the NAT bridge`,
  );
}

async function checkSubnet(cidr: string): Promise<Subnet> {
  const network = parseNetwork(cidr);
  if (network?.family !== 4 || network.prefix < 16 || network.prefix > 29) {
    throw new RyokanError(
      'parameter',
      msg`[network.badSubnet] '${cidr}' is not a valid subnet for a NAT bridge. Specify an address with a prefix length from 16 to 29. Example: 10.77.0.1/24`,
    );
  }
  if (network.address === network.first || network.address === network.last) {
    throw new RyokanError(
      'parameter',
      msg`[network.notHostAddress] '${cidr}' is the network or broadcast address of the subnet. Specify the address of the bridge`,
    );
  }
  const clash = (await usedNetworks()).find((other) => overlaps(other, network));
  if (clash) {
    const taken = `${formatIpv4(clash.first)}/${clash.prefix}`;
    throw new RyokanError(
      'parameter',
      msg`[network.subnetInUse] the subnet ${cidr} overlaps with ${taken}, which this node already uses`,
    );
  }
  return subnet(network);
}

/** Returns the destination networks of all routes except the default route. */
async function usedNetworks(): Promise<IpNetwork[]> {
  return (await routes())
    .flatMap((route) => parseNetwork(route.destination) ?? [])
    .filter(({ prefix }) => prefix > 0);
}

/**
 * Computes the DHCP range, which starts after the reserved static addresses. In a small subnet it covers all
 * host addresses.
 */
function subnet({ address, prefix, first, last }: IpNetwork): Subnet {
  const size = Number(last - first) + 1;
  const reserved = size >= 4 * staticAddressCount ? staticAddressCount : 1;
  // The range may include the bridge's address, because dnsmasq never leases its own address.
  return {
    address: formatIpv4(address),
    prefix,
    dhcpStart: formatIpv4(first + BigInt(reserved)),
    dhcpEnd: formatIpv4(last - 1n),
  };
}

const formatIpv4 = (value: bigint): string => formatIp({ family: 4, value });

/** Returns a random locally administered unicast MAC address. */
function randomMac(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(6));
  bytes[0] = ((bytes[0] ?? 0) & 0xfc) | 0x02;
  return [...bytes].map((byte) => byte.toString(16).padStart(2, '0')).join(':');
}
