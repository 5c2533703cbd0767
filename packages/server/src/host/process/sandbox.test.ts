import { chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { run } from './exec.ts';
import { sandboxed } from './sandbox.ts';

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
