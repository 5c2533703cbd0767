/**
 * Tests that templates are unpacked as untrusted input. No crafted archive may touch anything outside the
 * container's root file system.
 *
 * @module-tag safety
 */
import { randomBytes } from 'node:crypto';
import {
  chmod,
  lstat,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  readlink,
  rm,
  stat,
  symlink,
  truncate,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { RyokanError } from '@ryokan/api/errors.ts';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { unpackTemplate } from '../../../packages/server/src/guests/lxc/template/unpack.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type TarEntry, tarEntry, tarOf } from '../../support/containers/hostile-tar.ts';

/** The ID map has a gap, because an administrator may map a single host user into a container. */
const ids = [
  { container: 0, host: 700_000, count: 1000 },
  { container: 1000, host: 1000, count: 1 },
  { container: 1001, host: 701_001, count: 64_535 },
];

let folder: string;
let root: string;
let archive: string;
let canary: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-unpack-'));
  root = join(folder, 'closed/root');
  await mkdir(root, { recursive: true });
  // As in production, the container's IDs cannot traverse the parent directory.
  await chmod(join(folder, 'closed'), 0o700);
  archive = join(folder, 'template.tar');
  canary = join(folder, 'canary');
  await writeFile(canary, 'alive');
});
afterEach(() => rm(folder, { recursive: true, force: true }));

const logged: string[] = [];
// Use the same umask as the production processes.
process.umask(0o077);
const unpack = (more: Partial<Parameters<typeof unpackTemplate>[0]> = {}) =>
  unpackTemplate({ archive, root, ids, log: (line) => logged.push(String(line)), ...more });

/**
 * Creates a small root file system with files of several owners, a setuid binary, a symlink and a device in
 * /dev.
 */
async function createSampleTree(): Promise<string> {
  const tree = join(folder, 'tree');
  for (const path of ['etc', 'usr/bin', 'dev', 'home/me']) await mkdir(join(tree, path), { recursive: true });
  await writeFile(join(tree, 'etc/os-release'), 'ID=debian\n');
  await writeFile(join(tree, 'usr/bin/su'), 'x');
  await chmod(join(tree, 'usr/bin/su'), 0o4755);
  await symlink('/usr/bin', join(tree, 'bin'));
  await run('chown', ['-R', '1000:1000', join(tree, 'home/me')]);
  await run('mknod', [join(tree, 'dev/null'), 'c', '1', '3']);
  await run('setfattr', ['-n', 'user.note', '-v', 'kept', join(tree, 'etc/os-release')]).catch(() => {});
  return tree;
}

describe('unpacking a template', () => {
  it.each([
    ['gz', ['--gzip']],
    ['xz', ['--xz']],
    ['zst', ['--zstd']],
    ['bz2', ['--bzip2']],
    ['plain', []],
  ])('detects the %s format regardless of the file name', async (_name, options) => {
    await run('tar', [...options, '--xattrs', '-cf', archive, '-C', await createSampleTree(), '.']);
    const seen: number[] = [];
    await unpack({ onProgress: (fraction) => seen.push(fraction) });
    expect(seen.at(-1)).toBe(1);
    expect(await readFile(join(root, 'etc/os-release'), 'utf8')).toBe('ID=debian\n');
    expect(await readlink(join(root, 'bin'))).toBe('/usr/bin');
    const su = await stat(join(root, 'usr/bin/su'));
    expect([su.mode & 0o7777, su.uid, su.gid]).toEqual([0o4755, 700_000, 700_000]);
    const home = await stat(join(root, 'home/me'));
    expect([home.uid, home.gid]).toEqual([1000, 1000]);
    expect(await readdir(join(root, 'dev'))).toEqual([]);
  });

  it('reads through the rate limiter, and extracts a truncated archive partially if errors are ignored', async () => {
    await run('tar', ['--zstd', '-cf', archive, '-C', await createSampleTree(), '.']);
    const { size } = await stat(archive);
    let passed = 0;
    const pace = async (bytes: number) => {
      passed += bytes;
    };
    await unpack({ pace });
    expect(passed).toBe(size);
    await writeFile(
      archive,
      tarOf([
        { name: 'word', content: 'whole' },
        { name: 'cut', content: 'x'.repeat(5000) },
      ]),
    );
    await truncate(archive, 3000);
    await expect(unpack()).rejects.toThrow('it is incomplete');
    await unpack({ ignoresErrors: true });
    expect(logged.at(-1)).toMatch(/^ignoring an error: .*it is incomplete/);
    expect(await readFile(join(root, 'word'), 'utf8')).toBe('whole');
  });

  it('creates missing parent directories with mode 0755', async () => {
    await writeFile(archive, tarOf([{ name: 'usr/share/file', content: 'text' }]));
    await unpack();
    expect((await stat(join(root, 'usr/share'))).mode & 0o777).toBe(0o755);
  });

  it('keeps the original owners for a privileged container', async () => {
    await run('tar', ['-cf', archive, '-C', await createSampleTree(), '.']);
    await unpack({ ids: [] });
    const su = await stat(join(root, 'usr/bin/su'));
    expect([su.mode & 0o7777, su.uid]).toEqual([0o4755, 0]);
    expect((await stat(join(root, 'home/me'))).uid).toBe(1000);
  });
});

