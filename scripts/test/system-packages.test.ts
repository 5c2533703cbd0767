import { existsSync } from 'node:fs';
import * as exec from '@ryokan/server/host/process/exec.ts';
import { afterEach, expect, test, vi } from 'vitest';
import * as debian from '../build/debian.ts';
import { missingProgramPackages, readProgramPackages } from '../check/programs.ts';
import { importedTestCode, readSource } from './source-tree.ts';
import { installTestPackages, packagesOf } from './system-packages.ts';
import { quickFiles } from './tiers.ts';

afterEach(() => void vi.restoreAllMocks());

test('disables only the new servers, even if apt fails partway', async () => {
  vi.spyOn(process as { getuid(): number }, 'getuid').mockReturnValue(0);
  vi.spyOn(debian, 'missingPackages').mockResolvedValue(['slapd', 'gdisk']);
  vi.spyOn(debian, 'ensurePackages').mockRejectedValue(new Error('no space'));
  const run = vi.spyOn(exec, 'run').mockResolvedValue({ code: 0, stdout: '', stderr: '' });
  await expect(installTestPackages('all')).rejects.toThrow('no space');
  expect(run.mock.calls.map(([, args]) => `${args?.[0]} ${args?.at(-1)}`)).toEqual(
    existsSync('/bin/systemctl') ? ['disable slapd.service'] : [],
  );
});

test('the quick tier installs every program that its integration tests run', () => {
  const files = importedTestCode(quickFiles).map((path) => ({ path, text: readSource(path) }));
  const owners = readProgramPackages(readSource('packaging/programs.txt'));
  const installed = new Set(packagesOf('quick'));
  expect(missingProgramPackages(files, owners, { node: installed, tests: installed })).toEqual([]);
});
