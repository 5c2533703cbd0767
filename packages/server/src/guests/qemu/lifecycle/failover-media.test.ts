import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { createLogger } from '../../../host/log.ts';
import { dataPaths } from '../../../host/paths.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import { createStorageManager } from '../../../storage/core/configured-storages.ts';
import { readGuest, registerGuest } from '../../core/guest-store.ts';
import { requireQemuConfig } from '../config.ts';
import { withAvailableMedia } from './failover-media.ts';

test('empties the drives of missing discs, and removes only a local disc from the config', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-media-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  for (const name of ['own', 'nas']) await mkdir(join(folder, name, 'template/iso'), { recursive: true });
  await writeFile(join(folder, 'own/template/iso/present.iso'), 'disc');
  const store = new MemoryStore();
  const text = `dir: own\n\tpath ${folder}/own\n\tcontent iso\n\ndir: nas\n\tpath ${folder}/nas\n\tcontent iso\n\tshared 1\n`;
  await store.commit([], [{ path: 'storage.cfg', text }]);
  const drives = {
    ide0: 'own:iso/present.iso,media=cdrom',
    ide1: 'own:iso/missing.iso,media=cdrom',
    ide2: 'nas:iso/missing.iso,media=cdrom',
  };
  const lines = Object.entries(drives).map(([key, value]) => `${key}: ${value}\n`);
  await registerGuest(store, 'qemu', 'here', 100, lines.join(''), 'test');
  const paths = dataPaths(join(folder, 'data'));
  const storage = createStorageManager({ store, paths, node: 'here', log: createLogger('test', 'silent') });
  const services = testServices({ store, storage, settings: { node: 'here' } });
  const warnings: unknown[] = [];
  const context = testTask({ warn: (warning: unknown) => warnings.push(warning) });

  const config = await withAvailableMedia(services, 100, requireQemuConfig(drives, 100), context, true);

  const empty = 'none,media=cdrom';
  expect(config).toMatchObject({ ...drives, ide1: empty, ide2: empty });
  expect(readGuest(store, 'qemu', 'here', 100).file.properties).toMatchObject({ ...drives, ide1: empty });
  expect(warnings).toHaveLength(2);
});

test('recreates a missing cloud-init drive of a VM without HA, and leaves its discs alone', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-media-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const store = new MemoryStore();
  await store.commit(
    [],
    [{ path: 'storage.cfg', text: `dir: own\n\tpath ${folder}\n\tcontent iso,images\n` }],
  );
  const volid = 'own:100/vm-100-cloudinit.qcow2';
  const drives = { ide0: 'own:iso/missing.iso,media=cdrom', ide2: `${volid},media=cdrom,size=4M` };
  await registerGuest(store, 'qemu', 'here', 100, `ide0: ${drives.ide0}\nide2: ${drives.ide2}\n`, 'test');
  const paths = dataPaths(join(folder, 'data'));
  const storage = createStorageManager({ store, paths, node: 'here', log: createLogger('test', 'silent') });
  const services = testServices({ store, storage, settings: { node: 'here' } });
  const context = testTask();

  const config = await withAvailableMedia(services, 100, requireQemuConfig(drives, 100), context, false);

  expect(config).toMatchObject(drives);
  expect(await storage.info(volid)).toMatchObject({ format: 'qcow2' });
});
