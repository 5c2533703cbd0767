/**
 * DHCP for network devices with `host-managed=1` and `ip=dhcp`. Nothing in such a container asks for an address, an
 * application container has no programs for that, so a client of the node does, in the container's network. It lives as
 * long as the container: busybox's udhcpc, which calls a script for each lease.
 */
import { spawn } from 'node:child_process';
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { lxcNetKeys } from '@ryokan/api/schema/lxc-config.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { DataPaths } from '../../host/paths.ts';
import { claimPidFile, readPidFile } from '../../host/process/pidfile.ts';
import { signalProcess } from '../../host/process/terminate.ts';
import type { ChangeContext, GuestServices } from '../core/guest-services.ts';
import type { LxcConfig } from './config.ts';
import { systemCalls } from './hotplug/move-mount.ts';
import { initProcess } from './lifecycle/process.ts';
import { parseNetDevice } from './net-device.ts';
import { lxcRunPaths } from './run-paths.ts';

const busybox = '/usr/bin/busybox';

/**
 * Applies a lease: address, gateway, DNS servers. It runs in the container's network but with the node's files; only
 * for /etc/resolv.conf it enters the container, as its root, so that a link there leads nowhere else.
 */
const leaseScript = String.raw`#!/usr/bin/perl
use strict;
use Fcntl;
my ($event) = @ARGV;
my $device = $ENV{interface};
sub ip { system('ip', '-4', @_) }
if ($event eq 'deconfig') { ip('address', 'flush', 'dev', $device, 'scope', 'global'); exit }
exit unless $event eq 'bound' || $event eq 'renew';
ip('address', 'replace', "$ENV{ip}/$ENV{mask}", 'dev', $device);
my ($gateway) = split ' ', $ENV{router} // '';
ip('route', 'replace', 'default', 'via', $gateway, 'dev', $device, 'onlink') if $gateway;
my @servers = grep { /^[\d.]+$/ } split ' ', $ENV{dns} // '';
my ($init, $setns) = ($ENV{RYOKAN_INIT}, $ENV{RYOKAN_SETNS});
exit unless @servers && $init;
my $search = $ENV{search} // $ENV{domain} // '';
my $text = join '', ($search =~ /^[\w.-]+(?: [\w.-]+)*$/ ? "search $search\n" : ()), map { "nameserver $_\n" } @servers;
sub inode { (stat "/proc/$_[0]/ns/$_[1]")[1] }
exit unless inode($init, 'net') == inode('self', 'net');
my $other_users = inode($init, 'user') != inode('self', 'user');
open(my $mounts, '<', "/proc/$init/ns/mnt") or exit;
open(my $users, '<', "/proc/$init/ns/user") or exit;
$setns += 0;
syscall($setns, fileno($mounts), 0x20000) == 0 or exit;
if ($other_users) {
  syscall($setns, fileno($users), 0x10000000) == 0 or exit;
  ($), $>) = ('0 0', 0);
}
sysopen(my $file, '/etc/resolv.conf', O_WRONLY | O_CREAT | O_TRUNC | O_NONBLOCK, 0644) or exit;
print $file $text;
`;

const pidFile = (paths: DataPaths, vmid: number, key: string): string =>
  join(lxcRunPaths(paths, vmid).folder, `dhcp-${key}.pid`);

/** Starts the clients that a container needs. It runs. */
export function startDhcpClients(
  services: GuestServices,
  vmid: number,
  config: LxcConfig,
  context: Pick<ChangeContext, 'warn'>,
): void {
  for (const key of lxcNetKeys) {
    const text = config[key];
    if (text !== undefined) startDhcpClient(services, vmid, { key, text, config }, context);
  }
}

export interface DhcpDevice {
  readonly key: string;
  readonly text: string;
  readonly config: Pick<LxcConfig, 'hostname' | 'nameserver'>;
}

/** Nothing happens for a device that does not need one, or has one. */
export function startDhcpClient(
  { paths }: GuestServices,
  vmid: number,
  { key, text, config }: DhcpDevice,
  context: Pick<ChangeContext, 'warn'>,
): void {
  const { name, bridge, ip, 'host-managed': managed } = parseNetDevice(key, text);
  const init = initProcess(paths, vmid);
  if (!managed || ip !== 'dhcp' || bridge === undefined || !init) return;
  if (readPidFile(pidFile(paths, vmid, key))) return;
  if (!existsSync(busybox)) {
    context.warn(noClient(key));
    return;
  }
  const script = join(lxcRunPaths(paths, vmid).folder, 'dhcp-lease');
  writeFileSync(script, leaseScript, { mode: 0o700 });
  const options = config.hostname === undefined ? [] : ['-x', `hostname:${config.hostname}`];
  const client = [busybox, 'udhcpc', '-f', '-i', name, '-s', script, '-T', '2', '-A', '5', ...options];
  const child = spawn('nsenter', ['--target', String(init.pid), '--net', ...client], {
    detached: true,
    cwd: '/',
    stdio: 'ignore',
    env: {
      PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
      RYOKAN_SETNS: String(systemCalls().setns),
      // With DNS servers in the configuration those of the lease do not count.
      ...(config.nameserver === undefined ? { RYOKAN_INIT: String(init.pid) } : {}),
    },
  });
  child.on('error', () => {});
  child.unref();
  if (child.pid !== undefined) claimPidFile(pidFile(paths, vmid, key), child.pid);
}

const noClient = (key: string): Text =>
  msg(
    'lxc.noDhcpClient',
  )`${key} gets no address: the node has no DHCP client. Install the package busybox-static.`;

export function stopDhcpClient(paths: DataPaths, vmid: number, key: string): void {
  const file = pidFile(paths, vmid, key);
  const client = readPidFile(file);
  if (client) signalProcess(client, 'SIGKILL');
  rmSync(file, { force: true });
}

/** No error when there are none. */
export function stopDhcpClients(paths: DataPaths, vmid: number): void {
  const { folder } = lxcRunPaths(paths, vmid);
  if (!existsSync(folder)) return;
  for (const name of readdirSync(folder)) {
    const key = /^dhcp-(net\d+)\.pid$/.exec(name)?.[1];
    if (key !== undefined) stopDhcpClient(paths, vmid, key);
  }
}
