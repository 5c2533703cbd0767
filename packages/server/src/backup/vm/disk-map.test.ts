import { expect, it } from 'vitest';
import { configForBackup, configFromBackup } from './disk-map.ts';

const disks = [
  { key: 'scsi0', device: 'drive-scsi0', storage: 'local', format: 'qcow2' },
  { key: 'efidisk0', device: 'drive-efidisk0', storage: '', format: '' },
];

it('keeps the description and options but omits the lock, snapshot parent and unused disks', () => {
  const properties = {
    description: 'first\n100 %: #1',
    memory: '512',
    lock: 'backup',
    parent: 'before',
    unused0: 'local:100/vm-100-disk-9.raw',
    scsi0: 'local:100/vm-100-disk-0.qcow2,size=4G',
  };
  const text = configForBackup(properties, disks);
  expect(text).toContain(
    '\n#qmdump#map:scsi0:drive-scsi0:local:qcow2:\n#qmdump#map:efidisk0:drive-efidisk0:::\n',
  );
  const { lock: _lock, parent: _parent, unused0: _unused, ...kept } = properties;
  expect(configFromBackup(text)).toEqual({ properties: kept, disks, problems: [] });
});

it('parses a config from another node and reports its invalid lines', () => {
  const text =
    '#my%20vm\nbootdisk: scsi0\nodd line\n#qmdump#map:virtio1:drive-virtio1:ceph:raw:\n[old]\nmemory: 1\n';
  expect(configFromBackup(text)).toEqual({
    properties: { description: 'my vm', bootdisk: 'scsi0' },
    disks: [{ key: 'virtio1', device: 'drive-virtio1', storage: 'ceph', format: 'raw' }],
    problems: ["line 3: 'odd line' does not have the form 'key: value'"],
  });
});

it('restores the hardware version from a comment or an option', () => {
  const properties = { description: 'web', 'hardware-version': '2', memory: '512' };
  const text = configForBackup(properties, disks);
  expect(text.split('\n').filter((candidate) => candidate.includes('hardware'))).toEqual([
    '#qmdump#hardware-version: 2',
  ]);
  expect(configFromBackup(text.replace('#qmdump#hardware', 'hardware')).properties).toEqual(properties);
  expect(configFromBackup(text)).toEqual({ properties, disks, problems: [] });
});

it.each([
  ['interface-names', 'net0=ens192'],
  ['ci-instance', `${'a'.repeat(40)}:${'b'.repeat(40)}`],
])('stores %s in a comment that Proxmox VE ignores', (key, value) => {
  const properties = { memory: '512', [key]: value };
  const text = configForBackup(properties, []);
  expect(text).toBe(`memory: 512\n#qmdump#${key}: ${value}\n`);
  expect(configFromBackup(text).properties).toEqual(properties);
});

it.each([
  ['creation-qemu=10.0.2,rdrand=1,ctime=5,rtime=6,uid=a', ['meta: creation-qemu=10.0.2,ctime=5']],
  ['rtime=6,uid=a', []],
  ['ctime=5', ['meta: ctime=5']],
])('shows Proxmox VE 9.2 only the members of meta that it knows, and restores all of %s', (meta, visible) => {
  const text = configForBackup({ meta }, []);
  expect(text.split('\n').filter((line) => line && !line.startsWith('#qmdump#'))).toEqual(visible);
  expect(configFromBackup(text)).toEqual({ properties: { meta }, disks: [], problems: [] });
});
