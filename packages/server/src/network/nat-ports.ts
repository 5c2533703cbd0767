/**
 * The nftables rules that forward ports of the node to addresses on a NAT bridge. They have their own table, so that
 * a failure to load them does not affect the guests' outbound traffic.
 */
import { run } from '../host/process/exec.ts';
import { interfaceAddresses } from './bridge.ts';

export interface NodePort {
  readonly proto: string;
  readonly port: number;
}

export interface PortRule extends NodePort {
  readonly address: string;
  readonly guestPort: number;
}

interface Subnet {
  readonly name: string;
  readonly address: string;
  readonly prefix: number;
}

const tableOf = ({ name }: Subnet) => `ryokan_ports_${name}`;

export const isSamePort = (a: NodePort, b: NodePort): boolean => a.proto === b.proto && a.port === b.port;

export const includesRule = (rules: readonly PortRule[], rule: PortRule): boolean =>
  rules.some(
    (other) =>
      isSamePort(other, rule) && other.address === rule.address && other.guestPort === rule.guestPort,
  );

export async function loadedPortRules(bridge: Subnet): Promise<PortRule[]> {
  // nft exits with 1 if the table does not exist.
  const { stdout } = await run('nft', ['list', 'table', 'ip', tableOf(bridge)], { okCodes: [0, 1] });
  return [...stdout.matchAll(/(tcp|udp) dport (\d+) dnat to ([\d.]+):(\d+)/g)].map(
    ([, proto = '', port, address = '', guestPort]) => ({
      proto,
      port: Number(port),
      address,
      guestPort: Number(guestPort),
    }),
  );
}

/** Replaces the rules in one transaction, unless the kernel already has them. Open TCP connections continue. */
export async function loadPortRules(bridge: Subnet, rules: readonly PortRule[]): Promise<void> {
  const loaded = await loadedPortRules(bridge);
  const changed = [
    ...rules.filter((rule) => !includesRule(loaded, rule)),
    ...loaded.filter((rule) => !includesRule(rules, rule)),
  ];
  if (changed.length === 0) return;
  const table = `table ip ${tableOf(bridge)}`;
  const wanted = rules.length > 0 ? `${table} {${chains(bridge, rules)}}\n` : '';
  await run('nft', ['-f', '-'], { input: `${table} {}\ndelete ${table}\n${wanted}` });
  for (const { proto, port } of changed) if (proto === 'udp') await forgetUdpFlows(port);
}

/**
 * The `socket` rule matches if a program on the node listens on the port. A service that starts later, such as an
 * sshd that was moved to another port, is therefore reachable at once, even while the daemon is down.
 * Connections from the bridge itself are masqueraded, because their replies would otherwise bypass the node.
 */
const chains = ({ name, address, prefix }: Subnet, rules: readonly PortRule[]): string => `
  chain ports {
    ${rules.map((rule) => `${rule.proto} dport ${rule.port} dnat to ${rule.address}:${rule.guestPort}`).join('\n    ')}
  }
  chain prerouting {
    type nat hook prerouting priority -100; policy accept;
    socket transparent 0 accept
    fib daddr type local jump ports
  }
  chain output {
    type nat hook output priority -100; policy accept;
    ip daddr != 127.0.0.0/8 fib daddr type local jump ports
  }
  chain postrouting {
    type nat hook postrouting priority 100; policy accept;
    ip saddr ${address}/${prefix} oifname "${name}" ct status dnat masquerade
  }
`;

/** A UDP flow keeps its first destination for as long as the client sends packets. */
async function forgetUdpFlows(port: number): Promise<void> {
  for (const { address } of await interfaceAddresses()) {
    if (address.includes(':')) continue;
    // conntrack exits with 1 if no entries match.
    await run('conntrack', ['--delete', '-p', 'udp', '--dst', address, '--dport', String(port)], {
      okCodes: [0, 1],
    });
  }
}

/** Returns the ports on which programs of the node listen, except on loopback addresses. */
export async function listeningPorts(): Promise<NodePort[]> {
  const { stdout } = await run('ss', ['--no-header', '--listening', '--numeric', '--tcp', '--udp']);
  return stdout.split('\n').flatMap((line) => {
    const [proto = '', , , , local] = line.split(/\s+/);
    return !local || /^(?:127\.|\[::1\])/.test(local)
      ? []
      : [{ proto, port: Number(local.split(':').at(-1)) }];
  });
}
