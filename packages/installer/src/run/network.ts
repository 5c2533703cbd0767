/** The network of the live system. */
import { existsSync, readdirSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { scopeOf } from '@ryokan/api/ip-address.ts';
import { readTextIfPresent } from '@ryokan/server/host/files.ts';
import type { Run } from '../install/machine.ts';
import type { Lease } from '../inventory/inventory.ts';
import type { PlannedNetwork } from '../plan/plan.ts';
import type { AnswerServer } from './live-system.ts';

const configFile = '/etc/dhcp/ryokan-installer.conf';
const leaseFile = '/var/lib/dhcp/dhclient.leases';
const pidFile = '/run/dhclient.installer.pid';
/** A switch port with spanning tree forwards nothing for 30 s after its link has come up. */
const leaseWaitSeconds = 45;

const dhclientConfig = `option answer-url code 250 = text;
option answer-fingerprint code 251 = text;
request subnet-mask, broadcast-address, routers, domain-name, domain-name-servers, domain-search, host-name,
  interface-mtu, answer-url, answer-fingerprint;
initial-interval 2;
backoff-cutoff 5;
timeout ${leaseWaitSeconds};
`;

const isWired = (name: string): boolean =>
  existsSync(`/sys/class/net/${name}/device`) &&
  !existsSync(`/sys/class/net/${name}/wireless`) &&
  readTextIfPresent(`/sys/class/net/${name}/type`)?.trim() === '1';

export async function requestLease(run: Run): Promise<AnswerServer> {
  const ports = readdirSync('/sys/class/net').filter(isWired);
  if (ports.length === 0) return {};
  await writeFile(configFile, dhclientConfig);
  // An earlier run of the installer may have left its client running.
  if (existsSync(pidFile)) await run('dhclient', ['-x', '-pf', pidFile, ...ports]);
  const endMs = performance.now() + leaseWaitSeconds * 1000;
  // dhclient brings the ports up, which also starts IPv6 autoconfiguration. It goes to the background after the
  // first lease or the timeout.
  await run('dhclient', ['-4', '-v', '-cf', configFile, '-lf', leaseFile, '-pf', pidFile, ...ports], {
    timeout: 120_000,
  });
  const secondsLeft = ports.length > 1 ? (endMs - performance.now()) / 1000 : 0;
  const leases = await waitForGateway(() => readTextIfPresent(leaseFile) ?? '', secondsLeft, sleep);
  if (!leases.includes('fixed-address')) await adoptRouterDns(run, ports);
  return answerServerIn(leases);
}

/**
 * Returns the leases as soon as one has a gateway, or after `seconds`. The USB interface to a server's BMC gets a lease
 * without a gateway before the real ports have a link.
 */
export async function waitForGateway(
  readLeases: () => string,
  seconds: number,
  pause: (ms: number) => Promise<void>,
): Promise<string> {
  for (let waited = 0; waited < seconds && !readLeases().includes('option routers '); waited++)
    await pause(1000);
  return readLeases();
}

/** The kernel takes an IPv6 address and a route from a router advertisement, but not its DNS servers. */
async function adoptRouterDns(run: Run, ports: readonly string[]): Promise<void> {
  const results = await Promise.allSettled(
    ports.map(async (port) => resolvConfOf((await run('rdisc6', ['--single', port])).stdout, port)),
  );
  const content = results.map((result) => (result.status === 'fulfilled' ? result.value : '')).join('');
  if (content !== '') await writeFile('/etc/resolv.conf', content);
}

/** The resolver reaches a link-local IPv6 server, which many routers advertise, only if the line names the interface. */
const nameserverLine = (server: string, device: string): string =>
  `nameserver ${server}${server.includes(':') && scopeOf(server) === 'link-local' ? `%${device}` : ''}`;

/** Converts the output of rdisc6. */
export const resolvConfOf = (advertisements: string, port: string): string =>
  [...advertisements.matchAll(/^ (Recursive DNS server|DNS search list) +: (\S+)/gm)]
    .map(
      ([, kind, value = '']) =>
        `${kind === 'DNS search list' ? `search ${value}` : nameserverLine(value, port)}\n`,
    )
    .join('');

/** Both values come from the same lease, the newest that has a URL. */
export function answerServerIn(leases: string): AnswerServer {
  const option = (lease: string, name: string) =>
    new RegExp(`^ *option ${name} "(.*)";$`, 'm')
      .exec(lease)?.[1]
      ?.replace(/\\000$/, '')
      .replace(/\\(.)/g, '$1');
  const servers = leases
    .split(/^lease \{$/m)
    .map((lease) => ({ url: option(lease, 'answer-url'), fingerprint: option(lease, 'answer-fingerprint') }));
  return servers.findLast(({ url }) => url !== undefined) ?? {};
}

/** `device` has the address, and is `port` itself or a VLAN on it. */
function liveInterfaces({ ports, bondMode, vlan }: PlannedNetwork) {
  // Loading the bonding module may create bond0.
  const port = bondMode ? 'install0' : (ports[0]?.currentName ?? '');
  return { port, device: vlan ? `vlan${vlan}` : port };
}

/** Returns the arguments of the `ip` commands that configure the address. */
export function addressCommands(network: PlannedNetwork): string[][] {
  const { ports, bondMode, vlan, cidr, gateway } = network;
  const names = ports.map(({ currentName }) => currentName);
  const { port, device } = liveInterfaces(network);
  const enslave = (name: string) => [
    ['link', 'set', name, 'down'],
    ['link', 'set', name, 'master', port],
  ];
  return [
    ...(bondMode
      ? [['link', 'add', port, 'type', 'bond', 'mode', bondMode, 'miimon', '100'], ...names.flatMap(enslave)]
      : []),
    ['link', 'set', port, 'up'],
    ...(vlan
      ? [['link', 'add', 'link', port, 'name', device, 'up', 'type', 'vlan', 'id', String(vlan)]]
      : []),
    ['address', 'replace', cidr, 'dev', device],
    ...(gateway ? [['route', 'replace', 'default', 'via', gateway, 'dev', device, 'onlink']] : []),
  ];
}

export async function useAddress(run: Run, network: PlannedNetwork): Promise<void> {
  for (const args of addressCommands(network)) await run('ip', args);
  const { device } = liveInterfaces(network);
  await writeFile(
    '/etc/resolv.conf',
    network.dns.map((server) => `${nameserverLine(server, device)}\n`).join(''),
  );
}

/**
 * A machine can get an address on a network without DHCP: from a router advertisement, or on the USB link to its BMC.
 * Neither address reaches the IPv4 servers of the node's network.
 */
export function isUsableLease(lease: Lease | undefined, plannedAddress: string): boolean {
  const address = lease?.cidr.split('/')[0] ?? '';
  return scopeOf(address) === 'global' && (!address.includes(':') || plannedAddress.includes(':'));
}
