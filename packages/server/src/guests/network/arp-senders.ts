/**
 * Records the addresses from which guests send ARP requests. The neighbor table lacks a guest that gets its address
 * from the LAN and talks only to the router. The rules drop nothing, and work in VLANs where the node has no address.
 */

import type { Logger } from '../../host/log.ts';
import { run } from '../../host/process/exec.ts';

export interface ArpSender {
  /** The guest's port on the bridge, such as `tap100i0`. */
  readonly port: string;
  readonly mac: string;
  readonly address: string;
}

interface SetListing {
  nftables: {
    set?: { elem?: { elem?: { val: { concat: [string, string, string] }; expires?: number } }[] };
  }[];
}

const table = 'ryokan_addresses';
const reuseMs = 1000;

const ruleFor = (ports: string) =>
  `arp operation request arp saddr ip != { 0.0.0.0, 169.254.0.0/16 } iifname "${ports}" update @senders { iifname . ether saddr . arp saddr ip }`;

/** Flushing a table keeps the elements of its sets. */
const rules = `table bridge ${table} {}
flush table bridge ${table}
table bridge ${table} {
  set senders { type ifname . ether_addr . ipv4_addr; size 4096; flags dynamic, timeout; timeout 1d; }
  chain prerouting {
    type filter hook prerouting priority 300; policy accept;
    ${ruleFor('tap*')}
    ${ruleFor('veth*')}
  }
}
`;

let latest: { readonly time: number; readonly senders: Promise<ArpSender[] | undefined> } | undefined;
let isFailing = false;

/**
 * Returns the most recent sender first, or undefined if nothing is recorded or nft fails, because the other sources of
 * addresses remain useful. Lookups for many guests share one read.
 */
export function arpSenders(log: Logger): Promise<ArpSender[] | undefined> {
  if (!latest || performance.now() - latest.time > reuseMs)
    latest = { time: performance.now(), senders: tryReadSenders(log) };
  return latest.senders;
}

/** Logs only the first of consecutive failures, because addresses are polled. */
async function tryReadSenders(log: Logger): Promise<ArpSender[] | undefined> {
  try {
    const senders = await readSenders();
    isFailing = false;
    return senders;
  } catch (error) {
    if (!isFailing) log.warn({ err: error }, 'the ARP requests of guests could not be read from nft');
    isFailing = true;
    return undefined;
  }
}

async function readSenders(): Promise<ArpSender[] | undefined> {
  // nft exits with 1 if the table does not exist, and also for other errors.
  const { stdout, stderr } = await run('nft', ['--json', 'list', 'set', 'bridge', table, 'senders'], {
    okCodes: [0, 1],
  });
  if (!stdout.includes('"set"')) {
    if (stderr.includes('No such file or directory')) return undefined;
    throw new Error(`nft did not list the set: ${stderr.trim()}`);
  }
  return (JSON.parse(stdout) as SetListing).nftables
    .flatMap(({ set }) => set?.elem ?? [])
    .flatMap(({ elem }) => elem ?? [])
    .sort((a, b) => (b.expires ?? 0) - (a.expires ?? 0))
    .map(({ val }) => ({ port: val.concat[0], mac: val.concat[1], address: val.concat[2] }));
}

/** Starts the recording, which lasts until the node reboots. */
export async function recordArpSenders(log: Logger): Promise<void> {
  if (await arpSenders(log)) return;
  await run('nft', ['-f', '-'], { input: rules });
  latest = undefined;
}
