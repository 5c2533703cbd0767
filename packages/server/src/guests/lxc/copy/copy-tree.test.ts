/** @module-tag safety */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { copyTree } from './copy-tree.ts';
import { receiveTree, sendTree } from './rsync.ts';

const options = { signal: new AbortController().signal, onProgress: () => {} };
const namespace = process.pid;
let folder: string;
let source: string;
let copy: string;
beforeEach(() => {
  folder = mkdtempSync('/tmp/ryokan-copy-tree-');
  [source, copy] = [join(folder, 'source'), join(folder, 'copy')];
  for (const path of [source, copy]) mkdirSync(path);
});
afterEach(() => rmSync(folder, { recursive: true }));

async function copyWithRsync(): Promise<void> {
  const path = join(folder, 'socket');
  const server = createServer().listen(path);
  const connection = connect(path);
  const [accepted] = (await once(server, 'connection')) as [Socket];
  server.close();
  await Promise.all([
    sendTree(connection, { namespace, folder: source, key: 'rootfs', isInUse: false }, options),
    receiveTree(accepted, () => ({ namespace, folder: copy }), options.signal),
  ]).finally(() => {
    for (const socket of [connection, accepted]) socket.destroy();
  });
}

describe.skipIf(process.getuid?.() !== 0).each([
  ['tar', () => copyTree({ namespace, key: 'rootfs', source, copy }, options)],
  ['rsync', copyWithRsync],
])('a copy with %s', (_program, copyFiles) => {
  test('keeps the extended attributes of Samba and overlayfs', async () => {
    writeFileSync(join(source, 'file'), '');
    for (const name of ['security.NTACL', 'trusted.overlay.opaque', 'user.DOSATTRIB', 'user.rsync.%stat'])
      execFileSync('setfattr', ['-n', name, '-v', 'y', 'file'], { cwd: source });
    await copyFiles();
    const attributesIn = (cwd: string) =>
      execFileSync('getfattr', ['--dump', '--match=-', 'file'], { cwd, encoding: 'utf8' }).split('\n').sort();
    expect(attributesIn(copy)).toEqual(attributesIn(source));
  });

  test('includes lost+found only if it has files', async () => {
    mkdirSync(join(source, 'lost+found'));
    await copyFiles();
    expect(existsSync(join(copy, 'lost+found'))).toBe(false);
    writeFileSync(join(source, 'lost+found/#12'), 'recovered');
    await copyFiles();
    expect(existsSync(join(copy, 'lost+found/#12'))).toBe(true);
  });
});
