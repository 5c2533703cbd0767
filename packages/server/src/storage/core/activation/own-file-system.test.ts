/** @module-tag safety */
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createDirDriver } from '../../drivers/dir/dir.ts';
import { DirLayout } from '../../drivers/dir/dir-layout.ts';
import { savedFstab } from './declared-mounts.ts';
import { OwnFileSystem } from './own-file-system.ts';

test('keeps a storage that the node has never used offline while its declared mount is absent', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-declared-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const [point, dataFolder] = [join(folder, 'usb'), join(folder, 'data')];
  for (const path of [point, join(dataFolder, 'machine')]) await mkdir(path, { recursive: true });
  await writeFile(join(dataFolder, savedFstab), `LABEL=usb ${point} ext4 nofail 0 2\n`);
  const node = { dataFolder, stateFolder: join(dataFolder, 'state') };
  const config = { storage: 'usb', type: 'dir', properties: { path: join(point, 'ryokan') } };
  const driver = createDirDriver(config, { node });
  await expect(driver.activate()).rejects.toThrow(`nothing is mounted at ${point}`);
  expect(await readdir(point)).toEqual([]);
  await new OwnFileSystem(config, new DirLayout(config.properties.path), node).acceptPresent();
  await driver.activate();
  expect(await readdir(config.properties.path)).toContain('dump');
});
