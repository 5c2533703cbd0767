import { expect, test } from 'vitest';
import { egressConnectOptions, isEgressAllowed } from './egress-policy.ts';

test.each([
  ['127.0.0.1', false, false],
  ['127.255.255.254', false, false],
  ['0.0.0.0', false, false],
  ['169.254.169.254', false, false],
  ['224.0.0.1', false, false],
  ['255.255.255.255', false, false],
  ['::1', false, false],
  ['::', false, false],
  ['fe80::1', false, false],
  ['fe80::1%eth0', false, false],
  ['ff02::1', false, false],
  ['::ffff:127.0.0.1', false, false],
  ['::ffff:7f00:1', false, false],
  ['64:ff9b::a9fe:a9fe', false, false],
  ['192.168.1.10', true, false],
  ['10.1.2.3', true, false],
  ['172.31.0.1', true, false],
  ['100.64.0.1', true, false],
  ['fd00::1', true, false],
  ['::ffff:192.168.1.1', true, false],
  ['192.0.2.1', true, true],
  ['2001:db8::1', true, true],
  ['no address', false, false],
])('%s is allowed under policy network: %s, under policy public: %s', (address, network, open) => {
  expect([
    isEgressAllowed(address, 'network'),
    isEgressAllowed(address, 'public'),
    isEgressAllowed(address, 'any'),
  ]).toEqual([network, open, true]);
});

/** Different ways to write a loopback address in a URL. */
test.each([
  'http://127.1/',
  'http://2130706433/',
  'http://0x7f000001/',
  'http://[::1]/',
  'http://[::ffff:127.0.0.1]/',
])('blocks the loopback URL %s unless the policy is any', (text) => {
  const { hostname } = new URL(text);
  expect(() => egressConnectOptions(hostname, 'network')).toThrow('Sys.Modify');
  expect(() => egressConnectOptions(hostname, 'any')).not.toThrow();
});

test('blocks a host name that resolves to a loopback address', async () => {
  const resolve = (reach: 'any' | 'network') =>
    new Promise((done, fail) =>
      egressConnectOptions('localhost', reach).lookup('localhost', {}, (error, address) =>
        error ? fail(error) : done(address),
      ),
    );
  await expect(resolve('network')).rejects.toThrow("make this node connect to 'localhost'");
  expect(['127.0.0.1', '::1']).toContain(await resolve('any'));
});
