import { isIP } from 'node:net';
import { basename, dirname } from 'node:path';
import { expect, test } from 'vitest';
import { readInterfaces } from './linux-network.ts';
import { mutationsOf } from './testing/mutate.fixture.ts';

const read = (path: string, text: string) =>
  readInterfaces(
    {
      listFiles: async (folder) => (folder === `/etc/${dirname(path)}` ? [basename(path)] : []),
      text: async () => text,
    },
    [`${path.split('/')[0]}/`],
  );

const mac = '00:50:56:AA:00:01';
const addresses = ['192.0.2.5'];
const named = { name: 'ens192', addresses };
const samples: [path: string, text: string, expected: object[]][] = [
  [
    'network/interfaces',
    'iface lo inet loopback\niface ens192 inet static\n\taddress 192.0.2.5/24\n',
    [named],
  ],
  [
    'network/interfaces.d/bridge',
    'iface br0 inet static\n address 192.0.2.5\n bridge_ports ens192.10\n#iface ens224 inet dhcp\n',
    [
      { name: 'br0', addresses },
      { name: 'ens192', addresses: [] },
    ],
  ],
  [
    'netplan/00-installer.yaml',
    'network:\n  ethernets:\n    ens192:\n      addresses:\n      - 192.0.2.5/24\n      nameservers:\n        addresses: [192.0.2.53]\n',
    [named],
  ],
  [
    'netplan/50-cloud-init.yaml',
    `network:\n  ethernets:\n    id0:\n      match:\n        macaddress: "${mac.toLowerCase()}"\n      set-name: lan\n      addresses: ["192.0.2.5/24"]\n`,
    [{ name: 'lan', mac, addresses }],
  ],
  [
    'NetworkManager/system-connections/a.nmconnection',
    '[connection]\ntype=ethernet\ninterface-name=ens192\n[ipv4]\naddress1=192.0.2.5/24,192.0.2.1\n',
    [named],
  ],
  ['sysconfig/network-scripts/ifcfg-ens192', `HWADDR=${mac}\r\nIPADDR="192.0.2.5"\r\n`, [{ ...named, mac }]],
  ['sysconfig/network/ifcfg-ens192', "STARTMODE='off'\nIPADDR='192.0.2.5/24'\n", []],
  ['systemd/network/10-lan.network', '[Match]\nName=en*\n[Network]\nAddress=192.0.2.5/24\n', [{ addresses }]],
  [
    'udev/rules.d/70-persistent-net.rules',
    `ATTR{address}=="${mac}", NAME="eth0"`,
    [{ name: 'eth0', mac, addresses: [] }],
  ],
];

test.each(samples)('reads the interfaces in /etc/%s', async (path, text, expected) => {
  expect(await read(path, text)).toEqual(expected);
});

test.each(samples)('returns only valid names and addresses from a damaged /etc/%s', async (path, text) => {
  for (const bytes of mutationsOf(Buffer.from(text), 300))
    for (const found of await read(path, bytes.toString('latin1'))) {
      expect(`${found.name} ${found.mac}`).toMatch(/^\w{1,15} [\w:]{9,17}$/);
      expect(found.addresses.filter((address) => !isIP(address))).toEqual([]);
    }
});
