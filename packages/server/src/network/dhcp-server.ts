/**
 * Runs dnsmasq(8) on the NAT bridge or in an SDN zone to provide DHCP and DNS for guests. It ignores the host's dnsmasq config and
 * drops privileges after startup. As a separate daemon, it keeps running when the Ryokan daemon stops.
 */
import { existsSync, rmSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent, writeFileAtomic } from '../host/files.ts';
import type { DataPaths } from '../host/paths.ts';
import { ExecError, run } from '../host/process/exec.ts';
import { commandLine, isAlive } from '../host/process/procfs.ts';
import { findUser } from '../host/process/users.ts';
import { waitUntil } from '../util/wait-until.ts';
import { interfaceExists } from './bridge.ts';

export type DhcpPaths = Pick<DataPaths, 'run' | 'log'>;

export interface DhcpServer {
  /** The bridge or zone, for messages. */
  readonly name: string;
  readonly configFile: string;
  readonly pidFile: string;
  readonly logFile: string;
  /** Exists only for a network with a lease range. */
  readonly leaseFile: string;
}

/** A guest's DHCP lease. */
export interface Lease {
  readonly mac: string;
  readonly address: string;
  /** Host name sent by the guest. */
  readonly hostname?: string;
  /** Expiry time in seconds since the epoch. */
  readonly expires: number;
}

export const dhcpServer = (paths: DhcpPaths, name: string, fileName = name): DhcpServer => ({
  name,
  configFile: join(paths.run, `dnsmasq-${fileName}.conf`),
  pidFile: join(paths.run, `dnsmasq-${fileName}.pid`),
  leaseFile: join(paths.run, `dnsmasq-${fileName}.leases`),
  logFile: join(paths.log, `dnsmasq-${fileName}.log`),
});

/** Skips an address such as fe80::1%2, because dnsmasq refuses to start unless the scope is the name of an interface. */
export const upstreamDnsServers = (resolvConf = readTextIfPresent('/etc/resolv.conf') ?? ''): string[] =>
  [...resolvConf.matchAll(/^[ \t]*nameserver[ \t]+([^\s#;]+)/gm)]
    .map(([, address = '']) => address)
    .filter((address) => isIP(address) && address.split('%').slice(1).every(interfaceExists));

/** Returns false if the server is not running, or runs with another configuration. */
export function isDhcpCurrent(server: DhcpServer, config: string): boolean {
  return dhcpServerPid(server) !== undefined && readTextIfPresent(server.configFile) === config;
}

/** Starts or restarts the server unless it already runs with `config`. Resolves once it accepts requests. */
export async function runDhcp(server: DhcpServer, config: string): Promise<void> {
  if (isDhcpCurrent(server, config)) return;
  await stopDhcp(server);
  await dropOlderLeases(server);
  await writeFileAtomic(server.configFile, config);
  await startDhcp(server);
}

/** Frees the addresses of these devices. dnsmasq reads its leases only at startup, so this may leave the server stopped. */
export async function dropLeases(server: DhcpServer, macs: readonly string[]): Promise<void> {
  const dropped = new Set(macs.map((mac) => mac.toUpperCase()));
  if (!readLeases(server.leaseFile).some(({ mac }) => dropped.has(mac))) return;
  await stopDhcp(server);
  const lines = (readTextIfPresent(server.leaseFile) ?? '').split('\n');
  const kept = lines.filter((line) => !dropped.has(line.split(' ')[1]?.toUpperCase() ?? ''));
  await writeFileAtomic(server.leaseFile, kept.join('\n'), { mode: 0o644 });
}

export async function removeDhcp(server: DhcpServer): Promise<void> {
  await stopDhcp(server);
  for (const file of [server.pidFile, server.leaseFile, server.logFile, server.configFile])
    rmSync(file, { force: true });
}

/**
 * Keeps only the latest lease of each MAC address. A server that used client IDs may have left several, and dnsmasq
 * would refuse to renew all but the first that it finds.
 */
async function dropOlderLeases({ leaseFile }: DhcpServer): Promise<void> {
  const lines = (readTextIfPresent(leaseFile) ?? '').split('\n').filter(Boolean);
  const byExpiry = lines.toSorted((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
  const latest = new Map(byExpiry.map((line) => [line.split(' ')[1], `${line}\n`]));
  if (latest.size < lines.length)
    await writeFileAtomic(leaseFile, [...latest.values()].join(''), { mode: 0o644 });
}

async function startDhcp(server: DhcpServer): Promise<void> {
  try {
    // dnsmasq daemonizes after opening its sockets, so startup errors show up in its exit code.
    await run('dnsmasq', dnsmasqArguments(server));
  } catch (cause) {
    const text = cause instanceof ExecError ? cause.stderr.trim() : String(cause);
    const reason = text.includes('in use')
      ? msg`[network.dhcpPortInUse] the DHCP server of ${server.name} could not be started because another DNS or DHCP server listens on all addresses: ${text}`
      : msg`[network.dhcpFailed] the DHCP server of ${server.name} could not be started: ${text}`;
    throw new RyokanError('failed', reason, { cause });
  }
}

function dnsmasqArguments(server: DhcpServer): string[] {
  return [
    `--conf-file=${server.configFile}`,
    `--user=${findUser('dnsmasq') ? 'dnsmasq' : 'nobody'}`,
    `--pid-file=${server.pidFile}`,
    `--log-facility=${server.logFile}`,
    // dnsmasq would add the loopback interface by default.
    '--except-interface=lo',
    '--dhcp-authoritative',
    // The address conflict check would delay a guest's first boot by 3 s.
    '--no-ping',
    '--quiet-dhcp',
    '--no-hosts',
    '--domain-needed',
    '--bogus-priv',
  ];
}

/** Stops the server and waits for it to exit. */
export async function stopDhcp(server: DhcpServer): Promise<void> {
  const pid = dhcpServerPid(server);
  if (pid === undefined) return;
  process.kill(pid, 'SIGTERM');
  if (await waitUntil(() => !isAlive(pid), { intervalMs: 20, timeoutMs: 3000 })) return;
  process.kill(pid, 'SIGKILL');
}

/** Returns the PID from the PID file if that process is really this server, otherwise undefined. */
function dhcpServerPid(server: DhcpServer): number | undefined {
  const pid = Number.parseInt(readTextIfPresent(server.pidFile) ?? '', 10);
  if (!(pid > 0) || !isAlive(pid)) return undefined;
  return commandLine(pid).includes(`--pid-file=${server.pidFile}`) ? pid : undefined;
}

/**
 * Parses dnsmasq's lease file, which has one lease per line: `<expiry> <mac> <address> <hostname or *>
 * <client id>`.
 */
export function readLeases(leaseFile: string): Lease[] {
  if (!existsSync(leaseFile)) return [];
  return (readTextIfPresent(leaseFile) ?? '')
    .split('\n')
    .map((line) => line.split(' '))
    .filter((fields) => fields.length >= 4 && /^\d+$/.test(fields[0] ?? ''))
    .map(([expires, mac = '', address = '', hostname]) => ({
      mac: mac.toUpperCase(),
      address,
      ...(hostname && hostname !== '*' ? { hostname } : {}),
      expires: Number(expires),
    }));
}
