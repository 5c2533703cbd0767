import { describe, expect, it } from 'vitest';
import {
  addressesOf,
  agentEnabled,
  agentSupportsCommand,
  fileSystemsOf,
  interfacesOf,
  parseTrimResult,
  systemOf,
  usersOf,
} from './agent-model.ts';

describe('guest agent response parsing', () => {
  it('lists addresses per interface and skips loopback interfaces', () => {
    expect(
      interfacesOf([
        { name: 'lo', 'ip-addresses': [{ 'ip-address': '127.0.0.1', prefix: 8 }] },
        {
          name: 'ens18',
          'hardware-address': 'bc:24:11:00:00:01',
          'ip-addresses': [{ 'ip-address': '192.0.2.10', prefix: 24 }, { 'ip-address': 'fe80::1' }],
        },
        { name: 'Loopback Pseudo-Interface 1' },
        { name: 'ens19' },
      ]),
    ).toEqual([
      { name: 'ens18', mac: 'bc:24:11:00:00:01', addresses: ['192.0.2.10/24', 'fe80::1'] },
      { name: 'ens19', mac: undefined, addresses: [] },
    ]);
  });
  it('omits link-local addresses and sorts IPv4 first', () => {
    const addresses = ['fe80::1', '2001:db8::5', '169.254.1.1', '192.0.2.10'];
    const iface = {
      name: 'ens18',
      'ip-addresses': addresses.map((address) => ({ 'ip-address': address, prefix: 24 })),
    };
    expect(addressesOf([iface]).map((entry) => entry.address)).toEqual(['192.0.2.10', '2001:db8::5']);
  });
  it("lists the addresses of Docker's bridges last", () => {
    const interfaces = ['br-1a2b', 'docker0', 'eth0'].map((name, at) => ({
      name,
      'ip-addresses': [{ 'ip-address': `192.0.2.${at}`, prefix: 24 }],
    }));
    expect(addressesOf(interfaces).map(({ name }) => name)).toEqual(['eth0', 'br-1a2b', 'docker0']);
  });
  it('returns empty results for malformed responses', () => {
    for (const nonsense of [undefined, null, 'x', 5, {}, [null, 'x', {}]]) {
      expect(interfacesOf(nonsense)).toEqual([]);
      expect(fileSystemsOf(nonsense)).toEqual([]);
      expect(usersOf(nonsense)).toEqual([]);
      expect(systemOf(nonsense).name).toBeUndefined();
      expect(parseTrimResult(nonsense)).toEqual({ freed: 0, failed: [] });
    }
  });
  it('sorts file systems by mount point and includes sizes when reported', () => {
    expect(
      fileSystemsOf([
        { mountpoint: '/var', name: 'sda2', type: 'xfs' },
        { mountpoint: '/', name: 'sda1', type: 'ext4', 'used-bytes': 5, 'total-bytes': 10 },
      ]).map((fileSystem) => [fileSystem.mountpoint, fileSystem.used, fileSystem.total]),
    ).toEqual([
      ['/', 5, 10],
      ['/var', undefined, undefined],
    ]);
  });
  it('sums the trimmed bytes and lists the paths that failed', () => {
    expect(
      parseTrimResult({
        paths: [
          { path: '/', trimmed: 10 },
          { path: '/boot', error: 'not supported' },
        ],
      }),
    ).toEqual({ freed: 10, failed: ['/boot: not supported'] });
  });
  it('reports only enabled commands as supported', () => {
    const info = {
      supported_commands: [
        { name: 'guest-fstrim', enabled: true },
        { name: 'guest-exec', enabled: false },
      ],
    };
    expect(
      ['guest-fstrim', 'guest-exec', 'guest-ping'].map((command) => agentSupportsCommand(info, command)),
    ).toEqual([true, false, false]);
  });
});

describe('agentEnabled', () => {
  it('accepts every syntax of the agent option', () => {
    expect(
      ['1', 'enabled=1,fstrim_cloned_disks=1', 'on', '0', 'enabled=0', undefined].map(agentEnabled),
    ).toEqual([true, true, true, false, false, false]);
  });
});
