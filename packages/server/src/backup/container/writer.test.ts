/** Tests which mount points of a container count as missing from its backups. */
import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { protectionOf } from '../check/protection/protection.ts';
import { BackupSchedule } from '../check/protection/schedule.ts';
import { containerWriter, patternsOf } from './writer.ts';

test('a directory or device of the node with backup=1 is reported as excluded', () => {
  const { included, excluded } = containerWriter.coverage({
    rootfs: 'local:100/vm-100-disk-0.raw',
    mp0: '/tank/photos,mp=/photos,backup=1',
    mp1: '/dev/sdb1,mp=/data,backup=1',
    mp2: '/tank/media,mp=/media',
  });
  expect(included.map(({ key }) => key)).toEqual(['rootfs']);
  expect(excluded).toEqual([
    { key: 'mp0', volid: '/tank/photos' },
    { key: 'mp1', volid: '/dev/sdb1' },
  ]);
});

test('a mount point whose files are all excluded from the last backup is a coverage gap', async () => {
  const store = new MemoryStore();
  const config = 'rootfs: local:100/vm-100-disk-0.raw\nmp0: local:100/vm-100-disk-1.raw,mp=/srv,backup=1\n';
  await store.commit([], [{ path: 'jobs.cfg', text: 'vzdump: daily\n\tschedule daily\n\tall 1\n' }]);
  await registerGuest(store, 'lxc', 'pve1', 100, config, 'test');
  const gapsAfter = (volume: string) => {
    const state = { backup: { time: 1, volume }, excluded: { volume: 'first', keys: ['mp0'] } };
    return protectionOf({ vmid: 100, node: 'pve1', template: false }, state, new BackupSchedule(store));
  };
  expect(gapsAfter('first')).toMatchObject({ gap: 'disks-excluded', excludedDisks: ['mp0'] });
  expect(gapsAfter('second').gap).toBeUndefined();
});

test.each([
  ['/var/tmp', ['/tmp', '/var/run']],
  ['/tmp/up/', ['/var/tmp', '/var/run']],
  ['/var', ['/tmp']],
  ['/tmpfiles', ['/tmp', '/var/tmp', '/var/run']],
  ['/var/tmp,backup=0', ['/tmp', '/var/tmp', '/var/run']],
])('with a volume at %s, the standard exclusions apply only to %j', (mp, folders) => {
  const properties = { rootfs: 'local:100/vm-100-disk-0.raw', mp0: `local:100/vm-100-disk-1.raw,mp=${mp}` };
  const patterns = patternsOf({ exclude: [], usesStandardExcludes: true }, properties);
  expect(patterns.map((pattern) => pattern.split('/?')[0])).toEqual(folders);
});
