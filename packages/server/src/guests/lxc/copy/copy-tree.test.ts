/** @module-tag safety */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { copyTree } from './copy-tree.ts';

test.skipIf(process.getuid?.() !== 0)('keeps the extended attributes of Samba and overlayfs', async () => {
  const folder = mkdtempSync('/tmp/ryokan-copy-tree-');
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [source, copy] = [join(folder, 'source'), join(folder, 'copy')];
  for (const path of [source, copy]) mkdirSync(path);
  writeFileSync(join(source, 'file'), '');
  for (const name of ['security.NTACL', 'trusted.overlay.opaque', 'user.DOSATTRIB'])
    execFileSync('setfattr', ['-n', name, '-v', 'y', 'file'], { cwd: source });
  const options = { signal: new AbortController().signal, onProgress: () => {} };
  await copyTree({ namespace: process.pid, key: 'rootfs', source, copy }, options);
  const attributesIn = (cwd: string) =>
    execFileSync('getfattr', ['--dump', '--match=-', 'file'], { cwd, encoding: 'utf8' }).split('\n').sort();
  expect(attributesIn(copy)).toEqual(attributesIn(source));
});
