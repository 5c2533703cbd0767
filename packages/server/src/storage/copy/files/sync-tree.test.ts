/** @module-tag safety */
import { execFileSync, spawn } from 'node:child_process';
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
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { findChanges } from './nodes/tree-changes.ts';
import { nulTerminated } from './nodes/tree-files.ts';
import { TreeReceiver } from './nodes/tree-receiver.ts';
import { TreeSender } from './nodes/tree-sender.ts';
import type { SyncPass } from './rsync-options.ts';
import type { SyncedEntry } from './rsync-output.ts';
import { type SyncOptions, syncTree } from './sync-tree.ts';
import { copyTree } from './tar/copy-tree.ts';
import { fromSender, type RemoteSender, readCommand, receiveTree, toNode } from './transports.ts';
import { sandboxOf } from './tree-place.ts';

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

const sandbox = (root: string) => sandboxOf({ namespace, folder: root });

async function withConnection<T>(work: (connection: Socket, accepted: Socket) => Promise<T>): Promise<T> {
  const path = join(folder, 'socket');
  const server = createServer().listen(path);
  const connection = connect(path);
  const [accepted] = (await once(server, 'connection')) as [Socket];
  server.close();
  return work(connection, accepted).finally(() => {
    for (const socket of [connection, accepted]) socket.destroy();
  });
}

/** Returns the command that the other node has received. */
const push = (pass: SyncPass, listeners: Partial<SyncOptions> = {}) =>
  withConnection(async (connection, accepted) => {
    const command = readCommand(accepted);
    await Promise.all([
      syncTree(sandbox(source), toNode(connection, 'rootfs'), pass, { ...options, ...listeners }),
      command.then((words) => receiveTree(accepted, sandbox(copy), words.slice(2), options.signal)),
    ]);
    return (await command).join(' ');
  });

const copyWithRsync = (paths?: Buffer, comparesContent = paths !== undefined) =>
  push({ paths, isExistingOnly: paths !== undefined, comparesContent });

const localSender: RemoteSender = (args, input) => {
  const child = spawn('rsync', [...args, '.', './'], { cwd: source, stdio: ['pipe', 'pipe', 'ignore'] });
  pipeline(input, child.stdin).catch(() => {});
  return child.stdout;
};
const pull = (sender = localSender, listeners: Partial<SyncOptions> = {}) =>
  syncTree(
    sandbox(copy),
    fromSender(sender, () => {}),
    {},
    { ...options, ...listeners },
  );

const copyWithTar = () => copyTree({ namespace, key: 'rootfs', source, copy }, options);

async function sendToNode(): Promise<void> {
  const path = join(folder, 'socket');
  const receiver = new TreeReceiver(
    () => ({ namespace, folder: copy }),
    options.signal,
    () => {},
  );
  const server = createServer(receiver.accept).listen(path);
  const tree = { namespace, folder: source, key: 'rootfs', isInUse: false };
  await new TreeSender(async () => connect(path), tree, options).update(0).finally(() => server.close());
}

describe.skipIf(process.getuid?.() !== 0).each([
  ['tar', copyWithTar],
  ['rsync to a node', sendToNode],
  ['rsync from a sender', () => pull()],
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
});

describe.skipIf(process.getuid?.() !== 0).each([
  ['tar', copyWithTar],
  ['rsync', sendToNode],
])('a copy of a volume with %s', (_program, copyFiles) => {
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

describe.skipIf(process.getuid?.() !== 0)('syncTree', () => {
  const paths = nulTerminated(['./file']);
  beforeEach(() => writeFileSync(join(source, 'file'), 'content'));

  // The letters after `e.` are the capabilities of the installed rsync.
  test.each<[SyncPass, string]>([
    [{}, '-lHogDtpAXXrSe --no-msgs2stderr --delete -@-1 --numeric-ids'],
    [{ deletion: 'before' }, '-lHogDtpAXXrSe --no-msgs2stderr --delete-before -@-1 --numeric-ids'],
    [{ paths }, '-ldHogDtpAXXRSe --no-r --no-msgs2stderr --delete --force -@-1 --numeric-ids'],
    [
      { paths, isExistingOnly: true, comparesContent: true, inPlace: 'dense' },
      '-ldHogDtpAXXcRe --no-r --no-msgs2stderr --delete --force -@-1 --numeric-ids --existing --inplace',
    ],
  ])('sends the command that other nodes expect (%#)', async (pass, expected) => {
    expect((await push(pass)).replace(/e\.\w+/, 'e')).toBe(`rootfs rsync --server ${expected} . /rootfs/`);
  });

  test('reports its progress', async () => {
    const fractions: number[] = [];
    await push({}, { onProgress: (fraction) => fractions.push(fraction) });
    expect(fractions.at(-1)).toBe(1);
  });

  test('reports each entry with the bytes of its name', async () => {
    const name = '台帳 5% \r\n\\#012';
    writeFileSync(join(source, name), 'new');
    writeFileSync(join(copy, name), 'older');
    const entries: SyncedEntry[] = [];
    await pull(localSender, { onEntry: (entry) => entry.isFile && entries.push(entry) });
    expect(entries).toMatchObject([
      { path: './file', outcome: 'transferred', isNew: true, bytes: 7 },
      { path: `./${Buffer.from(name).toString('latin1')}`, outcome: 'transferred', isNew: false, bytes: 3 },
    ]);
  });

  test('rejects with the error of a sender that fails', async () => {
    const error = new Error('connection lost');
    async function* failing(...request: Parameters<RemoteSender>) {
      for await (const bytes of localSender(...request)) {
        yield bytes;
        throw error;
      }
    }
    await expect(pull(failing)).rejects.toBe(error);
  });

  test('stops on request while the other node does not respond', async () => {
    const stop = new AbortController();
    const result = withConnection((connection, accepted) => {
      accepted.once('data', () => stop.abort('stopped'));
      return syncTree(sandbox(source), toNode(connection, 'rootfs'), {}, { signal: stop.signal });
    });
    await expect(result).rejects.toBe('stopped');
  });
});
