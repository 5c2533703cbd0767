import { expect, it } from 'vitest';
import { keysWhere, traitsOf } from './lookup.ts';

const families = (keys: readonly string[]) => [...new Set(keys.map((key) => key.replace(/\d+$/, '')))].sort();

it.each(['later', 'constructor', 'args', 'parallel0'])(
  "gives '%s' no privilege and no place in boot tests",
  (key) => {
    expect(traitsOf('qemu', key)).toEqual({});
  },
);

it('keeps the traits of numbered options, and of an option with another stored format', () => {
  expect(traitsOf('lxc', 'mp255').privileges).toEqual(['VM.Config.Disk']);
  expect(traitsOf('qemu', 'agent').privileges).toEqual(['VM.Config.Options']);
});

it.each(['qemu', 'lxc'] as const)(
  'keeps what reaches the node out of boot tests and imports (%s)',
  (type) => {
    const kept = families(keysWhere(type, ({ bootTest, imported }) => bootTest || imported));
    const unsafe = 'args dev hookscript hostpci ivshmem lxc mp net parallel scsi serial usb virtiofs'.split(
      ' ',
    );
    expect(kept.filter((key) => unsafe.includes(key))).toEqual([]);
    expect(kept).toContain('memory');
  },
);
