/** Lists the host's IP addresses. `os.networkInterfaces` omits interfaces without a carrier, as while a switch reboots. */
import { SocketAddress } from 'node:net';
import { readTextIfPresent } from '../files.ts';

/** IFA_F_TENTATIVE: no socket can bind to the address yet. */
const tentativeFlag = 0x40;

export function assignedAddresses(
  fibTrie = readTextIfPresent('/proc/net/fib_trie') ?? '',
  ifInet6 = readTextIfPresent('/proc/net/if_inet6') ?? '',
): string[] {
  const ipv4 = fibTrie.match(/(?<=-- )[\d.]+(?=(?:\n +\/.*)*\n +\/32 host LOCAL)/g) ?? [];
  const ipv6 = ifInet6.split('\n').flatMap((line) => {
    const [hex = '', , , , flags = ''] = line.split(' ');
    const address = hex.match(/.{4}/g)?.join(':');
    if (address === undefined || Number.parseInt(flags, 16) & tentativeFlag) return [];
    return new SocketAddress({ address, family: 'ipv6' }).address;
  });
  return [...new Set([...ipv4, ...ipv6])];
}
