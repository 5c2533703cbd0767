/** @module-tag safety */
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { updateBackupState } from '../../backup/core/guest-state.ts';
import { parseConfigFile } from '../../guests/core/config/config-file.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { loadGuest } from '../../guests/guest.ts';
import { run } from '../../host/process/exec.ts';
import { planVmMigration } from './plan.ts';

const plan = (text: string, { running = false, force = false } = {}) =>
  planVmMigration(
    partial({
      services: {},
      guest: { vmid: 100, config: parseConfigFile(text, '100.conf'), isRunning: () => running },
      request: { online: true, force },
    }),
  );

test.each([
  'scsi1: /dev/sdb\n',
  'scsi1: /srv/disk.raw,size=1G\n',
  'scsi1: /dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_drive-scsi1\n',
  'memory: 64\n\n[PENDING]\nscsi1: /dev/sdb\n',
])('migrates a VM with a local host disk only by force while it is stopped: %j', async (text) => {
  await expect(plan(text)).rejects.toThrow('local file/device: scsi1');
  await expect(plan(text, { running: true, force: true })).rejects.toThrow('local file/device: scsi1');
  await plan(text, { force: true });
});

test.each(['/dev/sdb,shared=1', '/dev/disk/by-id/wwn-0x5002538e40a1b2c3', '/srv/tools.iso,media=cdrom'])(
  'live-migrates a VM with the drive %s',
  async (drive) => {
    expect(await plan(`scsi1: ${drive}\n`, { running: true })).toEqual({ running: true, volumes: [] });
  },
);

test('refuses to copy a disk of an unfinished live restore, and says how to resume', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { services } = bed;
  const volid = await services.storage.allocate('local', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
  await registerGuest(services.store, 'qemu', 'pve1', 100, `scsi0: ${volid}\n`, 'test');
  await updateBackupState(services.store, 100, {
    liveRestore: { archive: 'local:backup/a', digest: '', volumes: [volid] },
  });
  const backing = ['-u', '-F', 'raw', '-b', 'json:{"driver":"null-co"}'];
  await run('qemu-img', ['create', '-f', 'qcow2', ...backing, await services.storage.path(volid), '1M']);
  const migration = { services, guest: loadGuest(services, 100), request: { target: 'pve2' } };
  await expect(planVmMigration(partial(migration))).rejects.toThrow(
    'qmrestore local:backup/a 100 --live-restore 1',
  );
}, 120_000);
