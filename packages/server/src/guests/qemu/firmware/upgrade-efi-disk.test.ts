import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ovmfFolder } from '../qemu-facts.ts';
import { hasLegacyFirmware } from './efi-disk.ts';
import { withVariablesOf } from './upgrade-efi-disk.ts';

const template = (name: string) => readFileSync(join(ovmfFolder, `${name}.fd`));

test('replaces the variables of a 4 MB store and keeps its headers', ({ skip }) => {
  skip(!hasLegacyFirmware(), 'Debian 13 has no UEFI firmware of 2 MB');
  const empty = template('OVMF_VARS_4M');
  const keys = template('OVMF_VARS.ms');
  const merged = withVariablesOf(keys, empty) ?? Buffer.alloc(0);
  expect(merged.includes(Buffer.from('KEK', 'utf16le'))).toBe(true);
  expect(merged.subarray(100, 0xe000).equals(keys.subarray(100, 0xe000))).toBe(true);
  expect(withVariablesOf(template('OVMF_VARS'), merged)?.equals(empty)).toBe(true);
});

test('keeps the variables of a source that already is a 4 MB store', () => {
  const keys = template('OVMF_VARS_4M.ms');
  // This byte is beyond the end of a 2 MB store.
  keys[0x3_00_00] = 0;
  expect(withVariablesOf(keys, template('OVMF_VARS_4M'))?.equals(keys)).toBe(true);
});

test('rejects a source that is blank or truncated', () => {
  const target = template('OVMF_VARS_4M');
  expect(withVariablesOf(Buffer.alloc(0xe000), target)).toBeUndefined();
  expect(withVariablesOf(target.subarray(0, 0x2_00_00), target)).toBeUndefined();
});
