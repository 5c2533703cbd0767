/** @module-tag safety */
import { mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { findFiles } from '../../../host/found-files.ts';
import { createDirDriver } from './dir.ts';

async function emptyFolder(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'ryokan-offline-'));
  onTestFinished(() => rm(path, { recursive: true }));
  return path;
}

it('does not report the volumes of an unmounted file system as missing', async () => {
  const properties = { path: await emptyFolder(), is_mountpoint: 'yes' };
  const driver = createDirDriver({ storage: 'usb', type: 'dir', properties });
  await expect(driver.list()).rejects.toThrow(/offline/);
  await expect(driver.info('100/vm-100-disk-0.raw')).rejects.toThrow(/offline/);
});

it('does not report a directory that cannot be read as empty', async () => {
  const loop = join(await emptyFolder(), 'loop');
  await symlink('loop', loop);
  await expect(findFiles(join(loop, 'images'), 2)).rejects.toThrow(/find/);
});
