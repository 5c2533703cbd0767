import { expect, test } from 'vitest';
import { assignedAddresses } from './assigned-addresses.ts';

test('lists local addresses, but no networks, broadcast addresses or tentative addresses', () => {
  const fibTrie = `Local:
  +-- 192.0.2.0/24 2 0 2
     |-- 192.0.2.0
        /24 link UNICAST
     |-- 192.0.2.7
        /32 link UNICAST
        /32 host LOCAL
     |-- 192.0.2.255
        /32 link BROADCAST
`;
  const ifInet6 = `20010db8000000000000000000000007 02 40 00 80     eno1
20010db8000000000000000000000008 02 40 00 c0     eno1
`;
  expect(assignedAddresses(fibTrie, ifInet6)).toEqual(['192.0.2.7', '2001:db8::7']);
});