describe('unpacking a malicious archive', () => {
  /** Asserts that nothing outside the container's root file system has changed. */
  const expectOutsideUntouched = async () => {
    expect(await readFile(canary, 'utf8')).toBe('alive');
    expect((await readdir(folder)).sort()).toEqual(['canary', 'closed', 'template.tar']);
    expect(await readdir(join(folder, 'closed'))).toEqual(['root']);
    expect((await stat(canary)).nlink).toBe(1);
  };
  const writeMaliciousArchive = (...entries: TarEntry[]) =>
    writeFile(archive, tarOf([{ name: './', type: '5', mode: 0o755 }, ...entries]));
  const tryUnpack = async (kind: 'privileged' | 'unprivileged') =>
    unpack(kind === 'privileged' ? { ids: [] } : {}).catch((error: unknown) => error as RyokanError);

  describe.each(['privileged', 'unprivileged'] as const)('%s', (kind) => {
    it('confines absolute paths and `..` to the root file system', async () => {
      await writeMaliciousArchive(
        { name: canary, content: 'dead' },
        { name: `../../canary`, content: 'dead' },
        { name: `etc/../../../canary`, content: 'dead' },
      );
      await tryUnpack(kind);
      await expectOutsideUntouched();
    });

    it('does not escape through symlinks to directories or files', async () => {
      await writeMaliciousArchive(
        { name: 'up', type: '2', target: '../..' },
        { name: 'up/canary', content: 'dead' },
        { name: 'there', type: '2', target: folder },
        { name: 'there/canary', content: 'dead' },
        { name: 'file', type: '2', target: canary },
        { name: 'file', content: 'dead' },
        { name: 'usr', type: '2', target: '/usr' },
        { name: 'usr/ryokan-was-here', content: 'dead' },
        { name: 'self', type: '2', target: '/proc/self/root' },
        { name: `self${canary}`, content: 'dead' },
      );
      await tryUnpack(kind);
      await expectOutsideUntouched();
      await expect(lstat('/usr/ryokan-was-here')).rejects.toThrow(/ENOENT/);
    });

    it('rejects hard links to files outside the root file system', async () => {
      await writeMaliciousArchive(
        { name: 'one', type: '1', target: canary },
        { name: 'two', type: '1', target: '../../canary' },
        { name: 'there', type: '2', target: folder },
        { name: 'three', type: '1', target: 'there/canary' },
        { name: 'shadow', type: '1', target: '/etc/shadow' },
      );
      expect(await tryUnpack(kind)).toMatchObject({ code: 'unsupported' });
      await expectOutsideUntouched();
      for (const name of await readdir(root)) expect((await lstat(join(root, name))).isFile()).toBe(false);
    });

    it('does not hang on a FIFO at the path of a later file', async () => {
      await writeMaliciousArchive(
        { name: 'pipe', type: '6' },
        { name: 'pipe', content: 'text' },
        { name: 'etc', type: '5' },
      );
      await tryUnpack(kind);
      expect(await readFile(join(root, 'pipe'), 'utf8')).toBe('text');
    });

    it('aborts an archive of ten million files at the entry limit', async () => {
      await writeFile(archive, await bomb());
      const failed = await unpack({
        maxEntries: 20_000,
        ...(kind === 'privileged' ? { ids: [] } : {}),
      }).catch(String);
      expect(failed).toMatch(/it has more than 20000 files/);
      expect((await readdir(root)).length).toBeLessThan(40_000);
      expect(await leftoverProcesses()).toEqual([]);
    });
  });

  it('rejects device nodes for unprivileged containers, and skips only those in /dev for privileged ones', async () => {
    await writeMaliciousArchive(
      { name: 'disk', type: '4', device: [8, 0] },
      { name: 'dev/sda', type: '4', device: [8, 0] },
    );
    expect(await tryUnpack('unprivileged')).toMatchObject({
      code: 'unsupported',
      message: expect.stringMatching(/device nodes/),
    });
    await expect(lstat(join(root, 'disk'))).rejects.toThrow(/ENOENT/);
    await tryUnpack('privileged');
    expect((await lstat(join(root, 'disk'))).isBlockDevice()).toBe(true);
    await expect(lstat(join(root, 'dev/sda'))).rejects.toThrow(/ENOENT/);
  });

  it('rejects owners outside the ID range', async () => {
    await writeMaliciousArchive({ name: 'file', uid: 100_000 });
    expect(await tryUnpack('unprivileged')).toMatchObject({
      code: 'unsupported',
      message: expect.stringMatching(/id range/),
    });
  });

  it.each<[string, () => Promise<void>, RegExp]>([
    ['no archive', () => writeFile(archive, 'x'.repeat(100_000)), /not a tar archive/],
    ['an empty file', () => writeFile(archive, ''), /nothing in it|not a tar archive/],
    ['an archive of nothing', () => writeFile(archive, tarOf([])), /nothing in it/],
    ['a cut tar', () => writeTruncatedArchive(['-cf'], 4000), /incomplete/],
    ['a cut gzip file', () => writeTruncatedArchive(['-czf'], 20), /incomplete|damaged/],
    ['a cut zstd file', () => writeTruncatedArchive(['--zstd', '-cf'], 20), /incomplete|damaged/],
    ['a cut xz file', () => writeTruncatedArchive(['-cJf'], 20), /incomplete|damaged/],
    ['a gzip file of something else', () => writeGzip('hello'.repeat(5000)), /not a tar archive/],
    ['a folder', () => mkdir(archive), /not a regular file/],
  ])('rejects %s', async (_what, make, text) => {
    await make();
    const failed = await unpack().catch((error: unknown) => error);
    expect(failed).toBeInstanceOf(RyokanError);
    expect(String(failed)).toMatch(text);
  });

  /** Writes an archive of about 300 KB and truncates it. */
  async function writeTruncatedArchive(options: readonly string[], missing: number): Promise<void> {
    const tree = await createSampleTree();
    await writeFile(join(tree, 'noise'), randomBytes(300_000));
    await run('tar', [...options, archive, '-C', tree, '.']);
    // tar pads an archive with zeros to a full record. To damage an uncompressed archive, the cut must
    // therefore be in the middle of the data.
    const { size } = await stat(archive);
    await truncate(archive, options.includes('-cf') && options.length === 1 ? 150_000 : size - missing);
  }

  async function writeGzip(text: string): Promise<void> {
    await writeFile(archive, gzipSync(text));
  }
});

