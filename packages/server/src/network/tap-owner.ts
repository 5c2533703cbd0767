/**
 * Tracks which node owns a network device. Several nodes can share a network namespace (in tests or with a
 * second installation), and the device of guest 100 has the same name on each node. A node therefore stores
 * the path of its data directory in the alias of each device that it creates. A node never takes over or
 * removes another node's device while that device is in use.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';

const aliasPrefix = 'ryokan ';

/**
 * Returns the interface alias for devices of the node with this data directory. It is visible in `ip link`.
 */
export function ownerAlias(dataDir: string): string {
  // The kernel limits an alias to 255 bytes. Keep the end of a long path, which is the part that differs
  // between nodes.
  return `${aliasPrefix}${dataDir.slice(-200)}`;
}

/**
 * Returns the MAC address for the host side of all guest devices of a node. A bridge without a fixed address takes the
 * lowest address of its ports, and each change cuts the node off until its neighbors renew their ARP entries. This
 * address is above that of any network card. It differs between machines, because a guest can be a node too.
 */
export function portMac(dataDir: string): string {
  const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8');
  const bytes = createHash('sha256').update(`${bootId}${dataDir}`).digest().subarray(0, 4);
  return ['fe:ff', ...[...bytes].map((byte) => byte.toString(16).padStart(2, '0'))].join(':');
}

function readDevice(ifname: string, file: string): string | undefined {
  try {
    return readFileSync(`/sys/class/net/${ifname}/${file}`, 'utf8').trim();
  } catch {
    // The device is gone, or it is down, in which case `carrier` cannot be read.
    return undefined;
  }
}

/** Returns true unless another node created the device. */
export function isOwnDevice(ifname: string, dataDir: string): boolean {
  const alias = readDevice(ifname, 'ifalias') ?? '';
  return !alias.startsWith(aliasPrefix) || alias === ownerAlias(dataDir);
}

/**
 * Returns true if a process has the tap open. The kernel reports a carrier on a tap only while the tap is
 * open.
 */
function isOpened(ifname: string): boolean {
  return readDevice(ifname, 'carrier') === '1';
}

/** Throws RyokanError 'state' if another node's guest is using the device. */
export function assertDeviceNotForeign(ifname: string, dataDir: string): void {
  if (isOwnDevice(ifname, dataDir) || !isOpened(ifname)) return;
  const other = (readDevice(ifname, 'ifalias') ?? '').slice(aliasPrefix.length);
  throw new RyokanError(
    'state',
    msg`[network.portOfOtherNode] the network device ${ifname} is in use by a guest of another node on this host (data folder ${other}). Use another VMID, or run each node in its own network namespace`,
    { context: { tap: ifname, other } },
  );
}
