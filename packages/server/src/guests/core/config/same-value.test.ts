import { lxcNetFields } from '@ryokan/api/schema/lxc-config.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { scsiDriveFields } from '@ryokan/api/schema/qemu-drive.ts';
import { qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import { expect, test } from 'vitest';
import { differingFields } from './same-value.ts';

test.each([
  [
    qemuNetFields,
    'virtio=00:15:5d:00:09:03,bridge=vmbr0',
    'model=virtio,macaddr=00:15:5D:00:09:03,bridge=vmbr0',
    [],
  ],
  [qemuNetFields, 'virtio=00:15:5d:00:09:03', 'virtio=00:15:5D:00:09:03,link_down=1', ['link_down']],
  [qemuNetFields, 'virtio=00:15:5d:00:09:03,firewall=0', 'virtio=00:15:5d:00:09:03', []],
  [qemuNetFields, 'virtio=00:15:5d:00:09:03', 'virtio=00:15:5d:00:09:04', ['macaddr']],
  [
    qemuNetFields,
    'virtio=00:15:5d:00:09:03,bridge=vmbr0',
    'virtio=00:15:5d:00:09:03,bridge=VMBR0',
    ['bridge'],
  ],
  [
    lxcNetFields,
    'name=eth0,hwaddr=bc:24:11:00:00:01,ip6=2001:DB8::1/64',
    'name=eth0,hwaddr=BC:24:11:00:00:01,ip6=2001:db8::1/64',
    [],
  ],
  [scsiDriveFields, 'local:100/a.raw,iothread=0,media=disk', 'local:100/a.raw', []],
  [scsiDriveFields, 'local:100/a.raw,ssd=1', 'local:100/a.raw', ['ssd']],
])('differingFields case %# compares by meaning: %s, %s', (fields, first, other, expected) => {
  const parse = (text: string) => parsePropertyString(fields, text) as Record<string, unknown>;
  expect(differingFields(fields, parse(first), parse(other))).toEqual(expected);
});
