import { expect, test } from 'vitest';
import { cpuOption } from './save.ts';

test('reads the CPU option of a QEMU process, and never mistakes the program for it', () => {
  expect(cpuOption(['qemu', '-m', '64', '-cpu', 'kvm64,sep=on', '-cpu', 'max'])).toBe('kvm64,sep=on');
  expect(cpuOption(['qemu', '-m', '64'])).toBeUndefined();
});
