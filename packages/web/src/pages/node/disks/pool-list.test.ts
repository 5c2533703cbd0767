import { expect, it } from 'vitest';
import { poolsOf } from './pool-list.ts';

it('maps thin pools, volume groups and directories to their underlying disks', () => {
  const disk = { name: '/dev/sdb', size: 100, free: 0, leaf: 1 as const };
  const groups = [{ name: 'fast', size: 100, free: 10, leaf: 0 as const, lvcount: 1, children: [disk] }];
  const thin = [{ lv: 'data', vg: 'fast', lv_size: 90, used: 45, metadata_size: 1, metadata_used: 0 }];
  const unit = { unitfile: '', path: '/mnt/pve/usb', device: '/dev/sdc1', type: 'ext4', options: 'defaults' };
  expect(poolsOf({ groups, thin, directories: [unit] })).toEqual([
    { kind: 'lvmthin', name: 'data', group: 'fast', size: 90, used: 45, location: '/dev/sdb' },
    { kind: 'lvm', name: 'fast', size: 100, used: 90, volumes: 1, location: '/dev/sdb' },
    { kind: 'directory', name: 'usb', location: '/mnt/pve/usb (/dev/sdc1)' },
  ]);
});
