/**
 * Connects to a port of a VM through its bridge. The VM can claim the IP and MAC address of any neighbor, so the kernel
 * must enforce the destination: the packets have a mark that names the tap, and the bridge drops them on any other port.
 */
import { readdirSync, readlinkSync } from 'node:fs';
import { isIPv4, type Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { basename } from 'node:path';
import { networkMatcher, parseIp } from '@ryokan/api/ip-address.ts';
import { connectThroughDevice } from '../../host/net/pinned-socket.ts';
import { deviceAttribute, isBridge } from '../../network/bridge.ts';
import { loadTables } from '../../network/nft-tables.ts';
import { tapName } from '../../network/tap.ts';
import { boundedCache } from '../../util/bounded-cache.ts';
import type { GuestServices } from '../core/guest-services.ts';
import type { GuestPort } from '../service-check/types.ts';

type GuestAddress = Awaited<ReturnType<GuestPort['findAddresses']>>[number];

const checkMark = 0x02000000;
/** Rules that another program has flushed return after this time. */
const rulesValidMs = 10_000;
/** A firewall that drops the connection must leave time to ask the guest agent. */
const connectTimeoutMs = 3000;

function markOf(tap: string): number | undefined {
  const index = Number(deviceAttribute(tap, 'ifindex'));
  return index < 0x1000000 ? checkMark + index : undefined;
}

let pinned:
  | { readonly at: number; readonly marks: ReadonlySet<number>; readonly loaded: Promise<void> }
  | undefined;

/** The table covers all taps, so that the daemon and the workers load the same one. */
function pinMarks(mark: number): Promise<void> {
  if (pinned?.marks.has(mark) && performance.now() - pinned.at < rulesValidMs) return pinned.loaded;
  const taps = readdirSync('/sys/class/net')
    .filter((name) => /^tap\d+i\d+$/.test(name))
    .flatMap((name) => [markOf(name) ?? []].flat().map((own) => ({ name, own })));
  const rules = [
    `meta mark & 0x03000000 != ${checkMark} accept`,
    ...taps.map(({ name, own }) => `meta mark & 0x03ffffff == ${own} oifname "${name}" accept`),
    'drop',
  ];
  const loaded = loadTables({
    id: 'bridge ryokan_checks',
    chains: [['output', 'filter hook output priority -300', rules]],
  });
  pinned = { at: performance.now(), marks: new Set(taps.map(({ own }) => own)), loaded };
  return loaded;
}

/** Returns undefined unless the node is in the address's subnet, on the Linux bridge that has the tap. */
function pathTo(
  vmid: number,
  { address, device }: GuestAddress,
): { bridge: string; mark: number } | undefined {
  const tap = tapName(vmid, Number(device.slice('net'.length)));
  const [mark, ip] = [markOf(tap), parseIp(address)];
  if (mark === undefined || !ip || !isIPv4(address) || deviceAttribute(tap, 'brport/port_no') === undefined)
    return undefined;
  const bridge = basename(readlinkSync(`/sys/class/net/${tap}/master`));
  const own = networkInterfaces();
  const isOfNode = Object.values(own).some((entries) => entries?.some((entry) => entry.address === address));
  const isOnLink = networkMatcher(...(own[bridge] ?? []).flatMap(({ cidr }) => cidr ?? []));
  return isBridge(bridge) && !isOfNode && isOnLink(ip) ? { bridge, mark } : undefined;
}

/** The address that has accepted the last connection, which saves the program that lists the neighbors. */
const lastAddresses = boundedCache<number, GuestAddress>(5000);

export async function connectToVm(
  _services: GuestServices,
  vmid: number,
  { port, signal, findAddresses }: GuestPort,
): Promise<Socket | undefined> {
  const last = lastAddresses.get(vmid);
  lastAddresses.delete(vmid);
  for (const found of last ? [last] : await findAddresses()) {
    const path = pathTo(vmid, found);
    if (!path) continue;
    await pinMarks(path.mark);
    const to = { address: found.address, port, signal, connectTimeoutMs };
    const socket = await connectThroughDevice(path.bridge, path.mark, to);
    lastAddresses.set(vmid, found);
    return socket;
  }
  return undefined;
}
