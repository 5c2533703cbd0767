/**
 * The nftables rules that forward ports of the node. They have their own tables, so that a failure to load them does not
 * affect the guests' outbound traffic. `key` is the name of the NAT bridge, or identifies the node for all other rules.
 */
import { formatPortSpan, lastPort, type PortSpan, parsePortSpan } from '@ryokan/api/display/port-span.ts';
import { run } from '../host/process/exec.ts';
import { interfaceAddresses } from './bridge.ts';
import { type Chain, isTableLoaded, loadTables, markOwnTraffic } from './nft-tables.ts';

export interface NodePort extends PortSpan {
  readonly proto: string;
  /** One IPv4 address of the node. Default: all of them. */
  readonly nodeAddress?: string | undefined;
}

interface GuestRule extends NodePort {
  readonly address: string;
  readonly guestPort: number;
  /** The clients that get the node's address, because replies to them would not pass this node. */
  readonly masqueraded: string;
}

/** Redirects the port to a relay of the daemon. See port-relays.ts. */
interface RelayRule extends NodePort {
  readonly localPort: number;
}

export type PortRule = GuestRule | RelayRule;

/** A range needs one rule or relay per port if its numbers change or it leads to another node, up to this many. */
export const maxSingleRules = 256;

export const portKey = ({ proto, port, nodeAddress }: NodePort): string =>
  `${proto} ${nodeAddress ?? ''}:${port}`;

export const sharesPort = (a: NodePort, b: NodePort): boolean =>
  a.proto === b.proto &&
  a.port <= lastPort(b) &&
  b.port <= lastPort(a) &&
  (a.nodeAddress === undefined || b.nodeAddress === undefined || a.nodeAddress === b.nodeAddress);

/** Returns the rules as nft lists them. */
export function dnatRules(rule: PortRule): string[] {
  const { proto, port, count = 1, nodeAddress } = rule;
  const match = `${nodeAddress ? `ip daddr ${nodeAddress} ` : ''}${proto} dport`;
  if ('localPort' in rule) return [`${match} ${port} redirect to :${rule.localPort}`];
  if (count > 1 && port === rule.guestPort)
    return [`${match} ${formatPortSpan(rule)} dnat to ${rule.address}`];
  // With a range as its target, the kernel would choose any port of that range.
  return Array.from(
    { length: count },
    (_, offset) => `${match} ${port + offset} dnat to ${rule.address}:${rule.guestPort + offset}`,
  );
}

/** Returns the rules in the form of `dnatRules`. */
export async function loadedPortRules(key: string): Promise<string[]> {
  // nft exits with 1 if the table does not exist.
  const { stdout } = await run('nft', ['list', 'table', 'ip', `ryokan_ports_${key}`], { okCodes: [0, 1] });
  return stdout.match(/(?:ip daddr [\d.]+ )?(?:tcp|udp) dport [\d-]+ (?:dnat|redirect) to [\d.:]+/g) ?? [];
}

/** Replaces the rules in one transaction, unless the kernel already has them. Open TCP connections continue. */
export async function loadPortRules(key: string, rules: readonly PortRule[]): Promise<void> {
  const table = { id: `ip ryokan_ports_${key}`, chains: rules.length > 0 ? chainsOf(rules) : [] };
  if (await isTableLoaded(table)) return;
  const [loaded, wanted] = [new Set(await loadedPortRules(key)), new Set(rules.flatMap(dnatRules))];
  await loadTables(table);
  const changed: PortSpan[] = [];
  for (const rule of [...loaded, ...wanted]) {
    const ports = parsePortSpan(/udp dport (\S+)/.exec(rule)?.[1] ?? '');
    if (ports && loaded.has(rule) !== wanted.has(rule)) changed.push(ports);
  }
  await forgetUdpFlows(changed);
}

/**
 * The `socket` rule matches if a program on the node listens on the port. A service that starts later, such as an
 * sshd that was moved to another port, is therefore reachable at once, even while the daemon is down.
 */
const chainsOf = (rules: readonly PortRule[]): Chain[] => [
  ['ports', undefined, rules.flatMap(dnatRules)],
  [
    'prerouting',
    'nat hook prerouting priority -100',
    ['socket transparent 0 accept', 'fib daddr type local jump ports'],
  ],
  ['output', 'nat hook output priority -100', ['ip daddr != 127.0.0.0/8 fib daddr type local jump ports']],
  [
    'postrouting',
    'nat hook postrouting priority 100',
    rules.flatMap((rule) =>
      'localPort' in rule
        ? []
        : `ct status dnat ip daddr ${rule.address} ${rule.proto} dport ${formatPortSpan({ ...rule, port: rule.guestPort })} ip saddr ${rule.masqueraded} masquerade`,
    ),
  ],
  // The inbound rules of the node's firewall do not apply to a forwarded port.
  [
    'input',
    'filter hook input priority -10',
    rules.flatMap((rule) =>
      'localPort' in rule ? `ct status dnat ${rule.proto} dport ${rule.localPort} ${markOwnTraffic}` : [],
    ),
  ],
];

/** A UDP flow keeps its first destination for as long as the client sends packets. */
async function forgetUdpFlows(spans: readonly PortSpan[]): Promise<void> {
  const [only] = spans;
  if (!only) return;
  const filter = spans.length === 1 && only.count === 1 ? ['--dport', String(only.port)] : [];
  // conntrack exits with 1 if no entries match.
  const { stdout } = await run('conntrack', ['--dump', '-p', 'udp', ...filter], { okCodes: [0, 1] });
  const own = new Set(stdout === '' ? [] : (await interfaceAddresses()).map(({ address }) => address));
  const destinations = new Map<string, string[]>();
  for (const line of stdout.split('\n')) {
    const [, address = '', port = ''] = / dst=(\S+) sport=\d+ dport=(\d+)/.exec(line) ?? [];
    if (own.has(address) && spans.some((span) => span.port <= Number(port) && Number(port) <= lastPort(span)))
      destinations.set(`${address} ${port}`, ['--dst', address, '--dport', port]);
  }
  for (const destination of destinations.values())
    await run('conntrack', ['--delete', '-p', 'udp', ...destination], { okCodes: [0, 1] });
}

/** Returns the first program in a line of `ss --processes`. The kernel's own sockets have none. */
export const programOfSocket = (line: string): string | undefined => /users:\(\("([^"]+)"/.exec(line)?.[1];

/**
 * Returns the ports on which programs of the node listen, except on loopback addresses. `withPrograms` reads the open
 * files of all processes, which is slow.
 */
export async function listeningPorts({
  withPrograms = false,
} = {}): Promise<(NodePort & { readonly program?: string | undefined })[]> {
  const options = ['--no-header', '--listening', '--numeric', '--tcp', '--udp'];
  const { stdout } = await run('ss', withPrograms ? [...options, '--processes'] : options);
  return stdout.split('\n').flatMap((line) => {
    const [proto = '', , , , local] = line.split(/\s+/);
    if (!local || /^(?:127\.|\[::1\])/.test(local)) return [];
    const nodeAddress = /^[1-9][\d.]+/.exec(local)?.[0];
    return [{ proto, port: Number(local.split(':').at(-1)), nodeAddress, program: programOfSocket(line) }];
  });
}
