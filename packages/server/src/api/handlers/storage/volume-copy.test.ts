/** @module-tag safety */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Testbed } from './testing/storage-testbed.ts';

let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
});
afterEach(() => bed.cleanup());

const copy = (volid: string, target: string) =>
  bed.call('POST', `/nodes/pve1/storage/local/content/${encodeURIComponent(volid)}`, { target, delete: 1 });
const allocate = (vmid: number) =>
  bed.services.storage.allocate('local', { vmid, format: 'qcow2', size: 1024 ** 2 });

test('refuses to delete the source of a copy if it has snapshots', async () => {
  const volid = await allocate(300);
  await (await bed.services.storage.driver('local')).snapshotCreate('300/vm-300-disk-0.qcow2', 'precious');
  expect((await copy(volid, 'local:301/vm-301-disk-0.qcow2')).reason).toContain('does not include: precious');
}, 60_000);

test('refuses to copy a deduplicated backup as a file', async () => {
  const { datastore } = await bed.services.storage.driver('local');
  const backup = await datastore?.begin({ type: 'ct', vmid: 100, time: 1000 });
  await backup?.addBlob('pct.conf', Buffer.from('hostname: web\n'));
  await backup?.finish();
  const { reason } = await copy(
    `local:backup/${backup?.name}`,
    'local:backup/vzdump-lxc-100-2026_01_01-01_00_00.tar',
  );
  expect(reason).toContain('vzdump copy');
}, 60_000);

test('skips the names of missing volumes that the config refers to', async () => {
  const text = 'unused0: local:100/vm-100-disk-0.raw\nunused1: other:100/vm-100-disk-1.raw\n';
  await bed.services.store.commit([], [{ path: 'nodes/pve1/qemu-server/100.conf', text }]);
  expect(await allocate(100)).toBe('local:100/vm-100-disk-1.qcow2');
  expect(await bed.services.storage.rename(await allocate(101), 100)).toBe('local:100/vm-100-disk-2.qcow2');
}, 60_000);
