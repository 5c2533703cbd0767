import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { type DataPaths, dataPaths } from '../../../host/paths.ts';
import { run } from '../../../host/process/exec.ts';
import { testServices } from '../../../node/testing/services.ts';
import { containerVolumes, mountVolumes, unmountAll, withMounted } from './task-mount.ts';

describe.skipIf(process.getuid?.() !== 0)('a mount point that has no directory in a read-only root', () => {
  let folder: string;
  let paths: DataPaths;
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'ryokan-mount-'));
    paths = dataPaths(join(folder, 'node'));
    await mkdir(join(folder, 'rootfs/srv'), { recursive: true, mode: 0o700 });
    await mkdir(join(folder, 'mp1'));
    await writeFile(join(folder, 'mp1/data'), 'saved');
  });
  afterEach(async () => {
    await unmountAll(paths, 100);
    await rm(folder, { recursive: true });
  });

  const mount = () =>
    mountVolumes(
      { services: testServices({ paths }), vmid: 100, ids: [] },
      containerVolumes({ rootfs: 'tank:subvol-100-disk-0', mp1: 'tank:subvol-100-disk-2,mp=/srv/app/db' }),
      { undo() {} },
      async ({ key }, target) => ['--bind', '-o', 'ro', join(folder, key), target],
    );

  test('is mounted at its path without a change to the root', async () => {
    const root = await mount();
    expect(await readFile(join(root, 'srv/app/db/data'), 'utf8')).toBe('saved');
    expect((await stat(join(root, 'srv'))).mode & 0o7777).toBe(0o700);
    expect(await readdir(join(folder, 'rootfs/srv'))).toEqual([]);
  });

  test('is refused if it would hide files of the root', async () => {
    await writeFile(join(folder, 'rootfs/srv/covered'), '');
    await expect(mount()).rejects.toThrow("mode 'stop'");
  });
});

describe.skipIf(process.getuid?.() !== 0)('a sparse image on a storage of 8 MiB', () => {
  async function writeToImage(sizeMiB: number): Promise<void> {
    const folder = await mkdtemp(join(tmpdir(), 'ryokan-mount-'));
    const [storage, image] = [join(folder, 'storage'), join(folder, 'storage/disk.raw')];
    await mkdir(storage);
    await run('mount', ['-t', 'tmpfs', '-o', 'size=8m', 'tmpfs', storage]);
    onTestFinished(async () => {
      // The kernel releases the loop device in the background.
      await run('umount', ['--lazy', storage]);
      await rm(folder, { recursive: true });
    });
    await run('mke2fs', ['-q', '-t', 'ext4', image, '64M']);
    const paths = dataPaths(join(folder, 'node'));
    const services = testServices({ paths, storage: { configs: () => [], path: async () => image } });
    await withMounted(
      { services, vmid: 100, ids: [] },
      { rootfs: 'local:100/disk.raw' },
      { undo() {} },
      (root) => writeFile(join(root, 'data'), Buffer.alloc(sizeMiB * 1024 ** 2, 1)),
    );
  }

  test('accepts files that fit on the storage', async () => {
    await expect(writeToImage(1)).resolves.toBeUndefined();
  });

  test('reports files that fit only into the image', async () => {
    await expect(writeToImage(16)).rejects.toThrow('the files of CT 100 could not be written');
  });
});
