/**
 * Tests that config files in the format of Proxmox VE 8 and 9 (hand-written, in test/fixtures/pve-config) are
 * parsed, validated and written back byte for byte, including unknown keys.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { parseConfigFile, serializeConfigFile } from './core/config/config-file.ts';
import { readQemuConfig } from './qemu/config.ts';
import { mergeChange, parseVmConfigChange } from './qemu/config-change.ts';

const folder = fileURLToPath(new URL('../../../../test/fixtures/pve-config', import.meta.url));
const files = readdirSync(folder);
const read = (name: string) => readFileSync(join(folder, name), 'utf8');

describe.each(files)('%s', (name) => {
  const text = read(name);
  const file = parseConfigFile(text, name);

  it('round-trips byte for byte', () => {
    expect(serializeConfigFile(file)).toBe(text);
  });

  it('has no invalid values or unexpected unknown keys', () => {
    for (const properties of [file.properties, ...Object.values(file.snapshots)]) {
      const { invalid, unknown } = readQemuConfig(properties);
      expect(invalid).toEqual({});
      expect(unknown.filter((key) => key !== 'future-option')).toEqual([]);
    }
  });

  it('keeps all other lines when one option is changed', () => {
    const changed = mergeChange(file, parseVmConfigChange({ onboot: true }), false);
    const lines = serializeConfigFile(changed).split('\n');
    const missing = text.split('\n').filter((line) => line !== 'onboot: 0' && !lines.includes(line));
    expect(missing).toEqual([]);
    expect(lines).toContain('onboot: 1');
  });
});
