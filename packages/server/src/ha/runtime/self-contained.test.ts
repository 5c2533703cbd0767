/** @module-tag safety */
import { expect, test } from 'vitest';
import { dataPaths } from '../../host/paths.ts';
import { testServices } from '../../node/testing/services.ts';
import { isSelfContained } from './self-contained.ts';

const vm =
  'scsi0: lvmthin:vm-100-disk-0\nide2: none,media=cdrom\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n';
const container = 'rootfs: lvmthin:vm-100-disk-0\nnet0: name=eth0,bridge=vmbr0\n';

test.each([
  ['a VM on a local disk', 'qemu', vm, true],
  ['a container on a local disk', 'lxc', container, true],
  ['a disk on Ceph', 'qemu', `${vm}scsi1: rbd:vm-100-disk-1\n`, false],
  ['a pending disk on Ceph', 'qemu', `${vm}[PENDING]\nscsi1: rbd:vm-100-disk-1\n`, false],
  ['a host disk', 'qemu', `${vm}scsi1: /dev/sdb\n`, false],
  ['user-mode networking', 'qemu', `${vm}net1: virtio=BC:24:11:00:00:02\n`, false],
  ['its own QEMU arguments', 'qemu', `${vm}args: -netdev user,id=x\n`, false],
  ['a migration', 'qemu', `${vm}lock: migrate\n`, false],
  ['a bind mount', 'lxc', `${container}mp0: /mnt/nas,mp=/data\n`, false],
  ['its own LXC options', 'lxc', `${container}lxc.mount.entry: /mnt/nas data none bind 0 0\n`, false],
])('decides whether a guest may continue for a shutdown: %s', async (_title, type, text, expected) => {
  const config = (storage: string) => ({ storage, type: storage, properties: {} });
  const services = testServices({ paths: dataPaths('/nonexistent'), storage: { config } });
  await services.store.commit(
    [],
    [
      { path: 'vmlist/100', text: `${type} pve1\n` },
      { path: `nodes/pve1/${type === 'lxc' ? 'lxc' : 'qemu-server'}/100.conf`, text },
    ],
  );
  expect(isSelfContained(services, 100)).toBe(expected);
});
