import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { expect, onTestFinished, test } from 'vitest';
import { bundle } from './build.ts';

test('a bundle that imports node:http does not load its WebSocket client', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'lean-builtins-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const source = `import http, { request } from 'node:http';
    console.log(request === http.request, process.moduleLoadList.some((name) => name.includes('undici')));`;
  await writeFile(join(folder, 'package.json'), '{ "type": "module" }');
  await writeFile(join(folder, 'source.js'), source);
  const [program = ''] = await bundle([{ in: join(folder, 'source.js'), out: 'program' }], folder);
  expect((await run(process.execPath, [program])).stdout).toBe('true false\n');
});
