import { expect, it } from 'vitest';
import { spareControllers } from './controllers.ts';

const current = { 'hardware-version': '2', ostype: 'l26' };

it.each([
  ['scsihw0 virtioscsi1 xhci net0 ahci0', current, 'scsihw0 virtioscsi1 xhci'],
  ['virtioscsi1 virtioscsi11 scsi11', current, 'virtioscsi1'],
  ['scsihw0 scsi3 xhci usb0', current, ''],
  ['scsihw0 xhci', { ...current, scsi0: 'none,media=cdrom', usb0: 'spice' }, ''],
  ['xhci', { ...current, args: '-device qemu-xhci,id=xhci' }, ''],
  ['xhci', { ostype: 'l26' }, ''],
  ['xhci', { ostype: 'other' }, 'xhci'],
])('finds among the devices %s of a VM with %j the spare controllers "%s"', (present, properties, spare) => {
  expect(spareControllers(new Set(present.split(' ')), properties).join(' ')).toBe(spare);
});
