/** Tells the Ceph cluster that Ryokan manages from the external cluster of a storage. */
import { lookup } from 'node:dns/promises';
import { isIp } from '@ryokan/api/ip-syntax.ts';

/** The first line of /etc/ceph/ceph.conf if the files in that folder belong to the managed cluster. */
export const managedConfHeader =
  '# Written by Ryokan. Changes are overwritten; edit /etc/pve/ceph.conf instead.\n';

/** Returns whether two monitor lists, such as `a,10.0.0.1:6789` and `[v2:10.0.0.1:3300/0]`, have a host in common. */
export async function shareMonitor(first: string, second: string): Promise<boolean> {
  const [some, others] = await Promise.all([monitorAddresses(first), monitorAddresses(second)]);
  return some.some((address) => others.includes(address));
}

async function monitorAddresses(list: string): Promise<string[]> {
  const hosts = list
    .replace(/\bv[12]:|\/\d+/g, '')
    .split(/[\s,;[\]]+/)
    .map((word) => (isIp(word) ? word : word.replace(/:\d+$/, '')))
    .filter((host) => host !== '');
  // Ceph cannot connect to a name that does not resolve either.
  const found = await Promise.all(hosts.map((host) => lookup(host, { all: true }).catch(() => [])));
  return found.flat().map(({ address }) => address);
}
