import { expect, test } from 'vitest';
import { newConfigFile, parseConfigFile } from '../../core/config/config-file.ts';
import { keepHardware, markImportedConfig, withHardware } from './hardware-version.ts';

test('defaults to hardware version 1 when the config has no version key', () => {
  expect(withHardware({ cores: '2' })).toEqual({ cores: '2', 'hardware-version': '1' });
  expect(withHardware({ 'hardware-version': '2' })).toEqual({ 'hardware-version': '2' });
});

test('adds hardware version 2 to a Proxmox VE config and its snapshots and changes nothing else', () => {
  const text =
    '#notes\ncores: 2\n[PENDING]\ncores: 4\n\n[special:cloudinit]\nname: x\n\n[before]\ncores: 1\n';
  const { properties, pending, special, snapshots } = parseConfigFile(markImportedConfig(text), 'test');
  expect(properties).toEqual({ description: 'notes', cores: '2', 'hardware-version': '2' });
  expect(snapshots).toEqual({ before: { cores: '1', 'hardware-version': '2' } });
  expect([pending.properties, special]).toEqual([{ cores: '4' }, { cloudinit: { name: 'x' } }]);
});

test('leaves a config that already has a hardware version unchanged', () => {
  const text = 'hardware-version: 1\ncores: 2\n';
  expect(markImportedConfig(text)).toBe(text);
});

test('carries the hardware version over to a repaired config', () => {
  const repaired = newConfigFile({ cores: '2' });
  expect(keepHardware({ 'hardware-version': '2' }, repaired).properties).toEqual({
    cores: '2',
    'hardware-version': '2',
  });
  expect(keepHardware({}, repaired)).toBe(repaired);
});
