import { createReadStream } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { unpackTemplate } from '../../guests/lxc/template/unpack.ts';
import { run } from '../../host/process/exec.ts';
import { digestArchive, digestTree } from './tree-digest.ts';

const prepare = String.raw`
mkdir -p tree/dev root; mkdir -m 700 root/lost+found; cd tree
seq 40000 >a; ln a b; ln a z; ln -s $(printf %0150d 1) link; mkfifo fifo; touch empty dev/skipped
echo x >"$(printf '\203\145%0120d' 1)"; echo x >日本語
truncate -s 300001 sparse; echo x >>sparse; truncate -s 1M sparse; chmod 700 .
tar --format=posix --blocking-factor=128 --sparse --sort=name --numeric-owner -cf ../a.tar .`;

test.each([
  { kind: 'privileged', ids: [] },
  { kind: 'unprivileged', ids: [{ container: 0, host: 100_000, count: 65_536 }] },
])(
  'matches an intact copy and detects changed or missing files ($kind)',
  { timeout: 60_000 },
  async ({ ids }) => {
    const cwd = await mkdtemp('/tmp/ryokan-digest-');
    onTestFinished(() => rm(cwd, { recursive: true }));
    await run('sh', ['-ec', prepare], { cwd });
    const [root, archive] = [join(cwd, 'root'), join(cwd, 'a.tar')];
    const options = { keepsDev: false, onBytes() {} };
    const expected = await digestArchive(options, async (write) => {
      for await (const bytes of createReadStream(archive, { highWaterMark: 7001 }))
        await write(bytes as Buffer);
    });
    await unpackTemplate({ archive, root, ids, isBackup: true, log() {} });
    const digestAfter = async (script: string) => {
      await run('sh', ['-ec', script], { cwd: root });
      return digestTree({ root, ids }, options, new AbortController().signal);
    };
    expect(await digestAfter('dd if=/dev/zero of=sparse bs=5000 count=20 conv=notrunc')).toBe(expected);
    expect(await digestAfter('rm z')).not.toBe(expected);
    expect(await digestAfter('ln a z; printf 2 | dd of=a conv=notrunc')).not.toBe(expected);
  },
);
