/** Tests which mount points of a container count as missing from its backups. */
import { expect, test } from 'vitest';
import { containerWriter } from './writer.ts';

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
