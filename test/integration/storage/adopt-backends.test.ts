/** Tests the adoption of guests on real volume groups and on a real Ceph pool. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import type { GuestAdoptionPlan } from '../../../packages/api/src/methods/migration/adoption.ts';
import {
  bed,
  node,
  useTestbed,
} from '../../../packages/server/src/api/handlers/storage/testing/local-storage-testbed.ts';
import { readGuest } from '../../../packages/server/src/guests/core/guest-store.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { imageOptions } from '../../../packages/server/src/storage/images/qemu-img.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { writeConfigDb } from '../../support/import/old-host.ts';
import { runTestsOnHostRoot } from '../../support/lab/user-mode-lab.ts';
import { waitFor } from '../../support/node/wait.ts';
import { CephCluster } from '../../support/storage/ceph-cluster.ts';

useTestbed();

test('adopts guests on volume groups', async () => {
  const modules = ['sd_mod', 'scsi_debug', 'dm_multipath', 'dm_round_robin'];
  const output = await runTestsOnHostRoot(testCacheDir(), 'adopt-lvm', { disks: [1], modules, timeout: 900 });
  expect(output.trim()).toMatch(/2 passed, 0 failed, 0 skipped$/);
}, 930_000);

test('refuses a Ceph image that is open, and requires a confirmation only while it is locked', async () => {
  // The start check reads the accelerator from the settings of the node.
  await writeFile(bed.services.paths.nodeJson, '{}');
  const cluster = await CephCluster.start('disks');
  onTestFinished(() => cluster.stop());
  const { store, storage } = bed.services;
  const text = `rbd: ceph\n\tpool disks\n\tmonhost ${cluster.monitor}\n\tcontent images\n`;
  const keyring = { path: 'priv/ceph/ceph.keyring', text: cluster.keyring };
  await store.commit([], [{ path: 'storage.cfg', text }, keyring]);
  const volid = await storage.allocate('ceph', { vmid: 100, format: 'raw', size: 4 * 1024 ** 2 });
  const path = await writeConfigDb(bed.root, {
    'storage.cfg': text,
    'nodes/old/qemu-server/100.conf': `name: web\nscsi0: ${volid},size=4M\n`,
  });
  const url = `${node}/import-assistant/adoption`;
  const plan = async () => (await bed.call('GET', url, { path })).data as GuestAdoptionPlan;
  const request = { path, 'hosts-are-off': 'old' };
  expect(await plan()).toMatchObject({ guests: [{ state: 'ready' }], risks: [] });

  const image = await storage.imageSource(volid);
  const guest = spawn('qemu-io', ['--image-opts', imageOptions(image)]);
  const exited = once(guest, 'close');
  onTestFinished(() => void guest.kill('SIGKILL'));
  await once(guest.stdout, 'data');
  expect((await bed.call('POST', url, { ...request, 'accept-risk': true })).reason).toContain('is in use');
  expect((await bed.task('DELETE', `${node}/storage/ceph/content/${volid}`)).status).toMatch(/in use by .*:/);
  guest.stdin.end();
  await exited;
  await waitFor(async () => (await plan()).guests[0]?.state === 'ready', {
    timeout: 90,
    what: 'the end of the watch',
  });

  // A lock outlives its client, as after a power failure.
  await run('rbd', ['--conf', String(image.source.conf), 'lock', 'add', 'disks/vm-100-disk-0', 'old']);
  expect((await bed.call('GET', `${node}/storage/ceph/reclaimable`)).data).toMatchObject({
    items: [],
    unknown: [{ name: volid, active: 1, 'last-write': expect.closeTo(Date.now() / 1000, -3) }],
  });
  expect((await bed.call('POST', url, request)).reason).toMatch(/is locked by.*--accept-risk/);
  expect((await bed.task('POST', url, { ...request, 'accept-risk': true })).status).toBe('OK');
  expect(readGuest(store, 'qemu', 'pve1', 100).file.properties.scsi0).toBe(`${volid},size=4M`);
});
