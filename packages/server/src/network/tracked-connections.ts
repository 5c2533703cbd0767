/**
 * Connections of a guest in the kernel's connection tracking. The firewall lets answers pass because it knows the connection; on another
 * node it does not, until the guest itself sends something. So a migration takes them along, as lines of `conntrack --output save`.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../host/process/exec.ts';

/** How `conntrack` is run; tests do so in a network namespace. */
export type RunConntrack = (args: readonly string[]) => Promise<string>;

const runHere: RunConntrack = async (args) => (await run('conntrack', args, { timeout: 10_000 })).stdout;

const families = ['ipv4', 'ipv6'] as const;

/** Connections from and to these addresses. Those with translated addresses are left out: the other node has another address. */
export async function trackedConnections(
  addresses: readonly string[],
  conntrack: RunConntrack = runHere,
): Promise<string[]> {
  const lists = await Promise.all(
    families.map((family) => conntrack(['--dump', '--family', family, '--output', 'save'])),
  );
  const own = new Set(addresses.map((address) => address.toLowerCase()));
  return lists.flatMap((text) => text.split('\n')).filter((line) => isOf(line, own));
}

function isOf(line: string, own: ReadonlySet<string>): boolean {
  const optionValue = (option: string) => line.match(` ${option} (\\S+)`)?.[1];
  const [source, destination] = [optionValue('-s'), optionValue('-d')];
  if (source === undefined || destination === undefined) return false;
  const isTranslated = optionValue('-q') !== source || optionValue('-r') !== destination;
  return !isTranslated && (own.has(source) || own.has(destination));
}

/** `-A -t 300 -u ASSURED -s 192.0.2.1 …`: nothing but options with plain values, one connection a line. */
const savedLine = /^-A(?: --?[a-z][a-z-]*(?: [\w.:,/]+)?)+$/;

/** Makes connections of another node known to this one. */
export async function trackConnections(
  lines: readonly string[],
  conntrack: RunConntrack = runHere,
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
 * Forgets the connections of a guest that is gone. When it comes back they would be far behind, and the kernel would take its packets for
 * forged ones. Those with this node itself go on.
 */
export async function forgetConnections(
  addresses: readonly string[],
  conntrack: RunConntrack = runHere,
  ownAddresses: readonly string[] = addressesOfNode(),
): Promise<void> {
  const staying = (await trackedConnections(addresses, conntrack)).filter((line) =>
    ownAddresses.some((address) => line.includes(` ${address} `)),
  );
  // It ends with 1 when there are none.
  for (const address of addresses)
    for (const end of ['--src', '--dst']) await conntrack(['--delete', end, address]).catch(() => {});
  await trackConnections(staying, conntrack);
}

const addressesOfNode = (): string[] =>
  Object.values(networkInterfaces()).flatMap((list = []) => list.map(({ address }) => address));
