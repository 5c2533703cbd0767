import { type FileHandle, mkdtemp, open, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { copyFile } from './staging.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-staging-'));
});
afterAll(() => rm(folder, { recursive: true }));

test('copyFile copies every byte even if the first chunk is read immediately', async ({ onTestFinished }) => {
  // Hundreds of syncs would take minutes on a busy disk.
  const handle = await open(folder);
  await handle.close();
  const sync = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'sync').mockResolvedValue();
  onTestFinished(() => sync.mockRestore());
  const source = join(folder, 'source');
  const bytes = Buffer.from('content');
  await writeFile(source, bytes);
  // Repeat the copy to expose a race: the first chunk is lost if it is read before the target file is open.
  // The race would affect about one copy in fifty.
  for (let i = 0; i < 300; i++) {
    const target = join(folder, `target-${i}`);
    const progress: number[] = [];
    await copyFile(source, target, { onProgress: (fraction) => progress.push(fraction) });
    expect((await readFile(target)).equals(bytes)).toBe(true);
    expect(progress.at(-1)).toBe(1);
    await rm(target);
  }
}, 60_000);
