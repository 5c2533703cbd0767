/** Storages that refuse writes although neither LVM nor the mount flags say so. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { refusesWrites } from '@ryokan/server/host/hardware/refuses-writes.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { lvmDisksCheck } from '@ryokan/server/storage/hardware/disks/lvm-health.ts';
import { expect, onTestFinished, test } from 'vitest';
import { shutDownExt4 } from '../../support/node/breakages.ts';
import { SmallFileSystem } from '../../support/storage/small-file-system.ts';

async function temporaryPath(): Promise<string> {
  const folder = await mkdtemp('/tmp/ry-unwritable-');
  onTestFinished(() => rm(folder, { recursive: true }));
  return join(folder, 'disk');
}

test('reports an LVM storage while its disk is write-protected', async () => {
  const image = await temporaryPath();
  await run('truncate', ['--size', '16M', image]);
  const disk = (await run('losetup', ['--find', '--show', image])).stdout.trim();
  onTestFinished(async () => {
    await run('blockdev', ['--setrw', disk]);
    await run('losetup', ['--detach', disk]);
  });
  const vgname = `unwritable${process.pid}`;
  await run('vgcreate', ['--config', 'backup { backup=0 archive=0 }', vgname, disk]);
  const check = lvmDisksCheck(
    { configs: () => [{ storage: 'san', type: 'lvm', properties: { vgname } }] },
    'pve1',
  );
  expect(await check.run()).toEqual([]);
  await run('blockdev', ['--setro', disk]);
  expect(await check.run()).toMatchObject([{ id: 'storage-san-disks' }]);
  await run('blockdev', ['--setrw', disk]);
  expect(await check.run()).toEqual([]);
});

test('detects an ext4 that has shut down without counting an error', async ({ skip }) => {
  const disk = new SmallFileSystem(await temporaryPath(), 32);
  onTestFinished(() => disk.remove());
  expect(await refusesWrites(disk.path)).toBe(false);
  await shutDownExt4(disk.path);
  skip(!(await readFile('/proc/mounts', 'utf8')).includes(',shutdown'), 'needs Linux 6.15');
  expect(await refusesWrites(disk.path)).toBe(true);
});
