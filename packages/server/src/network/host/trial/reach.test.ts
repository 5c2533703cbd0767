import { expect, test } from 'vitest';
import {
  compareConnectivity,
  lostTargets,
  mountedServers,
  type ReachCheck,
  removedGateways,
} from './reach.ts';

test('finds the distinct NFS and CIFS servers in the mount table', () => {
  const mounts = `31 1 8:1 / / rw - ext4 /dev/sda1 rw
40 31 0:50 / /mnt/pve/a rw - nfs4 192.0.2.5:/a rw,vers=4.2,addr=192.0.2.5
41 31 0:51 / /mnt/pve/b rw - nfs4 192.0.2.5:/b rw,vers=4.2,addr=192.0.2.5
42 31 0:52 / /mnt/pve/c rw - nfs [2001:db8::5]:/c rw
43 31 0:53 / /mnt/pve/d rw - cifs //files/d rw,port=4450
`;
  expect(mountedServers(mounts).map(({ host, port }) => `${host} ${port}`)).toEqual([
    '192.0.2.5 2049',
    '2001:db8::5 2049',
    'files 4450',
  ]);
});

test('reports targets that stopped responding, and an unreachable new gateway if the old one worked', () => {
  const check = (kind: ReachCheck['kind'], target: string, ok: boolean) => ({ kind, target, ok });
  const before = [
    check('gateway', '192.0.2.1', true),
    check('member', '192.0.2.11', true),
    check('storage', '192.0.2.5', false),
  ];
  const after = [
    check('gateway', '192.0.2.99', false),
    check('gateway', '2001:db8::1', false),
    check('member', '192.0.2.11', false),
    check('storage', '192.0.2.5', false),
  ];
  expect(lostTargets(compareConnectivity(before, after)).map(({ target }) => target)).toEqual([
    '192.0.2.99',
    '192.0.2.11',
  ]);
});

const primary = { kind: 'gateway', target: '192.0.2.1', ok: true } as const;
const standby = { kind: 'gateway', target: '198.51.100.1', ok: false } as const;

test('ignores a standby gateway that was already down, unless it becomes the only one', () => {
  const both = [primary, standby];
  expect(lostTargets(compareConnectivity(both, both))).toEqual([]);
  expect(lostTargets(compareConnectivity(both, [standby]))).toHaveLength(1);
});

test('reports a default route that was removed without a replacement', () => {
  expect(removedGateways([primary, standby], [])).toMatchObject([{ target: primary.target, now: 0 }]);
  expect(removedGateways([primary], [{ ...standby, ok: true }])).toEqual([]);
});
