/** Finds the bridges and bonds through which guests can reach the outside network. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readDirOrEmpty, readTextIfPresent } from '../../host/files.ts';
import { guestPort } from '../../host/net/guest-bridge.ts';

/**
 * Returns the bridges and bonds that have a port with a link. A bridge is also created if its NIC has lost its
 * driver or its name, so the existence of the bridge proves nothing.
 */
export function connectedInterfaces(folder = '/sys/class/net'): string[] {
  const attribute = (name: string, key: string) => readTextIfPresent(join(folder, name, key))?.trim() ?? '';
  const isMaster = (name: string) =>
    ['bridge', 'bonding'].some((kind) => existsSync(join(folder, name, kind)));
  const hasLink = (name: string): boolean => {
    if (guestPort.test(name) || !['up', 'unknown'].includes(attribute(name, 'operstate'))) return false;
    const lower = readDirOrEmpty(join(folder, name)).flatMap((entry) => /^lower_(.+)/.exec(entry)?.[1] ?? []);
    return lower.length === 0 ? !isMaster(name) : lower.some(hasLink);
  };
  // The bridge of a VLAN exists only while a guest uses it.
  const isForGuests = (name: string) => attribute(name, 'ifalias').startsWith('ryokan vlan ');
  return readDirOrEmpty(folder).filter((name) => isMaster(name) && !isForGuests(name) && hasLink(name));
}
