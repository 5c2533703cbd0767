/** @module-tag safety */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withDecompressed } from './decompress.ts';

const content = randomBytes(300_000);

test.each(['gzip', 'zstd'])('rejects a %s file whose checksum does not match', async (program) => {
  const compressed = execFileSync(program, ['--stdout'], { input: content });
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-decompress-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const path = join(folder, 'archive');
  const readAll = () => withDecompressed(path, undefined, (bytes) => bytes.read(content.length + 1));
  await writeFile(path, compressed);
  expect((await readAll()).equals(content)).toBe(true);
  // Random data is stored uncompressed, so only the checksum reveals the change.
  compressed.write('rotten', 100_000);
  await writeFile(path, compressed);
  await expect(readAll()).rejects.toThrow(/the backup is damaged/);
});
