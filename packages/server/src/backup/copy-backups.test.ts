import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Testbed } from '../api/handlers/storage/storage-testbed.ts';
import type { TaskContext } from '../tasks/task.ts';
import { copyBackups } from './copy-backups.ts';

test('warns that the archives of a storage without deduplication are not copied', async ({
  onTestFinished,
}) => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const path = await mkdtemp(join(tmpdir(), 'ryokan-copy-'));
  onTestFinished(() => rm(path, { recursive: true }));
  const far = { storage: 'far', type: 'dir', path, content: 'backup', deduplicate: 1 };
  expect((await bed.call('POST', '/storage', far)).status).toBe(200);
  const warnings: string[] = [];
  const task = { warn: (line: unknown) => warnings.push(String(line)) } as unknown as TaskContext;
  await copyBackups(bed.services, { from: 'local', to: 'far' }, task);
  expect(warnings).toEqual([expect.stringContaining('archives')]);
});
