import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { expect, onTestFinished, test } from 'vitest';
import { bundle } from './build.ts';

test('lets every program wait for a distant server before it tries the next address', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-bundle-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const source = join(folder, 'source.ts');
  await writeFile(join(folder, 'package.json'), '{ "type": "module" }');
  await writeFile(
    source,
    "import net from 'node:net'; process.stdout.write(String(net.getDefaultAutoSelectFamilyAttemptTimeout()));",
  );
  const programs = await bundle([{ in: source, out: 'program' }], folder);
  expect(Number((await run(process.execPath, programs)).stdout)).toBeGreaterThan(1500);
}, 30_000);
