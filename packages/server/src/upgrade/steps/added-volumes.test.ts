import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { testServices } from '../../node/testing/services.ts';
import { addedBackupVolumes } from './added-volumes.ts';

const config = `rootfs: local:subvol-100-disk-0,size=1G
mp0: local:subvol-100-disk-1,mp=/srv,size=20G
mp1: local:subvol-100-disk-2,mp=/a,backup=1,size=1G
mp2: local:subvol-100-disk-3,mp=/b,backup=0,size=1G
mp3: /tank,mp=/c
`;

test.each([
  [true, [['CT 100, mp0 (/srv, local:subvol-100-disk-1): 20.00 GiB']]],
  [false, []],
])("names the node's added volumes with their sizes if isUpgrade is %s", async (isUpgrade, expected) => {
  const root = await mkdtemp(join(tmpdir(), 'ryokan-added-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const services = testServices({ paths: { root } });
  await registerGuest(services.store, 'lxc', 'pve1', 100, config, 'test');
  await registerGuest(services.store, 'lxc', 'pve2', 101, config, 'test');
  await addedBackupVolumes.run(services, { isUpgrade });
  const names = await readdir(join(root, 'outbox')).catch(() => []);
  const messages = await Promise.all(names.map((name) => readFile(join(root, 'outbox', name), 'utf8')));
  const rows = messages.map((message) => String(JSON.parse(message).event.text).match(/^CT .*/gm));
  expect(rows).toEqual(expected);
});
