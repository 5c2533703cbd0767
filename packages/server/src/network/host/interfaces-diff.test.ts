import { expect, test } from 'vitest';
import { changedStanzas } from './interfaces-diff.ts';

const before = `auto lo
iface lo inet loopback

auto vmbr0
iface vmbr0 inet static
	address 192.0.2.1/24
	bridge-ports eno1
`;
const unchanged = (line: string) => line;

test('shows a changed option with the rest of its interface, and no other interface', () => {
  expect(changedStanzas(before, before.replace('eno1', 'eno2'), unchanged)).toEqual([
    [
      ' auto vmbr0',
      ' iface vmbr0 inet static',
      ' \taddress 192.0.2.1/24',
      '-\tbridge-ports eno1',
      '+\tbridge-ports eno2',
    ],
  ]);
});

test('shows a new interface on its own', () => {
  expect(changedStanzas(before, `${before}\nauto vmbr1\niface vmbr1 inet manual\n`, unchanged)).toEqual([
    ['+auto vmbr1', '+iface vmbr1 inet manual'],
  ]);
});

test('redacts unchanged lines, and omits their comments and continuations', () => {
  const wireless = 'iface wlan0 inet dhcp\n\t# secret\n\twpa-psk secret \\\n\tsecret\n';
  const redact = (line: string) => line.replace(/psk.*/, 'psk ***');
  expect(changedStanzas(wireless, `${wireless}\tmtu 1400\n`, redact)).toEqual([
    [' iface wlan0 inet dhcp', ' \twpa-psk ***', '+\tmtu 1400'],
  ]);
});
