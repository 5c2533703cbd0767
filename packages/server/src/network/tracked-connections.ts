/**
 * Transfers a guest's conntrack entries during migration, as lines of `conntrack --output save`. The firewall
 * accepts replies only for tracked connections. Without the entries, the target node would drop replies until
 * the guest sends a packet.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assignedAddresses } from '../host/net/assigned-addresses.ts';
import { run } from '../host/process/exec.ts';

/** Runs `conntrack`. Tests substitute a version that runs in a network namespace. */
export type RunConntrack = (args: readonly string[]) => Promise<string>;

const runOnHost: RunConntrack = async (args) => (await run('conntrack', args, { timeout: 10_000 })).stdout;

const families = ['ipv4', 'ipv6'] as const;

/**
 * Returns the connections from and to the given addresses. NAT connections are skipped, because the target
 * node has a different address.
 */
export async function trackedConnections(
  addresses: readonly string[],
  conntrack: RunConntrack = runOnHost,
): Promise<string[]> {
  const lists = await Promise.all(
    families.map((family) => conntrack(['--dump', '--family', family, '--output', 'save'])),
  );
  const own = new Set(addresses.map((address) => address.toLowerCase()));
  return lists.flatMap((text) => text.split('\n')).filter((line) => isOwnedBy(line, own));
}

function isOwnedBy(line: string, own: ReadonlySet<string>): boolean {
  const optionValue = (option: string) => line.match(` ${option} (\\S+)`)?.[1];
  const [source, destination] = [optionValue('-s'), optionValue('-d')];
  if (source === undefined || destination === undefined) return false;
  const isTranslated = optionValue('-q') !== source || optionValue('-r') !== destination;
  return !isTranslated && (own.has(source) || own.has(destination));
}

/**
 * Matches one saved connection, such as `-A -t 300 -u ASSURED -s 192.0.2.1 …`. Only options with plain values
 * are allowed.
 */
const savedLine = /^-A(?: --?[a-z][a-z-]*(?: [\w.:,/]+)?)+$/;

/** Loads connections from another node into this node's conntrack table. */
export async function trackConnections(
  lines: readonly string[],
  conntrack: RunConntrack = runOnHost,
): Promise<void> {
  const saved = lines.filter((line) => savedLine.test(line));
  if (saved.length === 0) return;
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-connections-'));
  try {
    const file = join(folder, 'saved');
    await writeFile(file, `${saved.join('\n')}\n`);
    await conntrack(['--load-file', file]);
  } finally {
    await rm(folder, { recursive: true });
  }
}

/**
 * Deletes the conntrack entries of a guest that has left the node. If the guest returned, the stale entries
 * would make the kernel treat its packets as invalid. Connections with this node itself are kept.
 */
export async function forgetConnections(
  addresses: readonly string[],
  conntrack: RunConntrack = runOnHost,
  ownAddresses: readonly string[] = assignedAddresses(),
): Promise<void> {
  const nodeConnections = (await trackedConnections(addresses, conntrack)).filter((line) =>
    ownAddresses.some((address) => line.includes(` ${address} `)),
  );
  // conntrack exits with 1 if no entries match.
  for (const address of addresses)
    for (const end of ['--src', '--dst']) await conntrack(['--delete', end, address]).catch(() => {});
  await trackConnections(nodeConnections, conntrack);
}
