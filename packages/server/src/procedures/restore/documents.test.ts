/** @module-tag safety */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { restoreNodeCopy } from '../../backup/keep/node-config/restore-copy.ts';
import { newRecoveryKey, sealFile } from '../../backup/keep/node-config/sealed-file.ts';
import { markNodeRestored, markRestored, restoreConfig } from '../../config-store/backup-files.ts';
import { restoreTimeWrite } from '../../config-store/documents/restore-time.ts';
import { openSqliteStore } from '../../config-store/sqlite/store.ts';
import { update } from '../../config-store/store.ts';
import { salvageConfigFile } from '../../guests/core/config/config-file.ts';
import { guestPath, guestProperties, registerGuest } from '../../guests/core/guest-store.ts';
import { removeUnusedVolume } from '../../guests/core/undo-volume.ts';
import { dataPaths } from '../../host/paths.ts';
import { run } from '../../host/process/exec.ts';
import { expiredSnapshots } from '../../snapshot-jobs/expiry.ts';
import { InheritedVolumes } from '../../storage/deletion/inherited-volumes.ts';
import { UndoTable, undoRecords } from '../../tasks/undo.ts';
import { reviseRestoredDocuments } from './documents.ts';

const disk = 'local:100/vm-100-disk-0.raw';
const documents = (replaced: object[], deletion: string, removal: string) => ({
  'vmlist/100': 'qemu pve1\n',
  'backup-state/100.json': `${JSON.stringify({ sameDisk: true, replaced })}\n`,
  'nodes/pve1/qemu-server/100.conf': `#keep!\nunused0: ${disk}\n\n[PENDING]\ndelete: ${deletion}\n`,
  'replication.cfg': `local: 100-0\n\ttarget pve2\n\tremove_job ${removal}\n`,
});
const pending = documents([{ volume: disk, until: 1 }], '!sata0,!sata1', 'full');

async function writePending(file: string): Promise<void> {
  const store = openSqliteStore(file);
  await store.commit(
    [],
    Object.entries(pending).map(([path, text]) => ({ path, text })),
  );
  await store.close();
}

