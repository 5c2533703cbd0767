/** @module-tag safety */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { copyTree } from './copy-tree.ts';
import { readCommand, receiveTree, sendTree } from './rsync.ts';
import { findChanges } from './tree-changes.ts';
import { nulTerminated } from './tree-files.ts';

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

async function copyWithRsync(only?: Buffer, comparesContent = only !== undefined): Promise<void> {
  const path = join(folder, 'socket');
  const server = createServer().listen(path);
  const connection = connect(path);
  const [accepted] = (await once(server, 'connection')) as [Socket];
  server.close();
  await Promise.all([
    sendTree(
      connection,
      {
        namespace,
        folder: source,
        key: 'rootfs',
        isInUse: false,
      },
      { comparesContent, ...(only ? { only } : {}) },
      options,
    ),
    readCommand(accepted).then((command) =>
      receiveTree(accepted, { namespace, folder: copy }, command.slice(2), options.signal),
    ),
  ]).finally(() => {
    for (const socket of [connection, accepted]) socket.destroy();
  });
}

describe.skipIf(process.getuid?.() !== 0).each([
  ['tar', () => copyTree({ namespace, key: 'rootfs', source, copy }, options)],
  ['rsync', () => copyWithRsync()],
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

test.skipIf(process.getuid?.() !== 0)(
  'sends changed files that have the same size and mtime again',
  async () => {
    const write = (path: string, content: string, mtime = 1.5) => {
      writeFileSync(join(source, path), content);
      utimesSync(join(source, path), mtime, mtime);
    };
    for (const name of ['live', 'next', 'rest', 'rest/deep']) {
      mkdirSync(join(source, name));
      write(`${name}/app`, name);
    }
    const future = 2 ** 31 - 1;
    write('my file', 'old', future);
    await copyWithRsync();
    // The search allows for a second of clock error, so the files above must be older than that.
    const since = Math.ceil(statSync(join(source, 'my file')).ctimeMs / 1000) + 1;
    await sleep(Math.max(0, since * 1000 - 900 - Date.now()));
    renameSync(join(source, 'live'), join(source, 'old'));
    renameSync(join(source, 'next'), join(source, 'live'));
    writeFileSync(join(source, 'live/log'), '');
    write('my file', 'new', future);
    writeFileSync(join(source, 'rest/deep/log'), '');
    const { files } = await findChanges({ namespace, folder: source }, since, undefined, options.signal);
    const only = nulTerminated([...files]);
    expect(only.toString().split('\0').sort()).toEqual([
      '',
      './live/app',
      './live/log',
      './my file',
      './old/app',
      './rest/deep/log',
    ]);
    await copyWithRsync(only);
    expect(existsSync(join(copy, 'rest/app'))).toBe(true);
    await copyWithRsync();
    const read = (path: string) => readFileSync(join(copy, path), 'utf8');
    expect(['live/app', 'old/app', 'my file'].map(read)).toEqual(['next', 'live', 'new']);
  },
  30_000,
);

test.skipIf(process.getuid?.() !== 0)('compares all files by content on request', async () => {
  for (const tree of [source, copy]) {
    writeFileSync(join(tree, 'version'), tree === source ? 'v1' : 'v2');
    utimesSync(join(tree, 'version'), 1, 1);
  }
  await copyWithRsync(undefined, true);
  expect(readFileSync(join(copy, 'version'), 'utf8')).toBe('v1');
});
