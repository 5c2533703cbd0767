import { expect, test } from 'vitest';
import { parseDocument } from './document.ts';
import { assertNoLockout } from './lock-out.ts';

const node = (text = '') => ({
  path: 'nodes/one/host.fw',
  document: parseDocument(text),
  apiPort: 8006,
  localNetworks: ['192.0.2.0/24'],
  bridges: [],
});
const on = '[OPTIONS]\nenable: 1\n';
const remoteAddress = '198.51.100.7';

const refuses = (cluster: string, host?: string, remote = remoteAddress): boolean => {
  try {
    assertNoLockout(parseDocument(cluster), node(host), remote);
    return false;
  } catch (error) {
    expect(error).toMatchObject({ code: 'state', message: expect.stringContaining(remote) });
    return true;
  }
};

test.each([
  ['the firewall is off', '', undefined],
  ['the node is left out', on, '[OPTIONS]\nenable: 0\n'],
  ['the policy accepts', `${on}policy_in: ACCEPT\n`, undefined],
  ['the set management', `${on}[IPSET management]\n198.51.100.0/24\n`, undefined],
  ['the alias local_network', `${on}[ALIASES]\nlocal_network 198.51.100.0/24\n`, undefined],
  ['a rule for the port', `${on}[RULES]\nIN ACCEPT -p tcp -dport 8000:8010\n`, undefined],
  ['a rule of the node', on, '[RULES]\nIN ACCEPT -source 198.51.100.7\n'],
  ['a group', `${on}[RULES]\nGROUP web\n[group web]\nIN PMG(ACCEPT)\n`, undefined],
  ['the rule above decides', `${on}[RULES]\nIN ACCEPT -source 198.51.100.7\nIN DROP\n`, undefined],
  [
    'an unresolved rule spares a named source',
    `${on}[RULES]\nIN DROP -source nobody\nIN ACCEPT -source 198.51.100.7\n`,
    undefined,
  ],
])('allows the change: %s', (_what, cluster, host) => {
  expect(refuses(cluster, host)).toBe(false);
});

test.each([
  ['the policy drops', on],
  ['a rule for another port', `${on}[RULES]\nIN ACCEPT -p tcp -dport 22\n`],
  ['a skipped rule does not accept', `${on}[RULES]\nIN ACCEPT -source nobody\n`],
  ['an unresolved rule drops', `${on}policy_in: ACCEPT\n[RULES]\nIN DROP -source nobody\n`],
  ['a rule that is off', `${on}[RULES]\n|IN ACCEPT\n`],
  ['an accept that rests on the network device', `${on}[RULES]\nIN ACCEPT -i eno1\n`],
  ['the blacklist', `${on}policy_in: ACCEPT\n[IPSET blacklist]\n198.51.100.0/24\n`],
  ['a drop above', `${on}[RULES]\nIN DROP -p tcp\n[IPSET management]\n198.51.100.0/24\n`],
])('rejects the change as a lockout: %s', (_what, cluster) => {
  expect(refuses(cluster)).toBe(true);
});

test('always allows callers on the local network or the node itself', () => {
  for (const remote of ['192.0.2.9', '::ffff:192.0.2.9', '127.0.0.1', '::1', 'local']) {
    expect(refuses(on, undefined, remote), remote).toBe(false);
  }
});

test('rejects a change that blocks neighbor discovery for an IPv6 caller', () => {
  const off = '[OPTIONS]\nndp: 0\n';
  const set = `${on}[IPSET management]\n2001:db8::/32\n`;
  const refusesIpv6Caller = (cluster: string, host = off) => refuses(cluster, host, '2001:db8::7');
  expect(refusesIpv6Caller(set)).toBe(true);
  expect(refusesIpv6Caller(set, '')).toBe(false);
  expect(refusesIpv6Caller(`${set}[RULES]\nIN NeighborDiscovery(ACCEPT)\n`)).toBe(false);
  expect(refuses(`${on}[IPSET management]\n198.51.100.0/24\n`, off)).toBe(false);
});
