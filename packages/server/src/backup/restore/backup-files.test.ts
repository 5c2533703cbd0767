import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { msg } from '@ryokan/api/text.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { sevenZip } from '../../storage/sources/uploads/seven-zip.ts';
import { strategyFor } from '../strategies.ts';
import { saveBackupPath } from './backup-files.ts';

test.each([false, true])('adds the warning about a file system to the archive (tar: %s)', async (asTar) => {
  const spool = await mkdtemp(join(tmpdir(), 'ryokan-download-'));
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await rm(spool, { recursive: true });
  });
  const backup = 'vzdump-qemu-100-2026_12_01-01_00_00.vma';
  const warning = msg`[backup.badPath] not a path in a backup`;
  const { files } = strategyFor(backup);
  vi.spyOn(files, 'list').mockResolvedValue([{ name: 'etc', type: 'folder', size: 0 }]);
  vi.spyOn(files, 'extract').mockResolvedValue({ warning });
  const location = { backup, place: 'drive-scsi0/1/etc', signal: new AbortController().signal };
  const saved = await saveBackupPath({ run: spool, spool }, location, asTar);
  expect(saved.warning).toBe(warning);
  const { stdout } = await run(sevenZip(), ['x', '-so', '-r', join(spool, saved.file), 'RYOKAN-WARNING.txt']);
  expect(stdout).toBe(`${warning}\n`);
});

test('refuses a path that two files are listed under, instead of returning the wrong one', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const backup = 'vzdump-qemu-100-2026_12_01-01_00_00.vma';
  const file = { name: 'a_b', type: 'file', size: 6 } as const;
  vi.spyOn(strategyFor(backup).files, 'list').mockResolvedValue([file, file]);
  const location = { backup, place: 'drive-scsi0/1/a_b', signal: new AbortController().signal };
  await expect(saveBackupPath({ run: tmpdir(), spool: tmpdir() }, location, false)).rejects.toThrow(
    'Download their folder',
  );
});
