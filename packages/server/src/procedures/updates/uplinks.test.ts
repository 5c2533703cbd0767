import { expect, it } from 'vitest';
import { folderWith } from './testing/folder-testbed.ts';
import { connectedInterfaces } from './uplinks.ts';

/** Each device has its state, followed by the entries of its folder in sysfs. */
function connectedOf(devices: Readonly<Record<string, string>>, others = {}): string[] {
  const files = Object.entries(devices).flatMap(([name, text]) => {
    const [state, ...entries] = text.split(' ');
    return [[`${name}/operstate`, `${state}\n`], ...entries.map((entry) => [`${name}/${entry}`, ''])];
  });
  return connectedInterfaces(folderWith({ bonding_masters: '', ...Object.fromEntries(files), ...others }));
}

it('follows VLANs and bonds down to a NIC with a link', () => {
  const stack = {
    lan: 'up bridge lower_bond0.5',
    'bond0.5': 'up lower_bond0',
    bond0: 'up bonding lower_eno1 lower_eno2',
    eno1: 'down',
  };
  expect(connectedOf({ ...stack, eno2: 'up' })).toEqual(['bond0', 'lan']);
  expect(connectedOf({ ...stack, eno2: 'down' })).toEqual([]);
});

it('ignores bridges without ports, with only guests, or for the VLAN of a guest', () => {
  const devices = {
    vmbr1: 'unknown bridge',
    vmbr2: 'up bridge lower_tap100i0',
    tap100i0: 'unknown',
    vmbr0v5: 'up bridge lower_eno1.5',
    'eno1.5': 'up',
  };
  expect(connectedOf(devices, { 'vmbr0v5/ifalias': 'ryokan vlan 5 of vmbr0\n' })).toEqual([]);
});
