import { appendFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { watchDownload } from './download-watch.ts';

it('reports the bytes of a slow download, and aborts it only once it stalls', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-download-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const notes: string[] = [];
  const task = {
    signal: new AbortController().signal,
    progress: (_fraction: number, note: unknown) => void notes.push(String(note)),
  };
  const options = { folder, name: 'app:1', idleTimeoutMs: 1000, intervalMs: 10 };
  const download = watchDownload(options, task, async (signal) => {
    for (let part = 0; part < 15; part++) {
      await appendFile(join(folder, 'layer'), Buffer.alloc(1024));
      await sleep(100, undefined, { signal });
    }
    await sleep(60_000, undefined, { signal });
  });
  await expect(download).rejects.toThrow("has sent no data of 'app:1' for 1 s");
  expect(notes.at(-1)).toMatch(/^downloaded 15\S* KiB$/);
});
