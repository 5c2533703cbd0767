import { isIP } from 'node:net';
import { expect, test } from 'vitest';
import { arpRequest, sightingIn } from './frames.ts';
import { isolatedNetwork } from './network-watch.ts';
import { mutationsOf } from './testing/mutate.fixture.ts';

const frame = (hex: string, payload = '') =>
  Buffer.concat([
    Buffer.alloc(12),
    Buffer.from(hex.replaceAll(' ', ''), 'hex'),
    Buffer.from(payload),
    Buffer.alloc(40),
  ]);
const dhcp = '0800 45000148 00000000 4011 0000 00000000 ffffffff 0044 0043';
const ipv6 = (source: string) =>
  frame(`86dd 60000000 0000 1140 ${source.padEnd(31, '0')}5 ${'00'.repeat(16)}`);

const samples: [string, Buffer, string | undefined][] = [
  ['an ARP request', arpRequest('192.0.2.5'), '192.0.2.6'],
  ['an ARP request for the upper address of a /30 network', arpRequest('192.0.2.6'), '192.0.2.5'],
  ['an IPv4 packet in a VLAN', frame('8100 000a 0800 45000030 00000000 4006 0000 c0000205'), '192.0.2.5'],
  ['a link-local IPv4 packet', frame('0800 45000030 00000000 4006 0000 a9fe0205'), undefined],
  ['a DHCP request', frame(dhcp), 'dhcp'],
  ['a network boot', frame(dhcp, 'PXEClient:Arch'), undefined],
  ['a global IPv6 packet', ipv6('20010db8'), '2001:db8::5'],
  ['a link-local IPv6 packet', ipv6('fe80'), undefined],
];

test.each(samples)('classifies %s', (_name, bytes, expected) => {
  expect(sightingIn(bytes)).toBe(expected);
});

test('finds only valid addresses in damaged frames', () => {
  const found = samples.flatMap(([, sample]) =>
    [...mutationsOf(sample, 2000)].flatMap((one) => sightingIn(one) ?? []),
  );
  expect(found.filter((text) => text !== 'dhcp' && !isIP(text))).toEqual([]);
});

test('moves every device of a rehearsal from its bridge to a restricted network', () => {
  const config = {
    net0: 'virtio=02:00:00:00:00:01,bridge=vmbr0,tag=5,firewall=1,queues=4',
    net2: 'e1000=02:00:00:00:00:02,link_down=1',
  };
  expect(isolatedNetwork(config)).toEqual({
    net0: 'virtio=02:00:00:00:00:01',
    net2: config.net2,
    args: '-set netdev.net0.restrict=on -set netdev.net2.restrict=on',
  });
});
