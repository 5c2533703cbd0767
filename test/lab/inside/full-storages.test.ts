/** Tests backups on a full NFS export and a nearly full thin pool. See test/integration/backup/full-backends.test.ts. */
import { randomBytes } from 'node:crypto';
import { readdir, rm, writeFile } from 'node:fs/promises';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { Testbed } from '../../../packages/server/src/api/handlers/storage/testing/storage-testbed.ts';
import { planRun } from '../../../packages/server/src/backup/core/run-plan.ts';
import { knownDamage } from '../../../packages/server/src/backup/keep/known-damage.ts';
import { pruneBackups } from '../../../packages/server/src/backup/keep/prune.ts';
import { fleecingStorages } from '../../../packages/server/src/backup/vm/fleecing-storages.ts';
import { FleecingTargets } from '../../../packages/server/src/guests/qemu/point-in-time/fleecing-targets.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { testTask } from '../../../packages/server/src/node/testing/services.ts';
import { addChunk } from '../../../packages/server/src/storage/datastore/datastore.ts';
import { FolderDatastore } from '../../../packages/server/src/storage/datastore/folder-datastore.ts';
import { collectStorageGarbage } from '../../../packages/server/src/storage/datastore/free-space.ts';
import { DynamicIndex } from '../../../packages/server/src/storage/datastore/index-file.ts';
import { verifyBackup } from '../../../packages/server/src/storage/datastore/verify.ts';
import { createFillableFileSystem, type FillableFileSystem } from '../../support/storage/full-file-system.ts';
import { mountOverNfs } from './kernel-nfs.ts';

let bed: Testbed;
beforeAll(async () => {
  bed = await Testbed.make();
});
const addStorage = async (params: Record<string, unknown>) =>
  expect(await bed.call('POST', '/storage', params)).toMatchObject({ status: 200 });

describe('a full NFS export', () => {
  const store = new FolderDatastore('/mnt/nas/dump');
  const task = testTask({
    warn(line) {
      throw new Error(String(line));
    },
  });
  let disk: FillableFileSystem;
  let unmount: () => Promise<void>;
  beforeAll(async () => {
    await run('mount', ['-t', 'tmpfs', 'none', '/mnt']);
    disk = await createFillableFileSystem('ext4', '/run');
    unmount = await mountOverNfs(disk.path, '/mnt/nas');
    await addStorage({ storage: 'nas', type: 'dir', path: '/mnt/nas', content: 'backup', deduplicate: 1 });
  });
  afterEach(async () => {
    await disk.empty();
    for (const name of await readdir(store.place)) await rm(`${store.place}/${name}`, { recursive: true });
  });
  afterAll(() => unmount());

  async function backUp(chunks: number): Promise<string> {
    const backup = await store.begin({ type: 'ct', vmid: 100, time: 1000 });
    await backup.addBlob('pct.conf', Buffer.from('hostname: web\n'));
    const [files, index] = [await backup.beginIndex('root.tar'), new DynamicIndex()];
    for (let count = 0; count < chunks; count++)
      index.add((await addChunk(files, randomBytes(20_000))).digest, 20_000);
    await files.finish(index);
    await backup.finish();
    return backup.name;
  }

  const removals: Record<string, (volid: string, fill: () => Promise<void>) => Promise<void>> = {
    async deletion(volid) {
      const path = `/nodes/pve1/storage/nas/content/${encodeURIComponent(volid)}`;
      expect(await bed.task('DELETE', path)).toMatchObject({ status: 'OK' });
    },
    async pruning() {
      const { storage } = bed.services;
      await pruneBackups(
        storage,
        'nas',
        { 'keep-last': 1 },
        { knownDamage: knownDamage(bed.services, task) },
        task,
      );
      await collectStorageGarbage(storage, 'nas', task);
    },
    async 'garbage collection'(volid, fill) {
      await bed.services.storage.remove(volid, 'requested');
      // Another program takes what the removal has freed, before even the request for a collection is recorded.
      await rm(`${store.place}/.collect`, { force: true });
      await fill();
      await collectStorageGarbage(bed.services.storage, 'nas', task);
    },
  };

  for (const [name, remove] of Object.entries(removals))
    for (const exhausted of [['blocks'], ['inodes', 'blocks']] as const)
      it(`frees space by ${name} without free ${exhausted.join(' or ')}`, async () => {
        const [removed, kept] = [await backUp(30), await backUp(2)];
        const fill = async () => {
          for (const what of exhausted) await disk.fill(what);
          await expect(writeFile('/mnt/nas/probe', Buffer.alloc(4096))).rejects.toThrow(/ENOSPC/);
        };
        await fill();
        await remove(`nas:backup/${removed}`, fill);
        expect((await readdir(`${store.place}/.chunks`, { recursive: true })).length).toBeLessThanOrEqual(4);
        for (const backup of [kept, await backUp(3)])
          expect(await verifyBackup(await store.open(backup), { ...task, onProgress() {} })).toEqual([]);
      });
});

it('fleeces on another storage once a thin pool is above 90 %, and gives up before the pool is full', async () => {
  const { services } = bed;
  const config = [
    'activation { monitoring = 0 udev_sync = 0 udev_rules = 0 reserved_memory = 256 }',
    'backup { backup = 0 archive = 0 }',
    'global { thin_check_executable = "" }',
  ];
  await writeFile('/run/lvm/lvm.conf', config.join('\n'));
  await run('vgcreate', ['data', '/dev/ubdb']);
  await run('lvcreate', ['--type', 'thin-pool', '--size', '100M', '--name', 'pool', 'data']);
  await addStorage({ storage: 'thin', type: 'lvmthin', vgname: 'data', thinpool: 'pool', content: 'images' });
  const allocate = (vmid: number, mib: number) =>
    services.storage.allocate('thin', { vmid, format: 'raw', size: mib * 1024 ** 2 });
  const disk = { key: 'scsi0', volid: await allocate(100, 4) };
  const filler = await services.storage.path(await allocate(101, 100));
  const fillTo = (percent: number) =>
    run('dd', ['if=/dev/zero', `of=${filler}`, 'bs=1M', `count=${percent}`, 'conv=fsync']);
  const lines: string[] = [];
  const task = testTask({ log: (line) => void lines.push(String(line)) });
  const settings = planRun({ storage: 'local' }, {}).settings(services.storage);
  const targets = new FleecingTargets(services, 100, 1, task);
  const places = {
    scratch: 'thin',
    fleecingStorages: () => fleecingStorages(services, settings, disk, 'thin', task),
  };

  await fillTo(85);
  await targets.add(disk, places);
  expect(lines.at(-1)).toMatch(/is on storage 'thin'/);
  const [poolCheck] = targets.spaceChecks;
  await fillTo(92);
  await targets.add(disk, places);
  expect(lines.join('\n')).toMatch(/92 % full.*\n.*is on storage 'local'$/);
  expect(await poolCheck?.isLow()).toBe(false);
  await fillTo(97);
  expect(await poolCheck?.isLow()).toBe(true);
});
