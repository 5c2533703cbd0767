import { qemuConfigFields } from '@ryokan/api/schema/qemu-config.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';
import { describe, expect, it } from 'vitest';
import {
  findInvalidVariableLine,
  optionRows,
  osTypes,
  readHotplug,
  readStartup,
  variableLines,
  variablesOf,
  writeStartup,
} from './option-list.ts';

const fields = qemuConfigFields as Record<string, TSchema>;

describe('option list', () => {
  it("lists only options that the API defines, with the schema's defaults for flags", () => {
    for (const row of optionRows) {
      const schema = fields[row.key];
      expect(schema, row.key).toBeDefined();
      if (row.option.kind === 'flag' && schema?.default !== undefined) {
        expect([row.key, schema.default]).toEqual([row.key, row.option.preset]);
      }
    }
  });
  it('offers every OS type', () => {
    expect(osTypes.map((osType) => osType.value).sort()).toEqual(
      [...((fields.ostype?.enum ?? []) as string[])].sort(),
    );
  });
});

describe('startup order', () => {
  it('parses the short and long forms, and omits empty fields when serializing', () => {
    expect(readStartup('3')).toEqual({ order: '3', up: '', down: '' });
    expect(readStartup('order=2,up=30')).toEqual({ order: '2', up: '30', down: '' });
    expect(readStartup(undefined)).toEqual({ order: '', up: '', down: '' });
    expect(writeStartup({ order: ' 1', up: '', down: '60' })).toBe('order=1,down=60');
  });
});

describe('hotplug', () => {
  it('parses the default, "0" and an explicit feature list', () => {
    expect(readHotplug(undefined)).toEqual(['network', 'disk', 'usb']);
    expect(readHotplug('0')).toEqual([]);
    expect(readHotplug('cpu,memory')).toEqual(['cpu', 'memory']);
  });
});

describe('environment variables', () => {
  it('converts to and from one variable per line, and finds invalid lines', () => {
    expect(variableLines('A=1\0B=x y')).toBe('A=1\nB=x y');
    expect(variableLines(undefined)).toBe('');
    expect(variablesOf('A=1\n\nB=x y\n')).toBe('A=1\0B=x y');
    expect(findInvalidVariableLine('A=1\n\nB=\n')).toBeUndefined();
    expect(findInvalidVariableLine('A=1\nB x')).toBe('B x');
  });
});
