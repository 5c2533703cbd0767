import { expect, test } from 'vitest';
import { InterfacesFile } from '../../interfaces-file.ts';
import { editedDevices, settingsIn } from './manual-edits.ts';

const loaded = `iface vmbr0 inet static
  address 192.0.2.10/24
  gateway 192.0.2.1
  bridge-ports eno1
  mtu 1500
`;
const parse = (text: string) => settingsIn(InterfacesFile.parse(text));
const kernel = parse(`${loaded}  address 192.0.2.99/32\n  bridge-ports tap100i0\n`);

test.each([
  ['address', '.10/', '.11/'],
  ['prefix length', '/24', '/30'],
  ['gateway', 'gateway', '#gateway'],
  ['port', 'eno1', 'eno9'],
  ['MTU', '1500', '9000'],
  ['name', 'vmbr0', 'vmbr1'],
])('detects an unapplied edit of the %s', (_what, from, to) => {
  expect(editedDevices(parse(loaded.replace(from, to)), parse(loaded), kernel)).toEqual(['vmbr0']);
});

test('detects an unapplied edit of the netmask', () => {
  const withMask = (mask: string) => parse(loaded.replace('/24', `\n  netmask ${mask}`));
  expect(editedDevices(withMask('255.255.255.252'), withMask('255.255.255.0'), kernel)).toEqual(['vmbr0']);
});

test('detects a replaced address without a saved state', () => {
  expect(editedDevices(parse(loaded.replace('.10/', '.11/')), [], kernel)).toEqual(['vmbr0']);
});

test('ignores other spellings, floating addresses, guests and an outdated saved state', () => {
  const text = loaded.replace('/24', '\n  netmask 255.255.255.0').replace('bridge-ports', 'bridge_ports');
  expect(editedDevices(parse(text), parse(`${loaded}  address 10.0.0.1/32\n`), kernel)).toEqual([]);
});
