import { checkValue } from '@ryokan/api/check-value.ts';
import { qemuConfigFields } from '@ryokan/api/schema/qemu-config.ts';
import { expect, test } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { describeIgnoredContainerMembers, requireLxcConfig } from '../../lxc/config.ts';
import { completeNetDevice } from '../../lxc/net-device.ts';
import { formatVolume, parseVolume } from '../../lxc/volumes/volume-value.ts';
import { describeIgnoredVmMembers, requireQemuConfig } from '../../qemu/config.ts';
import { formatDrive, parseDrive } from '../../qemu/drive-value.ts';
import { withNewMac } from '../../qemu/lifecycle/create.ts';

const disk = 'local:100/vm-100-disk-0.raw';

test('accepts later members in the disks and network devices of a VM, and names them', () => {
  const properties = { scsi0: `${disk},later=x`, net0: 'virtio,later=1,newer=2', sata0: disk };
  expect(requireQemuConfig(properties, 100)).toEqual(properties);
  expect(describeIgnoredVmMembers(properties).map(String)).toEqual([
    "scsi0: this version does not know 'later=x', so it has no effect",
    "net0: this version does not know 'later=1,newer=2', so it has no effect",
  ]);
});

test('accepts later members in the volumes and network devices of a container', () => {
  const properties = { rootfs: `${disk},later=x`, mp0: `${disk},mp=/a,later=x`, net0: 'name=eth0,later=1' };
  expect(requireLxcConfig(properties, 100)).toEqual(properties);
  expect(describeIgnoredContainerMembers(properties)).toHaveLength(3);
});

test('keeps later members when a resize or a clone rewrites the value', () => {
  const store = new MemoryStore();
  const stored = `${disk},later=x,size=1G`;
  const resized = `${disk},size=2G,later=x`;
  expect(formatDrive('scsi0', { ...parseDrive('scsi0', stored), size: '2G' })).toBe(resized);
  expect(formatVolume('rootfs', { ...parseVolume('rootfs', stored), size: '2G' })).toBe(resized);
  expect(withNewMac('virtio,later=1', store)).toMatch(/^virtio=[0-9A-F:]+,later=1$/);
  expect(completeNetDevice('net0', 'name=eth0,later=1', store)).toMatch(/,later=1$/);
});

test.each([
  ['a misspelling', { net0: 'virtio,tga=5' }],
  ['a member of another bus', { sata0: `${disk},ro=1` }],
  ['encryption', { scsi0: `${disk},encryption=on` }],
  ['network isolation', { net0: 'virtio,isolated=1' }],
  ['an unknown value', { scsi0: `${disk},format=later` }],
  ['an unknown model', { net0: 'later=BC:24:11:00:00:01,bridge=vmbr0' }],
  ['a member of another kind of device', { hostpci0: '00:01.0,later=1' }],
])('does not start a VM by ignoring %s', (_title, properties) => {
  expect(() => requireQemuConfig(properties, 100)).toThrow('invalid values');
});

test('rejects unknown members in API parameters', () => {
  expect(String(checkValue(qemuConfigFields.scsi0, 'local:1,later=x').error)).toContain('later');
});
