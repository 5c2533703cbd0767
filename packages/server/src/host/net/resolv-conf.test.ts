import { expect, it } from 'vitest';
import { missingDnsNotice, nodeNameService } from './resolv-conf.ts';

const settingsOf = (files: Record<string, string>) => nodeNameService((path) => files[path]);

it.each(['systemd/resolve/resolv.conf', 'NetworkManager/no-stub-resolv.conf', 'dnsmasq/resolv.conf'])(
  'takes the DNS servers from /run/%s only if the node uses a local resolver',
  (file) => {
    const upstream = { [`/run/${file}`]: 'nameserver fe80::1%2\nnameserver 192.0.2.53\nsearch .\n' };
    expect(settingsOf({ ...upstream, '/etc/resolv.conf': 'nameserver 127.0.0.53\nsearch .\n' })).toEqual({
      servers: ['192.0.2.53'],
      search: [],
    });
    expect(
      settingsOf({ ...upstream, '/etc/resolv.conf': 'nameserver 192.0.2.1\nsearch example.org.\n' }),
    ).toEqual({ servers: ['192.0.2.1'], search: ['example.org'] });
  },
);

it('reports a missing DNS server only for a guest with static addresses', () => {
  const none = settingsOf({ '/etc/resolv.conf': 'nameserver ::1\n' });
  expect(String(missingDnsNotice(none, [{ ip: '192.0.2.5/24' }]))).toContain('no DNS server');
  expect(missingDnsNotice(none, [{ ip: '192.0.2.5/24' }, { ip: 'dhcp' }])).toBeUndefined();
  expect(missingDnsNotice(none, [])).toBeUndefined();
});
