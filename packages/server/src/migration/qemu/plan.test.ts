/** @module-tag safety */
import { expect, test } from 'vitest';
import { parseConfigFile } from '../../guests/core/config/config-file.ts';
import { planVmMigration } from './plan.ts';

const plan = (text: string, { running = false, force = false } = {}) =>
  planVmMigration({
    services: {},
    guest: { vmid: 100, config: parseConfigFile(text, '100.conf'), isRunning: () => running },
    request: { online: true, force },
  } as never);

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
