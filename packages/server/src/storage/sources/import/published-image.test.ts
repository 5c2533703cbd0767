/** Tests which layers of a published file are unpacked. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { withPublishedImage } from './published-image.ts';

vi.setConfig({ testTimeout: 120_000 });

test('unpacks a .tgz archive if the format of its disk is stated', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'published-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, 'data.bin'), 'content');
  const path = join(folder, 'data.tgz');
  await run('tar', ['-czf', path, '-C', folder, 'data.bin']);
  const content = await withPublishedImage(
    { name: 'data.tgz', path, format: 'qcow2' },
    { scratchPath: async () => join(folder, 'scratch'), signal: new AbortController().signal },
    (image) => readFile(image.path, 'latin1'),
  );
  expect(content).toBe('content');
});
