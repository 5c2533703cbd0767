import { expect, test } from 'vitest';
import { newConfigFile, parseConfigFile } from '../../core/config/config-file.ts';
import { keepHardware, markForeignConfig, withHardware } from './hardware-version.ts';

test('a document that says nothing is older than hardware versions', () => {
  expect(withHardware({ cores: '2' })).toEqual({ cores: '2', 'hardware-version': '1' });
  expect(withHardware({ 'hardware-version': '2' })).toEqual({ 'hardware-version': '2' });
});

test('a configuration from Proxmox VE gets its hardware, in each of its snapshots too, and stays as it is otherwise', () => {
  const text =
    '#notes\ncores: 2\n[PENDING]\ncores: 4\n\n[special:cloudinit]\nname: x\n\n[before]\ncores: 1\n';
  const { properties, pending, special, snapshots } = parseConfigFile(markForeignConfig(text), 'test');
  expect(properties).toEqual({ description: 'notes', cores: '2', 'hardware-version': '2' });
  expect(snapshots).toEqual({ before: { cores: '1', 'hardware-version': '2' } });
  expect([pending.properties, special]).toEqual([{ cores: '4' }, { cloudinit: { name: 'x' } }]);
});

test('one that Ryokan wrote keeps what it says', () => {
  const text = 'hardware-version: 1\ncores: 2\n';
  expect(markForeignConfig(text)).toBe(text);
});

test('a repaired document keeps the hardware of the one before', () => {
  const repaired = newConfigFile({ cores: '2' });
  expect(keepHardware({ 'hardware-version': '2' }, repaired).properties).toEqual({
    cores: '2',
    'hardware-version': '2',
  });
  expect(keepHardware({}, repaired)).toBe(repaired);
});
