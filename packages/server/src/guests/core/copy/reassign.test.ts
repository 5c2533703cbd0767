/** @module-tag safety */
import { expect, onTestFinished, test } from 'vitest';
import { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { updateBackupState } from '../../../backup/core/guest-state.ts';
import { run } from '../../../host/process/exec.ts';
import { testTask } from '../../../node/testing/services.ts';
import { qemuDriver } from '../../qemu/driver.ts';
import { readGuest, registerGuest } from '../guest-store.ts';
import { assertCanSnapshot } from '../snapshots/snapshot.ts';
import type { CopyPlan, NewVolume } from './copy-plan.ts';
import { moveVolume, switchConfig } from './move.ts';
import { planReassign, reassignDisk } from './reassign.ts';
import { planTemplateConversion } from './template.ts';

test('refuses to reassign, snapshot or convert a disk only while it depends on the backup of a live restore', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { store, storage } = bed.services;
  const volid = await storage.allocate('local', { vmid: 100, format: 'qcow2', size: 1024 ** 2 });
  await registerGuest(store, 'qemu', 'pve1', 100, `scsi0: ${volid}\n`, 'test');
  await registerGuest(store, 'qemu', 'pve1', 200, 'cores: 1\n', 'test');
  await updateBackupState(store, 100, {
    liveRestore: { archive: 'local:backup/a', digest: '', volumes: [volid] },
  });
  const plan = () => planReassign(bed.services, qemuDriver, { vmid: 100, disk: 'scsi0', targetVmid: 200 });
  const snapshot = () => assertCanSnapshot(bed.services, qemuDriver, 100, 'before');
  const convert = () => planTemplateConversion(bed.services, qemuDriver, 100);
  expect(await plan()).toMatchObject({ volid });
  await snapshot();
  await convert();

  const backing =
    'json:{"driver":"raw","file":{"driver":"nbd","server":{"type":"unix","path":"100.restore"}}}';
  await run('qemu-img', [
    'create',
    '-f',
    'qcow2',
    '-u',
    '-F',
    'raw',
    '-b',
    backing,
    await storage.path(volid),
    '1M',
  ]);
  for (const check of [plan, snapshot, convert])
    await expect(check()).rejects.toThrow('qmrestore local:backup/a 100 --live-restore 1');
}, 120_000);

test('removes the old name of a reassigned disk from the unused disks of other guests', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const { store, storage } = bed.services;
  const volid = await storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  const unused = `unused0: ${volid}\n`;
  const configs = { 100: `scsi0: ${volid}\n`, 200: unused, 300: unused, 400: `lock: backup\n${unused}` };
  for (const [vmid, text] of Object.entries(configs))
    await registerGuest(store, 'qemu', 'pve1', Number(vmid), text, 'test');
  const warnings: string[] = [];
  const task = testTask({
    ...{ log() {}, undo() {}, keep() {} },
    warn: (line: unknown) => void warnings.push(String(line)),
    user: 'root@pam',
  });
  await reassignDisk(bed.services, qemuDriver, { vmid: 100, disk: 'scsi0', targetVmid: 200 }, task);
  const keysOf = (vmid: number) => Object.keys(readGuest(store, 'qemu', 'pve1', vmid).file.properties);
  expect([100, 200, 300].map(keysOf)).toEqual([[], ['scsi0'], []]);
  expect(warnings).toEqual([expect.stringContaining("'unused0' of guest 400")]);
}, 120_000);

test.each([true, false])(
  "a move with delete=%s updates the unused disks of the volume's owner",
  async (removes) => {
    const bed = await Testbed.make();
    onTestFinished(() => bed.cleanup());
    const { store, storage } = bed.services;
    const allocate = (vmid: number) => storage.allocate('local', { vmid, format: 'raw', size: 1024 ** 2 });
    const [volid, target] = [await allocate(100), await allocate(200)];
    await registerGuest(store, 'qemu', 'pve1', 100, `unused0: ${volid}\n`, 'test');
    await registerGuest(store, 'qemu', 'pve1', 200, `scsi0: ${volid}\n`, 'test');
    const task = testTask({ ...{ log() {}, warn() {}, undo() {}, keep() {} }, user: 'root@pam' });
    const copy = { source: { volid }, storage: 'local' } as CopyPlan;
    const steps = {
      plan: async () => copy,
      move: () =>
        switchConfig(bed.services, qemuDriver, 200, copy, { volid: target, size: 0 } as NewVolume, 'test'),
      limitFor: () => undefined,
    };
    await moveVolume(
      bed.services,
      qemuDriver,
      { vmid: 200, disk: 'scsi0', storage: 'local', delete: removes },
      steps,
      task,
    );
    const configOf = (vmid: number) => readGuest(store, 'qemu', 'pve1', vmid).file.properties;
    expect([100, 200].map(configOf)).toEqual([removes ? {} : { unused0: volid }, { scsi0: target }]);
  },
  120_000,
);
