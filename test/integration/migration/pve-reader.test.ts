import { createHash, randomBytes } from 'node:crypto';
import { chown, mkdir, mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { digestChunk } from '../../../packages/server/src/import/assistant/copy/chunk-digests.ts';
import {
  changedFiles,
  type FileStamps,
  stampEqualFiles,
} from '../../../packages/server/src/import/assistant/copy/file-stamps.ts';
import { updateFiles } from '../../../packages/server/src/import/assistant/copy/update-files.ts';
import type { DiskReader, FileReader } from '../../../packages/server/src/import/assistant/source.ts';
import { ClusterReader } from '../../../packages/server/src/import/pve/reader.ts';
import { SshClient, type SshLogin, scanHostKey } from '../../../packages/server/src/import/pve/ssh.ts';
import { type PveSsh, startPveSsh } from '../../support/import/pve-ssh.ts';
import { waitFor } from '../../support/node/wait.ts';
import { CephCluster } from '../../support/storage/ceph-cluster.ts';

const mib = 1024 ** 2;
const sha256 = (bytes: Buffer) => createHash('sha256').update(bytes).digest('hex');

async function collect(pieces: AsyncIterable<Buffer | number> | []): Promise<Buffer> {
  const parts: Buffer[] = [];
  for await (const piece of pieces)
    parts.push(typeof piece === 'number' ? Buffer.alloc(piece) : Buffer.from(piece));
  return Buffer.concat(parts);
}
async function digestsOf(content: Buffer): Promise<Buffer> {
  const digests: Buffer[] = [];
  for (let at = 0; at < content.length; at += 4 * mib)
    digests.push(await digestChunk(content.subarray(at, at + 4 * mib)));
  return Buffer.concat(digests);
}
const hashFrom = async (disk: DiskReader, offset = 0) =>
  sha256(await collect(disk.read({ offset, length: disk.size - offset })));

describe('reading from Proxmox VE over SSH', { timeout: 120_000 }, () => {
  const { signal } = new AbortController();
  const content = Buffer.concat([randomBytes(3 * mib), Buffer.alloc(16 * mib), randomBytes(mib + 512)]);
  const unprivileged = [{ container: 0, host: 100_000, count: 65_536 }];
  const clients: SshClient[] = [];
  let folder: string;
  let ssh: PveSsh;
  let hostKey: string;
  let reader: ClusterReader;

  const image = (name: string) => join(folder, 'images/100', name);
  const volume = (name: string, node = 'one') => ({ node, volid: `local:100/${name}` });
  function connect(changes: Partial<SshLogin> = {}): ClusterReader {
    const login = {
      server: '127.0.0.1',
      port: ssh.link.port,
      hostKey,
      credential: { key: ssh.key },
      ...changes,
    };
    const client = new SshClient(login, join(folder, 'run'), signal);
    clients.push(client);
    return new ClusterReader(client);
  }

  beforeAll(async () => {
    folder = await mkdtemp('/tmp/ryread-');
    for (const name of ['images/100/tree.subvol', 'nodes/two', 'run'])
      await mkdir(join(folder, name), { recursive: true });
    ssh = await startPveSsh(folder, folder);
    const nodelist = { two: { ip: '127.0.0.1' }, three: { ip: '127.0.0.1' } };
    await writeFile(join(folder, '.members'), JSON.stringify({ nodename: 'one', nodelist }));
    await writeFile(join(folder, 'nodes/two/ssh_known_hosts'), `two ${ssh.publicHostKey}`);
    await writeFile(image('disk.raw'), content);
    await writeFile(image('tree.subvol/宿'), content.subarray(0, mib), { mode: 0o600 });
    await chown(image('tree.subvol/宿'), 100_033, 100_034);
    await run('mkfs.ext4', ['-q', '-O', 'mmp', '-d', image('tree.subvol'), image('tree.raw'), '16M']);
    hostKey = await scanHostKey('127.0.0.1', ssh.link.port, signal);
    reader = connect();
  }, 180_000);
  afterAll(async () => {
    for (const client of clients) await client.close();
    await ssh.stop();
    await rm(folder, { recursive: true });
  });

  test('logs in with a password and keeps no credentials in files', async () => {
    expect(await connect({ credential: { password: ssh.password } }).logIn()).toMatchObject({
      nodename: 'one',
    });
    const entries = await readdir(join(folder, 'run'), { withFileTypes: true });
    expect(entries.filter((entry) => !entry.isSocket())).toEqual([]);
  });

  test('tries a wrong password only once', async () => {
    const before = ssh.link.connections;
    const wrong = connect({ credential: { password: 'wrong' } });
    const attempt = () =>
      expect(wrong.clusterFile('user.cfg')).rejects.toMatchObject({
        code: 'failed',
        text: { id: 'pveSource.sshRejected' },
      });
    await Promise.all([attempt(), attempt()]);
    await attempt();
    expect(ssh.link.connections).toBe(before + 1);
    expect(
      await waitFor(() => ssh.log().match(/Failed password/g), { timeout: 30, what: 'the log' }),
    ).toHaveLength(1);
  });

  test('refuses another host key, also on the way to another node', async () => {
    const refusal = { code: 'failed', text: { id: 'pveSource.wrongHostKey' } };
    await expect(connect({ hostKey: `SHA256:${'A'.repeat(43)}` }).logIn()).rejects.toMatchObject(refusal);
    await expect(reader.openDisk(volume('disk.raw', 'three'), '')).rejects.toMatchObject(refusal);
  });

  test('distinguishes a missing file from an unreadable one', async () => {
    expect(await reader.clusterFile('user.cfg')).toBeUndefined();
    await expect(reader.clusterFile('nodes')).rejects.toThrow('Is a directory');
    await expect(reader.openDisk(volume('gone.raw'), '')).rejects.toThrow('does not exist');
  });

  test.each(['raw', 'qcow2', 'vmdk'])(
    'reads a %s disk on another node without transferring its zeros',
    async (format) => {
      const name = `it's a,b.${format}`;
      await run('qemu-img', ['convert', '-f', 'raw', '-O', format, image('disk.raw'), image(name)]);
      const disk = await reader.openDisk(volume(name, 'two'), '');
      const before = ssh.link.received;
      expect(await hashFrom(disk)).toBe(sha256(content));
      expect(ssh.link.received - before).toBeLessThan(5 * mib);
      expect(await hashFrom(disk, mib + 7)).toBe(sha256(content.subarray(mib + 7)));
      expect(await collect(disk.digests?.() ?? [])).toEqual(await digestsOf(content));
    },
  );

  test('skips the holes of a huge disk without reading them', async () => {
    await run('qemu-img', ['create', '-f', 'qcow2', image('huge.qcow2'), '2T']);
    const disk = await reader.openDisk(volume('huge.qcow2'), '');
    for await (const piece of disk.read({ offset: 0, length: disk.size })) expect(piece).toBe(2 * 1024 ** 4);
  });

  test('runs all commands over one connection, and opens another one after it has broken', async () => {
    const before = ssh.link.connections;
    const own = connect();
    await Promise.all(Array.from({ length: 4 }, () => own.clusterFile('user.cfg')));
    const disk = await own.openDisk(volume('disk.raw'), '');
    expect(ssh.link.connections).toBe(before + 1);
    ssh.link.cutAt = mib;
    await expect(hashFrom(disk)).rejects.toMatchObject({ code: 'unavailable' });
    expect(await hashFrom(disk)).toBe(sha256(content));
    expect(ssh.link.connections).toBe(before + 2);
  });

  test('patches chunks concurrently, and transfers only the blocks that differ', async () => {
    const disk = await reader.openDisk(volume('disk.raw'), '');
    const copy = Buffer.from(content);
    for (const at of [5, 2 * mib, 9 * mib, content.length - 9]) copy.write('outdated', at);
    const before = ssh.link.received;
    const digests = await Promise.all(
      [0, 4, 8, 12, 16, 20].map((at) => disk.patch?.(at * mib, copy.subarray(at * mib, (at + 4) * mib))),
    );
    expect(sha256(copy)).toBe(sha256(content));
    expect(Buffer.concat(digests.flatMap((digest) => digest ?? []))).toEqual(await digestsOf(content));
    expect(ssh.link.received - before).toBeLessThan(48 * 1024);
  });

  /** Returns the chunks that have changed since the snapshot `first`. Chunks from 4 on were zeros then. */
  async function changedChunks(volid: string) {
    const earlier = { snapshot: 'first', history: 'at the snapshot' };
    const disk = await reader.openDisk({ node: 'one', volid }, 'now', earlier);
    const version = JSON.stringify(['one', volid, disk.size, '', earlier.history]);
    try {
      expect(await disk.changesSince?.(disk.version, () => false)).toBeUndefined();
      const changes = await disk.changesSince?.(version, (chunk) => chunk >= 4);
      return changes && [...changes.chunks];
    } finally {
      await disk.close();
    }
  }

  test('lists the chunks that have changed since a snapshot in Ceph', { timeout: 300_000 }, async () => {
    const ceph = await CephCluster.start('ceph');
    try {
      await writeFile(join(ssh.etc, 'keyring'), ceph.keyring);
      const config = join(ssh.etc, 'ceph.conf');
      await writeFile(
        config,
        `[global]\nmon_host = v2:${ceph.monitor}\nkeyring = ${join(ssh.etc, 'keyring')}\n`,
      );
      const write = (...commands: string[]) =>
        run('qemu-io', [
          '-f',
          'raw',
          '-d',
          'unmap',
          ...commands.flatMap((text) => ['-c', text]),
          `rbd:ceph/disk:conf=${config}`,
        ]);
      await ceph.rbd('create', '--size', '32M', 'ceph/disk');
      await write('write -P 1 0 16M');
      expect(await changedChunks('ceph:disk')).toBeUndefined();
      await ceph.rbd('snap', 'create', 'ceph/disk@first');
      expect(await changedChunks('ceph:disk')).toEqual([]);
      await write('write -P 2 5M 4k', 'discard 12M 4M', 'write -P 3 28M 512');
      expect(await changedChunks('ceph:disk')).toEqual([1, 3, 7]);
    } finally {
      await ceph.stop();
    }
  });

  test('lists the chunks in the dump of a ZFS stream, and uses no dump that is incomplete or unknown', async () => {
    const program = (name: string, text: string) =>
      writeFile(join(ssh.etc, 'home', name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    await program('zfs', 'echo "$*" >>/etc/zfs.log');
    const write = (object: number, offset: number) =>
      `WRITE object = ${object} type = 23 checksum type = 2 compression type = 0 flags = 0 offset = ${offset} logical_size = 16384 compressed_size = 0 payload_size = 16384 props = 0`;
    const dump = [
      'BEGIN record',
      'OBJECT object = 1 type = 23 bonustype = 0 blksz = 16384 bonuslen = 0',
      `FREE object = 1 offset = ${12 * mib} length = -1`,
      write(1, 4 * mib - 8192),
      write(2, 8 * mib),
      'END checksum = 1/2/3/4',
      '\tTotal DRR_WRITE records = 2 (32768 bytes)',
    ];
    const chunksOf = async (lines: string[]) => {
      await program('zstream', `cat <<'END_OF_DUMP'\n${lines.join('\n')}\nEND_OF_DUMP`);
      return changedChunks('tank:100/disk.raw');
    };
    expect(await chunksOf(dump)).toEqual([0, 1, 3]);
    expect(await chunksOf(dump.slice(0, 5))).toBeUndefined();
    expect(await chunksOf(['REDACT object = 1 offset = 0 length = 512', ...dump])).toBeUndefined();
    const log = await readFile(join(ssh.etc, 'zfs.log'), 'utf8');
    expect(log).toContain('send -i tank/disk.raw@first tank/disk.raw@first-final');
    expect(log).not.toContain('destroy');
  });

  test('reads the snapshot of a linked clone, and changes the version after a write', async () => {
    const path = image('clone.qcow2');
    const snapshot = 'before';
    await run('qemu-img', ['create', '-f', 'qcow2', '-F', 'raw', '-b', '../100/disk.raw', path]);
    await run('qemu-img', ['snapshot', '-c', snapshot, path]);
    const version = async () => {
      const disk = await reader.openDisk(volume('clone.qcow2'), '');
      await disk.close();
      return disk.version;
    };
    const first = await version();
    expect(await version()).toBe(first);
    await run('qemu-io', ['-c', 'write -z 0 1M', path]);
    expect(await version()).not.toBe(first);
    expect(await hashFrom(await reader.openDisk({ ...volume('clone.qcow2'), snapshot }, ''))).toBe(
      sha256(content),
    );
  });

  test('continues after a broken connection and after an abandoned read', async () => {
    const disk = await reader.openDisk(volume('disk.raw'), '');
    ssh.link.cutAt = mib;
    await expect(hashFrom(disk)).rejects.toMatchObject({ code: 'unavailable' });
    for await (const _piece of disk.read({ offset: 0, length: disk.size })) break;
    expect(await hashFrom(disk, mib)).toBe(sha256(content.subarray(mib)));
  });

  test('fails instead of returning zeros when a disk ends early', async () => {
    await writeFile(image('short.raw'), content);
    const disk = await reader.openDisk(volume('short.raw'), '');
    await truncate(image('short.raw'), mib);
    await expect(hashFrom(disk)).rejects.toMatchObject({ code: 'failed' });
  });

  test.each(['tree.raw', 'tree.subvol'])(
    'archives %s with the owners that the container sees',
    async (name) => {
      const before = sha256(await readFile(image('tree.raw')));
      const inputFrom = reader.readFiles(volume(name), unprivileged);
      expect((await run('tar', ['-tvif', '-', '--numeric-owner'], { inputFrom })).stdout).toMatch(
        /-rw------- 33\/34 .* \.\/宿/,
      );
      expect(sha256(await readFile(image('tree.raw')))).toBe(before);
    },
  );

  test.each([
    ['a privileged', 0],
    ['an unprivileged', 100_000],
  ])('completes and repairs the partial copy of %s container', async (_title, owner) => {
    const ids = owner ? unprivileged : [];
    const [from, root] = [image(`from${owner}.subvol`), join(folder, `to${owner}`)];
    const inTree = async (cwd: string, script: string) => (await run('sh', ['-ec', script], { cwd })).stdout;
    for (const path of [from, root]) await mkdir(join(path, 'a'), { recursive: true });
    const big = randomBytes(8 * mib);
    await writeFile(join(from, 'a/big'), big);
    await writeFile(join(root, 'a/big'), big.subarray(0, 2 * mib));
    await inTree(
      from,
      `echo good >lost; ln a/big link; echo twin >one; cp -p one two; ln -s /etc/x symlink; truncate -s 4M holes; mkfifo fifo
      chown -hR ${owner}:${owner} .; chown ${owner + 33} lost; chmod 2750 a; setfattr -n user.note -v 1 a/big`,
    );
    // A killed tar leaves a placeholder for a symlink, and a power failure can lose the content of a file.
    await inTree(
      root,
      `echo evil >lost; echo twin >one; ln one two; touch symlink extra; chown -R ${owner}:${owner} .; mkdir -m 700 lost+found`,
    );
    for (const name of ['lost', 'one']) await run('touch', ['-r', join(from, name), join(root, name)]);
    const source = partial<FileReader>({
      rsync: (options, input) => reader.readFiles(volume(basename(from)), ids, { options, input }),
    });
    const transfers = async (mode: 'update' | 'compare') => {
      let count = 0;
      const options = { key: 'mp0', mode, signal, mustWait: async () => false, onProgress() {} };
      await updateFiles({ root, ids }, source, { ...options, onTransfer: () => void count++ });
      return count;
    };

    const before = ssh.link.received;
    ssh.link.cutAt = 7 * mib;
    await expect(transfers('update')).rejects.toMatchObject({ code: 'unavailable' });
    await transfers('update');
    expect([await transfers('compare'), await transfers('compare')]).toEqual([1, 0]);
    // 6 MiB were missing. rsync also sends the 4 MiB of holes, and the cut loses what was on its way.
    expect(ssh.link.received - before).toBeLessThan(16 * mib);
    const list = `find . -name lost+found -prune -o -printf '%p %y %m %U %T@ %l\\n' | sort; cksum a/big lost holes
      stat -c %h link one; stat -c %b holes; getfattr -d a/big`;
    expect(await inTree(root, list)).toBe(await inTree(from, list));
  });

  /** Updates a copy that has space for 60 files and folders. `script` runs in the source, with the copy as `$1`. */
  async function updateSmallCopy(script: string, isChanging: boolean): Promise<string[]> {
    const from = await mkdtemp(image('small'));
    const [name, root] = [`${basename(from)}/tree.subvol`, await mkdtemp(join(folder, 'small'))];
    await mkdir(image(name));
    await run('mount', ['-t', 'tmpfs', '-o', 'nr_inodes=60', 'tmpfs', root]);
    try {
      await run('sh', ['-ec', script, 'sh', root], { cwd: image(name) });
      const source = partial<FileReader>({
        rsync: (options, input) => reader.readFiles(volume(name), [], { options, input }),
      });
      await updateFiles({ root, ids: [] }, source, {
        ...{ key: 'mp0', mode: 'update', isChanging, signal, mustWait: async () => false },
        onProgress() {},
        onTransfer() {},
      });
      return await readdir(root, { recursive: true });
    } finally {
      await run('umount', [root]);
    }
  }

  test('fails before the shutdown if the copy of a running container has no inodes left', async () => {
    await expect(updateSmallCopy('touch $(seq 100)', true)).rejects.toMatchObject({ code: 'no-space' });
  });

  test('needs no extra space for files that have moved to another folder since the first copy', async () => {
    const script = 'mkdir a z "$1/a" "$1/z"; for name in $(seq 40); do mkdir "a/$name" "$1/z/$name"; done';
    expect(await updateSmallCopy(script, false)).toHaveLength(42);
  });

  test('compares only the files whose stamps are not known, and skips those in /dev', async () => {
    const [from, root] = [image('listed.subvol'), join(folder, 'listed')];
    const script = `mkdir -p "$1/dev/shm" "$2/dev"; echo x >"$1/dev/null"; echo x >"$1/dev/shm/file"
      for name in known "$(printf 'latin\\351')"; do
        echo new >"$1/$name"; echo old >"$2/$name"; touch -d @1000 "$1/$name" "$2/$name"
      done`;
    await run('sh', ['-ec', script, 'sh', from, root]);
    const source = partial<FileReader>({
      rsync: (options, input) => reader.readFiles(volume('listed.subvol'), [], { options, input }),
      stamps: () => reader.readFiles(volume('listed.subvol'), [], 'stamps'),
    });
    const list = join(folder, 'list');
    const compare = async (equal: FileStamps) => {
      await writeFile(list, changedFiles(source, equal));
      const transferred: string[] = [];
      await updateFiles({ root, ids: [] }, source, {
        ...{ key: 'rootfs', mode: 'compare', list, signal, mustWait: async () => false },
        onProgress() {},
        onTransfer() {},
        onFile: (path, outcome) => outcome === 'transferred' && transferred.push(path),
      });
      return transferred;
    };
    const stampsOf = (select: (path: string) => boolean) =>
      stampEqualFiles(source, async (onFile) => {
        for (const path of ['./known', './latin\xe9', './dev/null', './dev/shm/file'].filter(select))
          onFile(path, 'unchanged');
      });
    expect(await compare(await stampsOf(() => true))).toEqual([]);
    expect(await compare(await stampsOf((path) => path === './known'))).toEqual(['./latin\xe9']);
  });

  test('fails when an archive is cut off or a file is unreadable', async () => {
    ssh.link.cutAt = mib / 2;
    const length = collect(reader.readFiles(volume('tree.raw'), [])).then((archive) => archive.length);
    await expect(length).rejects.toMatchObject({ code: 'unavailable' });
    const isDetached = async () => (await run('losetup', ['-j', image('tree.raw')])).stdout === '';
    await waitFor(isDetached, { timeout: 60, what: 'the removal of the loop device' });
    await writeFile(image('tree.subvol/of-host'), 'x', { mode: 0o600 });
    await expect(collect(reader.readFiles(volume('tree.subvol'), unprivileged))).rejects.toThrow(
      "cannot read its file '/of-host'",
    );
  });
});
