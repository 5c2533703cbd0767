import { existsSync } from 'node:fs';
import * as exec from '@ryokan/server/host/process/exec.ts';
import { afterEach, expect, test, vi } from 'vitest';
import * as debian from '../build/debian.ts';
import { installTestPackages } from './system-packages.ts';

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
