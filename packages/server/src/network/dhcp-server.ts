/**
 * Runs dnsmasq(8) on the NAT bridge or in an SDN zone to provide DHCP and DNS for guests. It ignores the host's dnsmasq config and
 * drops privileges after startup. As a separate daemon, it keeps running when the Ryokan daemon stops.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { netmaskOf } from '@ryokan/api/ip-address.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent, writeFileAtomic } from '../host/files.ts';
import { ExecError, run } from '../host/process/exec.ts';
import { commandLine, isAlive } from '../host/process/procfs.ts';
import { findUser } from '../host/process/users.ts';
import { waitUntil } from '../util/wait-until.ts';

export interface DhcpServerSpec {
  /** Directory for the PID and lease files. */
  readonly folder: string;
  readonly logFolder: string;
  readonly bridge: string;
  /** First and last address of the DHCP range. */
  readonly start: string;
  readonly end: string;
  readonly prefix: number;
}

export interface DhcpProcess {
  /** The bridge or zone, for messages. */
  readonly name: string;
  readonly pidFile: string;
  readonly logFile: string;
  /** The arguments that select the configuration file, the interfaces and the addresses. */
  readonly options: readonly string[];
}

export interface DhcpServer extends DhcpProcess {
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

export function dhcpServer(spec: DhcpServerSpec): DhcpServer {
  const leaseFile = join(spec.folder, `dnsmasq-${spec.bridge}.leases`);
  return {
    name: spec.bridge,
    options: [
      '--conf-file=/dev/null',
      `--interface=${spec.bridge}`,
      '--bind-interfaces',
      `--dhcp-range=${spec.start},${spec.end},${netmaskOf(4, spec.prefix)},12h`,
      `--dhcp-leasefile=${leaseFile}`,
      // Clones of a booted guest send the same client ID, because it is derived from the machine ID.
      '--dhcp-ignore-clid',
    ],
    pidFile: join(spec.folder, `dnsmasq-${spec.bridge}.pid`),
    leaseFile,
    logFile: join(spec.logFolder, `dnsmasq-${spec.bridge}.log`),
  };
}

/** Returns false if the server is not running, or still runs with the options of an earlier release. */
export function isDhcpCurrent(server: DhcpServer): boolean {
  const pid = dhcpServerPid(server);
  return pid !== undefined && server.options.every((option) => commandLine(pid).includes(option));
}

/**
 * Starts or restarts the server, and keeps only the latest lease of each MAC address. A server that used client IDs may
 * have left several, and dnsmasq would refuse to renew all but the first that it finds.
 */
export async function restartDhcp(server: DhcpServer): Promise<void> {
  await stopDhcp(server);
  const lines = (readTextIfPresent(server.leaseFile) ?? '').split('\n').filter(Boolean);
  const byExpiry = lines.toSorted((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10));
  const latest = new Map(byExpiry.map((line) => [line.split(' ')[1], `${line}\n`]));
  if (latest.size < lines.length)
    await writeFileAtomic(server.leaseFile, [...latest.values()].join(''), { mode: 0o644 });
  await startDhcp(server);
}

/** Starts the server if it is not running. Resolves once it accepts requests. */
export async function startDhcp(server: DhcpProcess): Promise<void> {
  if (dhcpServerPid(server) !== undefined) return;
  try {
    // dnsmasq daemonizes after opening its sockets, so startup errors show up in its exit code.
    await run('dnsmasq', dnsmasqArguments(server));
  } catch (cause) {
    const text = cause instanceof ExecError ? cause.stderr.trim() : String(cause);
    const reason = text.includes('in use')
      ? msg(
          'network.dhcpPortInUse',
        )`The DHCP server of ${server.name} could not be started because another DNS or DHCP server listens on all addresses: ${text}`
      : msg('network.dhcpFailed')`The DHCP server of ${server.name} could not be started: ${text}`;
    throw new RyokanError('failed', reason, { cause });
  }
}

function dnsmasqArguments(server: DhcpProcess): string[] {
  return [
    ...server.options,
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
export async function stopDhcp(server: DhcpProcess): Promise<void> {
  const pid = dhcpServerPid(server);
  if (pid === undefined) return;
  process.kill(pid, 'SIGTERM');
  if (await waitUntil(() => !isAlive(pid), { intervalMs: 20, timeoutMs: 3000 })) return;
  process.kill(pid, 'SIGKILL');
}

/** Returns the PID from the PID file if that process is really this server, otherwise undefined. */
export function dhcpServerPid(server: DhcpProcess): number | undefined {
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
