import { readFileSync } from 'node:fs';
import { parseIp } from '@ryokan/api/ip-address.ts';
import { assert, expect, test } from 'vitest';
import { hostChains } from '../compile-host.ts';
import { parseDocument } from '../document.ts';
import { evaluateChain, type Packet } from './evaluate.ts';

function packet(source: string, dport: number, changes: Partial<Packet> = {}): Packet {
  const saddr = parseIp(source);
  assert(saddr);
  return { protocol: 'tcp', saddr, daddr: saddr, sport: 1234, dport, iface: 'vmbr0', ...changes };
}

const cluster = parseDocument(`[IPSET blacklist]
192.0.2.66
[RULES]
IN HTTP(ACCEPT) -log info
IN REJECT -p udp -dport 100:200,300
IN ACCEPT -i vmbr1 -source 2001:db8::/32
`);

test.each([
  ['192.0.2.5', 8006, {}, 'ACCEPT'],
  ['203.0.113.5', 8006, {}, 'DROP'],
  ['203.0.113.5', 80, {}, 'ACCEPT'],
  ['192.0.2.66', 80, {}, 'DROP'],
  ['192.0.2.5', 150, { protocol: 'udp' }, 'REJECT'],
  ['192.0.2.5', 150, {}, 'DROP'],
  ['2001:db8::1', 1, { iface: 'vmbr1' }, 'ACCEPT'],
  ['2001:db8::1', 1, {}, 'DROP'],
] as const)('a connection from %s to port %i with %j ends with %s', (source, port, changes, action) => {
  const node = {
    path: '',
    document: parseDocument(''),
    apiPort: 8006,
    localNetworks: ['192.0.2.0/24'],
    bridges: [],
  };
  const chain = hostChains({ cluster, logGroup: 0 }, node)['host-in'] ?? [];
  expect(evaluateChain(chain, packet(source, port, changes)).action).toBe(action);
});

test.each(['bridge', 'marks'])('understands every statement of the golden ruleset for %s', (name) => {
  const file = new URL(`../../../../../../test/fixtures/firewall/tracking-${name}.nft`, import.meta.url);
  for (const line of readFileSync(file, 'utf8').split('\n'))
    for (const source of ['192.0.2.12', '2001:db8:1::1'])
      expect(() => evaluateChain([line.trim()], packet(source, 22))).not.toThrow();
});