test.each(['restore-config', 'restore-node'])(
  'the first start after %s cancels the pending deletions, and later starts do not',
  async (command) => {
    const folder = await mkdtemp(join(tmpdir(), 'ryokan-restored-'));
    onTestFinished(() => rm(folder, { recursive: true }));
    const paths = dataPaths(join(folder, 'data'));
    await mkdir(paths.root);
    await writePending(join(folder, 'config.db'));
    if (command === 'restore-config') await restoreConfig(paths, join(folder, 'config.db'));
    else {
      const { text, publicKey } = newRecoveryKey();
      await run('tar', ['--create', '--gzip', `--file=${folder}/tar`, `--directory=${folder}`, 'config.db']);
      await sealFile(join(folder, 'tar'), join(folder, 'sealed'), publicKey);
      await restoreNodeCopy(join(folder, 'sealed'), text, paths.root);
    }
    const start = async () => {
      await reviseRestoredDocuments(paths, { warn() {} });
      const store = openSqliteStore(paths.configDb);
      const found = Object.fromEntries(store.list('').map(({ path, text }) => [path, text]));
      await store.close();
      return found;
    };
    const takenOver = {
      'backup-state/100.json': expect.stringMatching(/"replaced":\[\],"lineage":\{"rtime":\d+,"own":\[\]/),
      'nodes/pve1/qemu-server/100.conf': expect.stringMatching(/meta: rtime=.*delete: sata0,sata1\n/s),
    };
    expect(await start()).toEqual({
      ...documents([], 'sata0,sata1', 'local'),
      ...(command === 'restore-node' ? takenOver : {}),
      'restore-time': expect.any(String),
    });
    expect(new InheritedVolumes(paths).has(disk)).toBe(command === 'restore-node');
    await writePending(paths.configDb);
    expect(await start()).toMatchObject(pending);
  },
  60_000,
);

test('restore-node turns off the autostart of guests with shared disks, and only once', async () => {
  const paths = dataPaths(await mkdtemp(join(tmpdir(), 'ryokan-restored-')));
  onTestFinished(() => rm(paths.root, { recursive: true }));
  const store = openSqliteStore(paths.configDb);
  await store.commit([], [{ path: 'storage.cfg', text: 'dir: nas\n\tpath /nas\n\tshared 1\n' }]);
  const disks = [
    'scsi0: nas:100/vm-100-disk-0.raw',
    'ide2: nas:iso/a.iso,media=cdrom\nscsi0: local:101/vm-101-disk-0.raw',
  ];
  for (const [index, disk] of disks.entries())
    await registerGuest(store, 'qemu', 'pve1', 100 + index, `onboot: 1\n${disk}\n`, 'test');
  await store.close();
  const start = async () => {
    await markRestored(paths.root);
    await reviseRestoredDocuments(paths, { warn() {} });
    const restored = openSqliteStore(paths.configDb);
    const flags = [100, 101].map((vmid) => guestProperties(restored, 'qemu', 'pve1', vmid).onboot);
    await update(restored, guestPath('qemu', 'pve1', 100), (text = '') =>
      text.replace('onboot: 0', 'onboot: 1'),
    );
    await restored.close();
    return flags;
  };
  await markNodeRestored(paths.root);
  expect(await start()).toEqual(['0', '1']);
  expect(await start()).toEqual(['1', '1']);
}, 60_000);

test.each([
  ['at the end', ''],
  ['before another section', '\n[later]\nsnaptime: 7\n'],
])(
  'a restore cancels the expiry and the job marks of snapshots %s',
  async (_title, rest) => {
    const folder = await mkdtemp(join(tmpdir(), 'ryokan-restored-'));
    onTestFinished(() => rm(folder, { recursive: true }));
    const paths = dataPaths(join(folder, 'data'));
    await mkdir(paths.root);
    const path = 'nodes/pve1/lxc/100.conf';
    const kept = 'memory: 32\n\n[manual]\nsnaptime: 5\n\n[hourly]\nsnaptime: 6\n\n';
    const marks =
      '[special:snapshots]\nsnap-manual: snaptime=5,expire=9\nsnap-hourly: snaptime=6,job=a,uid=b\n';
    expect(expiredSnapshots(salvageConfigFile(kept + marks + rest).file, Date.now())).toHaveLength(1);
    const backup = openSqliteStore(join(folder, 'config.db'));
    await backup.commit(
      [],
      [
        { path, text: kept + marks + rest },
        { path: 'vmlist/100', text: 'lxc pve1\n' },
      ],
    );
    await backup.close();
    await restoreConfig(paths, join(folder, 'config.db'));
    await reviseRestoredDocuments(paths, { warn() {} });
    const store = openSqliteStore(paths.configDb);
    const text = store.get(path)?.text;
    await store.close();
    expect(text).toBe(kept + rest.trimStart());
  },
  60_000,
);

test.each([
  ['sets aside the volume of a task from before a restore', '00000001', [{ setAside: {} }]],
  ['removes the volume of a task from after a restore', 'FFFFFFFF', []],
])(
  'an undo %s',
  async (_title, start, remaining) => {
    const bed = await Testbed.make();
    onTestFinished(() => bed.cleanup());
    const { store, storage } = bed.services;
    const volid = await storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
    await store.commit([], [restoreTimeWrite()]);
    const table = new UndoTable();
    table.on('remove', (_args, context) => removeUnusedVolume(bed.services, volid, context));
    const upid = `deferred:UPID:pve1:00000001:00000001:${start}:qmmove:100:root@pam:`;
    await table.runAll(undoRecords([{ name: 'remove', args: {} }]), upid, () => {}, { interrupted: true });
    expect(await storage.list('local', { content: 'images' })).toMatchObject(remaining);
  },
  60_000,
);
