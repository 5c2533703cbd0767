import { expect, it } from 'vitest';
import { readCifsShares, readIscsiTargets, readNfsExports } from './scan.ts';

it('parses NFS exports, including paths with spaces', () => {
  expect(readNfsExports('/srv/disks      10.0.0.0/8,192.0.2.1\n/srv/old backups (everyone)\n\n')).toEqual([
    { path: '/srv/disks', options: '10.0.0.0/8,192.0.2.1' },
    { path: '/srv/old backups', options: '(everyone)' },
  ]);
});

it('parses SMB file shares and skips printers and administrative shares', () => {
  const text =
    'Disk|backups|Nightly | weekly\nDisk|C$|Default share\nIPC|IPC$|IPC Service\nPrinter|hp|\nServer|NAS|x\n';
  expect(readCifsShares(text)).toEqual([{ share: 'backups', description: 'Nightly | weekly' }]);
});

it('merges the portals of an iSCSI target', () => {
  const text =
    '192.0.2.1:3260,1 iqn.2003-01.org.example:disks\n[2001:db8::1]:3260,1 iqn.2003-01.org.example:disks\n192.0.2.1:3260,1 iqn.b\n';
  expect(readIscsiTargets(text)).toEqual([
    { target: 'iqn.2003-01.org.example:disks', portal: '192.0.2.1:3260,[2001:db8::1]:3260' },
    { target: 'iqn.b', portal: '192.0.2.1:3260' },
  ]);
});
