import { expect, it } from 'vitest';
import { bootNeedsOf, bootSectorBytes } from './boot-sectors.ts';

const esp = 'C12A7328-F81F-11D2-BA4B-00A0C93EC93B';
const reserved = 'E3C9E316-0B5C-4DB8-817D-F92DF00215AE';
const data = 'EBD0A0A2-B9E5-4433-87C0-68B6B72699C7';

it.each([
  ['a UEFI-only appliance', '', [esp], { efi: true, windows: false }],
  ['a hybrid cloud image', 'GRUB', [esp, data], { efi: false, windows: false }],
  ['Windows', 'code', [esp, reserved, data], { efi: true, windows: true }],
  ['Windows after mbr2gpt', 'Invalid partition table', [data, esp], { efi: true, windows: true }],
  ['a data disk', '', [data], { efi: false, windows: false }],
])('infers the firmware and system of %s from its GPT', (_name, code, types, needs) => {
  const start = Buffer.alloc(bootSectorBytes);
  start.write(code);
  start.write('\x55\xaaEFI PART', 510, 'latin1');
  for (const [index, type] of types.entries()) {
    const groups = type.split('-').map((group) => Buffer.from(group, 'hex'));
    for (const group of groups.slice(0, 3)) group.reverse();
    Buffer.concat(groups).copy(start, 1024 + index * 128);
  }
  expect(bootNeedsOf(start)).toEqual(needs);
});
