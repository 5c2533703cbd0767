import { chownSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { run } from './exec.ts';
import { nodeMounts, sandboxed, sandboxNode } from './sandbox.ts';

test.runIf(process.getuid?.() === 0)(
  "reads a file in another user's home directory, without privileges",
  async () => {
    const home = mkdtempSync(join(tmpdir(), 'ryokan-home-'));
    onTestFinished(() => rmSync(home, { recursive: true }));
    const image = join(home, 'cloud.img');
    writeFileSync(image, 'content\n', { mode: 0o644 });
    for (const path of [home, image]) chownSync(path, 1234, 1234);
    const { program, args } = await sandboxed({ read: { '/image': image } }, '/usr/bin/cat', [
      '/image',
      '/proc/self/status',
    ]);
    expect((await run(program, args)).stdout).toMatch(/^content\n.*Uid:\t65534.*CapEff:\t0+\n/s);
  },
);

test.runIf(process.getuid?.() === 0)('starts a shared build of Node.js from outside /usr', async () => {
  const prefix = mkdtempSync(join(tmpdir(), 'ryokan-prefix-'));
  onTestFinished(() => rmSync(prefix, { recursive: true }));
  const path = (name: string) => join(prefix, name);
  for (const folder of ['bin', 'lib']) mkdirSync(path(folder));
  // This program is linked like conda's Node.js.
  writeFileSync(path('node.c'), '#include <stdio.h>\nint main(void) { return puts("started") < 0; }\n');
  await run('gcc', ['-shared', '-fPIC', '-o', path('lib/libnode.so'), path('node.c')]);
  await run('gcc', ['-o', path('bin/node'), '-L', path('lib'), '-lnode', '-Wl,-rpath,$ORIGIN/../lib']);
  const { program, args } = await sandboxed({ read: nodeMounts(path('bin/node')) }, sandboxNode, []);
  expect((await run(program, args)).stdout).toBe('started\n');
});
