/**
 * Detects which program manages the host's network. Ryokan changes the network only if that program is
 * ifupdown2.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { readDirOrEmpty, readTextIfPresent } from '../../host/files.ts';
import { hasProgram } from '../../host/process/tools.ts';
import { systemFile } from '../../host/system-files.ts';
import { deviceAttribute } from '../bridge.ts';
import { draftPath, interfacesPath } from './draft.ts';

/** Returns the reason why this node's network is read-only, or undefined if it can be changed. */
export function readOnlyReason(): Text | undefined {
  const other = otherManager();
  // A draft means that the migration to ifupdown2 has started.
  if (other !== undefined && !existsSync(draftPath()))
    return msg`[network.otherManager] the network of this node is managed by ${other}, so it is read-only here. Change it there, or migrate to ifupdown2`;
  if (!existsSync(interfacesPath()))
    return msg`[network.noInterfacesFile] this node has no file /etc/network/interfaces, so its network is read-only here`;
  if (!hasProgram('ifreload'))
    return msg`[network.noIfupdown2] the package ifupdown2 is not installed, so the network of this node is read-only here. To change it, run 'apt install ifupdown2' on the node`;
  if (ifupdown2Setting('use_daemon') === 'yes')
    return msg`[network.ifupdown2Daemon] ifupdown2 runs as a daemon, which cannot apply a configuration on trial, so the network is read-only. Set use_daemon=no in /etc/network/ifupdown2/ifupdown2.conf`;
  return undefined;
}

/** Returns a setting from ifupdown2.conf. */
export function ifupdown2Setting(name: string): string | undefined {
  const text = readTextIfPresent(systemFile('network/ifupdown2/ifupdown2.conf')) ?? '';
  const pairs = text.split('\n').map((line) => line.split('='));
  return pairs.findLast(([key]) => key?.trim() === name)?.[1]?.trim();
}

/** Throws RyokanError 'unsupported' with the reason if the network is read-only. */
export function assertNetworkEditable(): void {
  const reason = readOnlyReason();
  if (reason) throw new RyokanError('unsupported', reason);
}

export type NetworkManager = 'NetworkManager' | 'netplan' | 'systemd-networkd';

/**
 * Detects another network manager from its netplan files or its interface state under /run. Returns undefined
 * if ifupdown2 or nothing manages the network.
 */
export function otherManager(): NetworkManager | undefined {
  if (readDirOrEmpty(systemFile('netplan')).some((name) => name.endsWith('.yaml'))) return 'netplan';
  if (manages('/run/NetworkManager/devices', /^managed=true$/m)) return 'NetworkManager';
  if (manages('/run/systemd/netif/links', /^ADMIN_STATE=(configured|configuring|degraded)$/m))
    return 'systemd-networkd';
  return undefined;
}

/**
 * Returns true if a manager's state file for a physical interface matches `pattern`. The files are named by
 * interface index. Guest and loopback interfaces are ignored.
 */
const manages = (folder: string, pattern: RegExp): boolean => {
  const files = readDirOrEmpty(folder);
  if (files.length === 0) return false;
  const physical = readDirOrEmpty('/sys/class/net')
    .filter((name) => existsSync(`/sys/class/net/${name}/device`) || isNodeVeth(name))
    .map((name) => deviceAttribute(name, 'ifindex'));
  return files.some(
    (name) => physical.includes(name) && pattern.test(readTextIfPresent(join(folder, name)) ?? ''),
  );
};

/** Value of the sysfs `type` attribute for Ethernet. */
const ethernet = '1';

/**
 * Returns true for a veth that belongs to the node rather than a guest, such as the only interface of a node
 * running in a container.
 */
const isNodeVeth = (name: string): boolean =>
  !/^(vet|fw|ifb|dummy|ovs-)/.test(name) &&
  deviceAttribute(name, 'type') === ethernet &&
  !deviceAttribute(name, 'uevent')?.includes('DEVTYPE=') &&
  !existsSync(`/sys/class/net/${name}/tun_flags`);
