import { expect, test } from 'vitest';
import { isolatedVmConfig } from './isolated-config.ts';

const common = { hookscript: 'local:snippets/hook.sh', onboot: '1', protection: '1', 'future-option': '1' };

test('a temporary VM gets restored disks and ISO images, but no resources of the node', () => {
  const allowed = {
    memory: '512',
    bios: 'ovmf',
    scsi0: 'local:100/vm-100-disk-0.raw',
    ide0: 'local:100/vm-100-cloudinit.qcow2,media=cdrom',
    ide2: 'local:iso/a.iso,media=cdrom',
  };
  const original = {
    ...common,
    ...allowed,
    args: '-drive file=/srv/live.raw',
    net0: 'virtio,bridge=vmbr0',
    scsi1: '/dev/sdb,backup=0',
    scsi2: 'local:100/vm-100-disk-1.raw,backup=0',
    sata0: '/srv/live.raw',
    ide1: 'cdrom,media=cdrom',
    serial0: '/dev/ttyS0',
    parallel0: '/dev/parport0',
    usb0: 'host=1-1',
    hostpci0: '01:00.0',
    virtiofs0: 'share',
    ivshmem: 'size=1',
    unused0: 'local:100/vm-100-disk-2.raw',
  };
  expect(isolatedVmConfig(original, ['scsi0'])).toEqual({
    ...allowed,
    ide1: 'none,media=cdrom',
    serial0: 'socket',
  });
});
