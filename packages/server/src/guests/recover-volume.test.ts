import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../api/handlers/storage/testing/storage-testbed.ts';
import { setAsideFileName } from '../storage/deletion/set-aside-records.ts';
import { registerGuest } from './core/guest-store.ts';
import { listKeptVolumes } from './recover-volume.ts';

test('lists the set-aside volumes that no guest uses, without reading all configs for each', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { services } = bed;
  const folder = join(services.paths.storage, 'images/100');
  mkdirSync(folder, { recursive: true });
  const [attached, ...kept] = Array.from({ length: 40 }, () => setAsideFileName('vm', 100, '.raw'));
  for (const file of [attached ?? '', ...kept]) writeFileSync(join(folder, file), 'data');
  await registerGuest(services.store, 'qemu', 'pve1', 100, `scsi0: local:100/${attached}\n`, 'test');
  const list = vi.spyOn(services.store, 'list');
  const volids = (await listKeptVolumes(services, 'local')).map(({ volid }) => volid);
  expect(volids.sort()).toEqual(kept.map((file) => `local:100/${file}`).sort());
  expect(list.mock.calls.filter(([prefix]) => prefix === 'nodes/').length).toBeLessThan(10);
});
