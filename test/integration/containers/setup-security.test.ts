/** Tests the passwords and keys that container setup installs, and its handling of a malicious root file system. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { lstat, mkdir, mkdtemp, readdir, readFile, rm, stat, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import type { AnyText } from '@ryokan/api/text.ts';
import { describe, expect, it } from 'vitest';
import { setUpContainer } from '../../../packages/server/src/guests/lxc/setup/setup.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { systems } from '../../fixtures/container-setup/systems.ts';
import { readTree } from '../../support/containers/file-tree.ts';
import {
  base,
  config,
  createRootfs,
  folder,
  ids,
  root,
  setUp,
  text,
  useSetupRoot,
} from '../../support/containers/setup-root.ts';

useSetupRoot();

it('replaces the snakeoil key in a clone of a saved image', async () => {
  const path = '/etc/ssl/private/ssl-cert-snakeoil.key';
  await createRootfs({ ...systems.debian, [path]: 'known to all', '/etc/ssh/ssh_host_ed25519_key': '' });
  await setUp({}, { origin: 'clone' });
  expect(await text(path)).toContain('PRIVATE KEY');
});

it('replaces the SSH host key in a clone', async () => {
  const path = '/etc/ssh/ssh_host_ed25519_key';
  await createRootfs({ ...systems.debian, [path]: 'of the original' });
  await setUp({}, { origin: 'clone' });
  expect(await text(path)).toContain('PRIVATE KEY');
});

it("replaces a template's snakeoil key and certificate once", async () => {
  const path = '/etc/ssl/private/ssl-cert-snakeoil.key';
  await createRootfs({ ...systems.debian, [path]: 'known to all' });
  await setUp();
  const key = await text(path);
  await setUp({}, { origin: undefined });
  const certificate = new X509Certificate(await text('/etc/ssl/certs/ssl-cert-snakeoil.pem'));
  expect([certificate.checkHost('web'), certificate.checkPrivateKey(createPrivateKey(key))]).toEqual([
    'web',
    true,
  ]);
});

describe('logins', () => {
  it("sets root's password hash and SSH keys with the file modes that sshd requires", async () => {
    await createRootfs({ ...systems.debian, '/root/.ssh/authorized_keys': 'ssh-rsa OLD me' });
    const before = await text('/etc/shadow');
    await setUp({}, { password: `p'w $(x)`, sshKeys: 'ssh-ed25519 AAAA one\nssh-rsa OLD me\n' });
    const [, salt, hash] =
      /^root:\$5\$([^$]+)\$([^:]+):\d+:0:99999:7:::$/m.exec(await text('/etc/shadow')) ?? [];
    const hashed = await run('openssl', ['passwd', '-5', '-salt', salt ?? '', '-stdin'], {
      input: `p'w $(x)\n`,
    });
    expect(hashed.stdout.trim()).toBe(`$5$${salt}$${hash}`);
    expect((await text('/etc/shadow')).split('\n').slice(1)).toEqual(before.split('\n').slice(1));
    expect(await text('/root/.ssh/authorized_keys')).toBe('ssh-rsa OLD me\nssh-ed25519 AAAA one\n');
    const fresh = await mkdtemp(join(folder, 'fresh-'));
    await setUpContainer({
      root: fresh,
      ids,
      origin: 'new',
      log: () => {},
      config: { ...config, ostype: 'debian' },
      sshKeys: 'k',
    });
    const modes = await Promise.all(
      ['root/.ssh', 'root/.ssh/authorized_keys'].map((path) => stat(join(fresh, path))),
    );
    expect(modes.map(({ mode, uid }) => [mode & 0o777, uid])).toEqual([
      [0o700, base],
      [0o600, base],
    ]);
  });

  it('leaves an unknown system unchanged and reports that the password and keys were not set', async () => {
    await createRootfs({ '/bin/app': 'a program', '/etc/passwd': 'root:x:0:0::/:/bin/app' });
    const before = await readTree(root);
    const warnings: string[] = [];
    const log = (line: AnyText) => void warnings.push(String(line));
    await setUp({}, { password: 'secret', sshKeys: 'ssh-ed25519 AAAA', log });
    await setUp({}, { log });
    expect(warnings).toEqual([
      expect.stringMatching(/^the password and SSH keys of root were not set: .*unmanaged/),
    ]);
    expect(await readTree(root)).toEqual(before);
  });

  it.each([
    ['without password and key', '*', {}, 1],
    ['with a locked password', '!$y$j9T$hash', {}, 1],
    ['with a password', '*', { password: 'secret' }, 0],
    ['with a key', '*', { sshKeys: 'ssh-ed25519 AAAA' }, 0],
    ['with the password of its template', '$y$j9T$hash', {}, 0],
    ['of a template that asks for none', '', {}, 0],
  ])('warns on creation only if root cannot log in: %s', async (_what, hash, options, warnings) => {
    await createRootfs({ ...systems.debian, '/etc/shadow': `root:${hash}:19000:0:99999:7:::\n` });
    let count = 0;
    const onNoLogin = () => void count++;
    await setUp({}, { ...options, onNoLogin });
    await setUp({}, { ...options, onNoLogin, origin: undefined });
    expect(count).toBe(warnings);
  });

  it('generates unique SSH host keys once, on creation', async () => {
    await createRootfs({
      ...systems.debian,
      '/etc/ssh/ssh_host_ed25519_key': 'known to all',
      '/etc/ssh/ssh_host_ed25519_key.pub': 'x',
    });
    await setUp();
    expect(await text('/etc/ssh/ssh_host_ed25519_key')).toMatch(/^-----BEGIN OPENSSH PRIVATE KEY-----/);
    expect(await text('/etc/ssh/ssh_host_ed25519_key.pub')).toMatch(/^ssh-ed25519 \S+ root@web\n$/);
    const key = await text('/etc/ssh/ssh_host_ed25519_key');
    await setUp({}, { origin: undefined });
    expect(await text('/etc/ssh/ssh_host_ed25519_key')).toBe(key);
  });
});

describe('malicious root file system', () => {
  const expectOutsideUntouched = async () => {
    expect(await readFile(join(folder, 'canary'), 'utf8')).toBe('alive');
    expect((await readdir(folder)).sort()).toEqual(['canary', 'root']);
  };

  it('resolves escaping symlinks inside the root file system', async () => {
    await createRootfs({
      ...systems.debian,
      '/etc/hosts': `-> ${join(folder, 'canary')}`,
      '/etc/hostname': '-> ../../../../../../etc/name',
    });
    const hostname = readFileSync('/etc/hostname', 'utf8');
    await setUp({}, { password: 'secret' });
    await expectOutsideUntouched();
    expect(await text('/etc/name')).toBe('web\n');
    expect(readFileSync('/etc/hostname', 'utf8')).toBe(hostname);
    expect(await text(join(folder, 'canary'))).toMatch(/192.0.2.10 web/);
  });

  it.each([
    ['/etc', '-> ../..'],
    ['/etc', '-> /'],
    ['/root', '-> ../../../root'],
    ['/etc/network', '-> /proc/self/root/etc'],
    ['/etc/systemd', '-> /proc/1/root/etc/systemd'],
  ])('writes nothing outside the root file system with the symlink %s %s', async (path, target) => {
    await mkdir(join(root, 'etc'), { recursive: true });
    if (path === '/etc') await rm(join(root, 'etc'), { recursive: true });
    await symlink(target.slice(3), join(root, path));
    const outside = (await readdir('/')).sort();
    const shadow = readFileSync('/etc/shadow', 'utf8');
    await setUp({ ostype: 'debian' }, { password: 'secret', sshKeys: 'evil' }).catch(
      (error: unknown) => error,
    );
    await expectOutsideUntouched();
    expect((await readdir('/')).sort()).toEqual(outside);
    expect(readFileSync('/etc/shadow', 'utf8')).toBe(shadow);
  });

  it.each([
    ['a pipe', (path: string) => run('mkfifo', [path])],
    ['a device', (path: string) => run('mknod', [path, 'c', '1', '7'])],
    [
      'a socket',
      (path: string) => run('python3', ['-c', `import socket;socket.socket(socket.AF_UNIX).bind("${path}")`]),
    ],
  ])("replaces %s at a file's path with a regular file", async (_what, make) => {
    await createRootfs({ ...systems.debian });
    await rm(join(root, 'etc/hostname'));
    await make(join(root, 'etc/hostname'));
    await setUp();
    expect((await lstat(join(root, 'etc/hostname'))).isFile()).toBe(true);
    expect(await text('/etc/hostname')).toBe('web\n');
  });

  it.each([
    ['a folder', (path: string) => mkdir(path), /is a folder/],
    ['a ring of links', (path: string) => symlink('hostname', path), /too many links/],
    ['a file of 1 GiB', (path: string) => run('truncate', ['-s', '1G', path]), /too long/],
  ])("rejects %s at a file's path with a clear error", async (_what, make, problem) => {
    await createRootfs({ ...systems.debian });
    await rm(join(root, 'etc/hostname'));
    await make(join(root, 'etc/hostname'));
    await expect(setUp()).rejects.toThrow(problem);
  });
});
