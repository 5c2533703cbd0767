import { mkdir, mkdtemp, open, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../host/process/exec.ts';
import type { StoredBackup } from '../../storage/datastore/datastore.ts';
import { FixedIndex, sha256 } from '../../storage/datastore/index-file.ts';
import * as imageProgram from '../core/files/image-program.ts';
import { vmFiles } from './vm-files.ts';

const { signal } = new AbortController();

/** Returns a backup whose disk has only the file `etc/NAME`, with its name as the content. */
async function backupWith(scratch: string, name: string): Promise<StoredBackup> {
  const [tree, image] = [join(scratch, name), join(scratch, `${name}.img`)];
  await mkdir(join(tree, 'etc'), { recursive: true });
  await writeFile(join(tree, 'etc', name), name);
  await run('mke2fs', ['-q', '-t', 'ext4', '-d', tree, image, '4M']);
  const data = await readFile(image);
  const index = new FixedIndex(data.length, sha256(data));
  return partial<StoredBackup>({
    name: 'vm/100/2026-01-01T00:00:00Z',
    files: [partial({ filename: 'drive-scsi0.img.fidx', csum: index.checksum() })],
    index: async () => index.encode(0),
    chunk: async () => data,
    zeros: () => [],
  });
}

test('scans a file system once, and tells backups with the same name apart', async () => {
  const scratch = await mkdtemp(join(tmpdir(), 'ryokan-vm-files-'));
  const runs = vi.spyOn(imageProgram, 'runOnImage');
  onTestFinished(() => rm(scratch, { recursive: true }));
  for (const name of ['first', 'second']) {
    const backup = await backupWith(scratch, name);
    const at = (path: string) => ({ backup, place: `drive-scsi0/disk/${path}`, signal });
    runs.mockClear();
    expect(await vmFiles.list(scratch, at(''))).toContainEqual(expect.objectContaining({ name: 'etc' }));
    expect(await vmFiles.list(scratch, at('etc'))).toMatchObject([{ name, type: 'file', size: name.length }]);
    expect(runs).toHaveBeenCalledOnce();
    await using file = await open(join(scratch, 'out'), 'w');
    await vmFiles.extract(scratch, at(`etc/${name}`), { file: file.fd });
    expect(await readFile(join(scratch, 'out'), 'utf8')).toBe(name);
  }
}, 120_000);
