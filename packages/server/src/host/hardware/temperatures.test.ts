import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readTemperatures } from './temperatures.ts';

it('lists working sensors in order, without unset limits', async () => {
  const root = mkdtempSync(join(tmpdir(), 'ryokan-hwmon-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const addChip = (folder: string, device: string, files: Record<string, string | number>) => {
    mkdirSync(join(root, folder));
    symlinkSync(`../../${device}`, join(root, folder, 'device'));
    for (const [name, value] of Object.entries(files)) writeFileSync(join(root, folder, name), `${value}\n`);
  };
  addChip('hwmon10', 'nvme0', {
    name: 'nvme',
    temp1_input: 38_850,
    temp1_max: 65_261_850,
    temp1_crit: 84_850,
  });
  addChip('hwmon2', '0000:00:18.3', { name: 'k10temp', temp1_input: 51_000, temp1_label: 'Tctl' });
  addChip('hwmon3', 'it87.656', {
    name: 'it8728',
    temp1_input: -128_000,
    temp2_input: 40_000,
    temp2_fault: 1,
  });
  mkdirSync(join(root, 'hwmon3/temp3_input'));
  expect(await readTemperatures(root)).toEqual([
    { chip: 'k10temp 0000:00:18.3', sensor: 'Tctl', celsius: 51 },
    { chip: 'nvme0', sensor: 'temp1', celsius: 38.9, critical: 84.9 },
  ]);
  expect(await readTemperatures(join(root, 'absent'))).toEqual([]);
});
