/**
 * Runs the real lsblk on a made-up sysfs, because fakes of its output cannot show what its options do.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { deviceColumns, disksOf } from './disk.ts';

it('lists the partitions of a disk, and does not take that disk for empty', async () => {
  const root = await mkdtemp(join(tmpdir(), 'ryokan-lsblk-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const disk = 'devices/test/block/sdtest';
  for (const folder of [`${disk}/sdtest1`, 'block', 'dev/block'])
    await mkdir(join(root, 'sys', folder), { recursive: true });
  const files = {
    dev: '8:0',
    size: '4096',
    'sdtest1/dev': '8:1',
    'sdtest1/size': '2048',
    'sdtest1/partition': '1',
    'sdtest1/start': '2048',
  };
  for (const [name, text] of Object.entries(files))
    await writeFile(join(root, 'sys', disk, name), `${text}\n`);
  await symlink(`../${disk}`, join(root, 'sys/block/sdtest'));
  await symlink(`../../${disk}`, join(root, 'sys/dev/block/8:0'));
  await symlink(`../../${disk}/sdtest1`, join(root, 'sys/dev/block/8:1'));

  const { stdout } = await run('lsblk', ['--sysroot', root, '--json', '--bytes', '--output', deviceColumns]);
  const owners = { volumeGroups: new Map(), osds: new Map(), pools: new Set<string>() };
  expect(disksOf(JSON.parse(stdout).blockdevices, owners)).toMatchObject([
    { path: '/dev/sdtest', used: 'partitions' },
    { path: '/dev/sdtest1', parent: '/dev/sdtest' },
  ]);
});
