import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { salvageConfigFile } from '../../core/config/config-file.ts';
import { salvageDrive } from '../drive-value.ts';
import { configKeyForReleasedDevice } from '../hotplug/follow-up.ts';
import { subjectOf } from '../lifecycle/start-failure.ts';
import { failingDiskText, hasSpaceToResume } from './guest-warning.ts';
import { BlockErrors, canResumeAfterNoSpace, keyOfDevice } from './io-errors.ts';

const mib = 1024 * 1024;
const event = (data: Record<string, string | boolean>, time = Date.now()) => ({
  event: 'BLOCK_IO_ERROR',
  data,
  time,
});
const full = {
  'node-name': 'drive-scsi0',
  operation: 'write',
  action: 'stop',
  nospace: true,
  reason: 'full',
};

test('keeps a pausing disk error until the VM resumes, and expires the errors of a removed disk', () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-errors-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const errors = new BlockErrors(join(folder, 'errors'));
  errors.record(event(full));
  errors.record(event({ ...full, 'node-name': 'drive-virtio1-2', action: 'report', nospace: false }));
  errors.record(event({ ...full, 'node-name': 'drive-ide2', action: 'report' }, Date.now() - 11 * 60_000));
  errors.record(event({ 'node-name': '#block123' }));
  errors.reconcile([]);
  expect([...errors.current().keys()]).toEqual(['scsi0', 'virtio1']);
  errors.resumed();
  expect([...errors.current().keys()]).toEqual(['virtio1']);
});

test.each([
  ['scsi1', 'scsi1'],
  ['/machine/peripheral/scsi10/whatever', 'scsi10'],
  ['/machine/peripheral/virtio0/virtio-backend', 'virtio0'],
  ['/machine/unattached/device[3]', undefined],
])('finds the drive key for device path %s', (device, key) => {
  expect(keyOfDevice(device)).toBe(key);
});

test('resumes a paused VM only if it paused solely for lack of space and enough space is free again', () => {
  const disk = { key: 'scsi0', operation: 'write', reason: 'full', noSpace: true, paused: true };
  const small = (free: number) => ({ ...disk, storage: { name: 's', space: { free, total: 100 * mib } } });
  expect(canResumeAfterNoSpace([small(9 * mib)])).toBe(false);
  expect(canResumeAfterNoSpace([small(10 * mib)])).toBe(true);
  expect(canResumeAfterNoSpace([small(10 * mib), { ...small(10 * mib), noSpace: false }])).toBe(false);
  expect(canResumeAfterNoSpace([{ ...disk, storage: { name: 's' } }])).toBe(false);
  expect(canResumeAfterNoSpace([{ ...small(10 * mib), paused: false }])).toBe(false);
  expect(hasSpaceToResume({ free: 64 * mib, total: 1e15 })).toBe(true);
  expect(hasSpaceToResume({ free: 63 * mib, total: 1e15 })).toBe(false);
});

test('names the unavailable storage in the disk warning', () => {
  const disk = { key: 'scsi0', volid: 'nas:1/a.qcow2', operation: 'read', reason: 'gone', noSpace: false };
  const text = String(failingDiskText({ ...disk, paused: true, storage: { name: 'nas' } }));
  expect(text).toMatch(
    /^disk scsi0 \(nas:1\/a\.qcow2\): cannot read: gone; storage 'nas' is not available\./,
  );
});

test.each([
  ['net0', 'net0'],
  ['virtioscsi3', 'scsi3'],
  ['dimm12', 'memory'],
  ['cpu2', 'vcpus'],
  ['balloon0', undefined],
])('finds the pending config key for released device %s', (device, key) => {
  expect(configKeyForReleasedDevice(device)).toBe(key);
});

test('extracts the drive key and path from a QEMU error line', () => {
  const line =
    '-blockdev {"node-name":"drive-scsi0","file":{"filename":"/a \\"b\\".raw"}}: Failed to get "write" lock';
  expect(subjectOf(line)).toEqual({ key: 'scsi0: ', path: '/a "b".raw' });
  expect(subjectOf('out of memory')).toEqual({ key: '', path: '' });
});

test('salvages the volume from a drive value with invalid options', () => {
  const volid = 'local:100/vm-100-disk-0.qcow2';
  expect(salvageDrive('scsi0', `${volid},iops=fast,size=1G`)).toEqual({ file: volid });
  expect(salvageDrive('ide2', `file=${volid},what=1,media=cdrom`)).toMatchObject({
    file: volid,
    media: 'cdrom',
  });
  expect(salvageDrive('scsi0', 'iops=fast')).toBeUndefined();
});

test('salvages the valid lines of a damaged config and reports each bad line', () => {
  const { file, problems } = salvageConfigFile(
    'cores: 2\nnonsense\nlock: backup\ncores: 3\n[??]\nname: lost\n[PENDING]\ncores: 4\n',
  );
  expect({ ...file.properties }).toEqual({ cores: '2', lock: 'backup' });
  expect({ ...file.pending.properties }).toEqual({ cores: '4' });
  expect(problems.map(({ line }) => line)).toEqual([2, 4, 5]);
});