/**
 * Returns a 2 MB archive of ten million entries. It repeats one zstd frame, since frames can be concatenated.
 */
async function bomb(): Promise<Buffer> {
  const piece = Buffer.concat(Array.from({ length: 10_000 }, (_, i) => tarEntry({ name: `f${i}` })));
  const plain = join(folder, 'piece');
  await writeFile(plain, piece);
  await run('zstd', ['-q', plain]);
  const compressed = await readFile(`${plain}.zst`);
  await rm(plain);
  await rm(`${plain}.zst`);
  return Buffer.concat(Array.from({ length: 1000 }, () => compressed));
}

/** Returns the command lines of processes that still refer to the root file system. */
async function leftoverProcesses(): Promise<string[]> {
  const found: string[] = [];
  for (const pid of await readdir('/proc')) {
    if (!/^\d+$/.test(pid)) continue;
    const command = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    if (command.includes(root)) found.push(command);
  }
  return found;
}

describe('interrupted unpacking', () => {
  it('leaves no process behind when the user aborts', async () => {
    await writeFile(archive, await bomb());
    const controller = new AbortController();
    const failed = unpack({ signal: controller.signal, onProgress: () => controller.abort() });
    expect(String(await failed.catch((error: unknown) => error))).toMatch(/abort/i);
    expect(await leftoverProcesses()).toEqual([]);
  });

  it('leaves no process behind when aborted at any point, including sandbox setup', async () => {
    await writeFile(archive, await bomb());
    for (let delay = 0; delay < 100; delay += 4) {
      const failed = await unpack({ signal: AbortSignal.timeout(delay) }).catch(String);
      expect(failed).toMatch(/abort|timeout/i);
    }
    expect(await leftoverProcesses()).toEqual([]);
  });

  it('reports a full disk when it runs out of blocks or inodes', async () => {
    const image = join(folder, 'disk.img');
    await writeFile(image, '');
    await truncate(image, 8 * 1024 ** 2);
    await run('mkfs.ext4', ['-q', '-N', '64', image]);
    await run('mount', ['-o', 'loop', image, root]);
    try {
      await writeFile(archive, tarOf([{ name: 'large', content: 'x'.repeat(12 * 1024 ** 2) }]));
      expect(await unpack().catch((error: unknown) => error)).toMatchObject({ code: 'no-space' });
      await rm(join(root, 'large'), { force: true });
      // Use far more files than the file system can hold. Unless tar is stopped at the first failure, it
      // would try to unpack every file.
      await writeFile(archive, tarOf(Array.from({ length: 20_000 }, (_, i) => ({ name: `f${i}` }))));
      expect(await unpack().catch((error: unknown) => error)).toMatchObject({
        code: 'no-space',
        message: expect.stringMatching(/the disk is full after \d{2,3} files/),
      });
    } finally {
      await run('umount', [root]);
    }
  });
});
