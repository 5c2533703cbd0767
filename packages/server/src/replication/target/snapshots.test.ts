import { expect, it } from 'vitest';
import { parseConfigFile } from '../../guests/core/config/config-file.ts';
import { qemuDriver } from '../../guests/qemu/driver.ts';
import type { ReplicaOffer } from '../protocol.ts';
import { lostSnapshots } from './promote.ts';
import { replicaFor } from './receive.ts';
import type { Replica } from './replica.ts';
import { replicaSnapshots } from './snapshots.ts';

const clone = 'local:9000/base-9000-disk-0.qcow2/100/vm-100-disk-0.qcow2';
const disk = 'local:100/vm-100-disk-0.qcow2';
const memory = 'local:100/vm-100-state-two.raw';
const file = parseConfigFile(
  `parent: two
scsi0: ${clone},size=2G

[half]
parent: two
scsi0: ${clone},size=2G
snapstate: prepare
snaptime: 9

[one]
scsi0: ${clone},size=1G
snaptime: 7

[two]
parent: one
scsi0: ${clone},size=2G
snaptime: 7
vmstate: ${memory}
`,
  'x',
);
const [first, two] = [
  { name: 'one', time: 7, disks: [{ volid: disk, size: 1024 ** 3 }] },
  { name: 'two', time: 7, disks: [{ volid: disk, size: 2 * 1024 ** 3 }], memory },
];
const volumes = [
  { key: 'scsi0', volid: disk, format: 'qcow2', size: 2 * 1024 ** 3 },
  { key: 'two.vmstate', volid: memory, format: 'raw', size: 1024 },
] as const;
const offer: ReplicaOffer = {
  vmid: 100,
  volumes,
  snapshots: [first, two],
  hadGuest: false,
  isFirstRun: false,
};
const copy: Replica = {
  vmid: 100,
  moments: ['m'],
  volumes: [disk, memory],
  unfinished: [],
  snapshots: [first, two],
};

it('lists complete snapshots oldest first, using volume IDs without the clone base', () => {
  expect(replicaSnapshots(qemuDriver, file, () => true)).toEqual([first, two]);
  expect(replicaSnapshots(qemuDriver, file, (volid) => volid === disk)[1]).not.toHaveProperty('memory');
});

it('keeps an up-to-date replica unchanged', () => {
  expect(replicaFor(offer, copy, [])).toEqual(copy);
});

it('keeps existing disks complete when a new volume is added', () => {
  const before = { ...copy, volumes: [disk], snapshots: [first] };
  const now = replicaFor(offer, before, ['two.vmstate']);
  expect(now).toMatchObject({ unfinished: [memory], snapshots: [first], moments: ['m'] });
});

it('forces a disk comparison when an old snapshot must be sent again', () => {
  expect(replicaFor(offer, copy, ['two.vmstate'])).toMatchObject({ snapshots: [first], moments: [] });
  const { snapshots: _none, ...older } = copy;
  expect(replicaFor(offer, older, [])).toMatchObject({ snapshots: [], moments: [], unfinished: [] });
  // A new snapshot that reuses the name is newer than the replica, so no comparison is needed.
  const again = { ...offer, snapshots: [{ ...first, time: 8 }, two] };
  expect(replicaFor(again, copy, [])).toMatchObject({ snapshots: [two], moments: ['m'] });
});

it('treats all volumes as unfinished if a replica from an older release has no point in time', () => {
  const begun: Replica = { vmid: 100, moments: [], volumes: [disk, memory] };
  expect(replicaFor(offer, begun, []).unfinished).toEqual([disk, memory]);
});

it('lists the snapshots that were lost with a failed node', () => {
  expect(lostSnapshots(qemuDriver, file, copy)).toEqual(['half']);
  const last = { ...copy, snapshots: [first, { ...two, time: 3 }] };
  expect(lostSnapshots(qemuDriver, file, last).sort()).toEqual(['half', 'two']);
  expect(lostSnapshots(qemuDriver, file, { volumes: ['local:100/other.qcow2'] })).toEqual([]);
});
