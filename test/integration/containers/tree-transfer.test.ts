/** Tests the transfer of a container's files with rsync, without nodes. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  linkSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { MountNamespace } from '../../../packages/server/src/guests/lxc/volumes/mount-namespace.ts';
import { TreeReceiver } from '../../../packages/server/src/storage/copy/files/nodes/tree-receiver.ts';
import {
  type TreeBaseline,
  TreeSender,
} from '../../../packages/server/src/storage/copy/files/nodes/tree-sender.ts';
import { readCommand } from '../../../packages/server/src/storage/copy/files/transports.ts';

describe('updating a tree in a small volume', () => {
  const { signal } = new AbortController();
  let folder: string;
  let namespace: MountNamespace;
  let volume: string;
  const source = (name = '') => join(folder, 'source', name);
  const copy = (name = '') => namespace.path(join(volume, name));
  const write = (name: string, mib: number) => writeFileSync(source(name), randomBytes(mib * 1024 ** 2));
  const change = (name: string) => writeFileSync(source(name), randomBytes(4096), { flag: 'r+' });
  const remount = (option: string) => namespace.mount(['-o', `remount,${option}`, volume]);
  const place = () => ({ namespace: namespace.pid, folder: volume });

  beforeEach(async () => {
    folder = mkdtempSync('/tmp/ryokan-tree-sender-');
    mkdirSync(source());
    namespace = await MountNamespace.open([], folder);
    volume = namespace.folder('copy');
    await namespace.mount(['-t', 'tmpfs', '-o', 'size=10m', 'tmpfs', volume]);
  });
  afterEach(() => {
    namespace.close();
    rmSync(folder, { recursive: true });
  });

  /** Fails unless both trees are equal afterward. */
  async function sync(since: TreeBaseline = 0, accept?: (connection: Socket) => void): Promise<void> {
    const receiver = new TreeReceiver(place, signal, () => {});
    const path = join(folder, 'socket');
    const server = createServer(accept ?? receiver.accept).listen(path);
    const tree = { namespace: process.pid, folder: source(), key: 'rootfs', isInUse: false };
    const sender = new TreeSender(async () => connect(path), tree, {
      signal,
      isExactCopy: true,
      onProgress: () => {},
    });
    await sender.update(since).finally(() => server.close());
    await receiver.drain();
    execFileSync('diff', ['--recursive', '--brief', '--no-dereference', source(), copy()]);
  }

  test('updates a file that is larger than the free space in place', async () => {
    write('db', 9);
    await sync();
    const { ino } = statSync(copy('db'));
    for (const since of [0, 2, 'unrelated'] as const) {
      change('db');
      await sync(since);
      expect(statSync(copy('db')).ino).toBe(ino);
    }
  });

  test('sends every kind of change without visiting the unchanged directories again', async () => {
    const cases = [
      'echo new > f; touch -r d/f f',
      'rm f',
      'rm -r d; echo file > d',
      'rm -r d; ln -s /usr d',
      'rm f; mkdir -p f/x; echo deep > f/x/y',
      'rm symlink; mkdir symlink; echo other > symlink/f',
      'mv d moved',
      'mv d x; mv e d; mv x e',
      'ln f d/link',
      'cp -p linked x; mv x linked',
      'cp -p linked x; mv x linked; chmod 600 linked',
      'echo more >> linked',
      'chmod 700 d; chown 5:6 f',
      'ln -sfn e symlink',
      'mkdir "#台帳 *\n"; echo x > "#台帳 *\n/;a:b"',
      'echo new > ../top',
    ];
    const shell = (cwd: string, script: string) => execFileSync('sh', ['-ec', script], { cwd });
    const fill =
      'mkdir d e; echo old | tee f d/f d/g ../top; echo odd > e/f; touch -r f d/f e/f; ln d/g linked; ln -s d symlink';
    for (const name of [...cases.keys(), 'damaged', 'unchanged']) {
      mkdirSync(source(`${name}`));
      shell(source(`${name}`), fill);
    }
    await sync();
    await sleep(1100);
    const since = Date.now() / 1000;
    for (const [index, script] of cases.entries()) shell(source(`${index}`), script);
    shell(copy('damaged'), 'rm d/g; echo longer > f; mkdir e/stray; touch e/stray/f');
    const senders: string[][] = [];
    const receiver = new TreeReceiver(place, signal, () => {});
    await sync(since, (connection) => {
      void readCommand(connection).then((command) => {
        if (command[1] === 'rsync') senders.push(command);
        connection.unshift(`${command.join('\n')}\n\n`);
        receiver.accept(connection);
      });
    });
    const compare = ['-aHAXnci', '--modify-window=-1', '--delete', `${source()}/`, `${volume}/`];
    expect(String(execFileSync('nsenter', ['-t', `${namespace.pid}`, '-m', 'rsync', ...compare]))).toBe('');
    // The short options before `e` would include `r` for a recursive pass.
    expect(senders.map((command) => /^-[^e]*r/.test(command[3] ?? ''))).toEqual([false, false]);
  });

  test('updates a file with hard links and unusual names', async () => {
    write('db', 6);
    linkSync(source('db'), source('台帳 \n\\#012'));
    await sync();
    change('db');
    await sync(2);
    expect(statSync(copy('db')).nlink).toBe(2);
  });

  test('replaces a directory with a hard link', async () => {
    write('a', 1);
    mkdirSync(source('b'));
    await sync();
    rmSync(source('b'), { recursive: true });
    linkSync(source('a'), source('b'));
    await sync(2);
    expect(statSync(copy('b')).nlink).toBe(2);
  });

  test('frees the space of files that have shrunk or moved', async () => {
    mkdirSync(source('z'));
    write('z/log', 4);
    write('z/moved', 5);
    await sync();
    write('z/log', 0);
    write('a', 4);
    renameSync(source('z/moved'), source('moved'));
    await sync();
  });

  test('does not write through a hard link that only the target still has', async () => {
    await remount('size=30m');
    write('a', 9);
    linkSync(source('a'), source('b'));
    await sync();
    rmSync(source('b'));
    write('b', 9);
    await sync();
  });

  test('keeps the hole by which a file has grown', async () => {
    await remount('size=40m');
    write('image', 9);
    await sync();
    truncateSync(source('image'), 30 * 1024 ** 2);
    await sync();
    expect(statSync(copy('image')).blocks * 512).toBeLessThan(13 * 1024 ** 2);
  });

  test('reports the error of the receiver', async () => {
    write('db', 20);
    await expect(sync()).rejects.toThrow(/target node.*"\/db".*No space left/);
    await remount('ro');
    await expect(sync()).rejects.toThrow(/target node.*Read-only file system/);
  });
});
