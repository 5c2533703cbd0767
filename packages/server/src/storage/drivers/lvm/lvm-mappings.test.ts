import fs from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, test, vi } from 'vitest';
import type { DriverHost } from '../../core/driver.ts';
import * as lvmFilter from '../../hardware/san/lvm-filter.ts';
import * as lvmTools from '../../tools/lvm.ts';
import { SharedMappings } from './lvm-mappings.ts';

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

test("runs no LVM command to release a guest's volume whose LUN has no path", async () => {
  const sysfs: Record<string, string> = { name: 'san-vm--100--disk--0', uuid: 'LVM-abc', size: '8' };
  const files: {
    readdir(path: string): Promise<string[]>;
    readFile(path: string, encoding: 'utf8'): Promise<string>;
  } = fs;
  vi.spyOn(files, 'readdir').mockResolvedValue(['dm-0']);
  vi.spyOn(files, 'readFile').mockImplementation(async (path) => sysfs[path.split('/').at(-1) ?? ''] ?? '');
  syncBuiltinESMExports();
  const check = vi.spyOn(lvmFilter, 'assertMappingsReachable').mockImplementation(() => {
    throw new Error('the LUN has no working path');
  });
  vi.spyOn(lvmTools, 'lvmReport').mockRejectedValue(new Error('LVM has waited for the LUN'));
  await expect(new SharedMappings('san', partial<DriverHost>({})).release(100)).rejects.toThrow(
    'no working path',
  );
  expect(check).toHaveBeenCalledWith([sysfs.name]);
});
