import { link, mkdir, readdir, readFile, stat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { detectFormatsInProcess } from '../../../storage/testing/format-detection.ts';
import { bed, local, useTestbed, volids } from './testing/local-storage-testbed.ts';

useTestbed();

describe('uploads', () => {
  const fields = { content: 'iso', filename: 'My installer.iso' };
  const begin = (more: Record<string, string> = {}, size = 1000, user?: string) =>
    bed.call(
      'POST',
      `${local}/upload`,
      {},
      { user, upload: { phase: 'begin', fields: { ...fields, ...more }, size } },
    );
  const spooled = async (data: string | Buffer = isoLike()) => {
    const path = join(bed.services.paths.spool, `pveupload-${Math.random().toString(16).slice(2)}`);
    await writeFile(path, data, { mode: 0o600 });
    return path;
  };
  const commit = async (tmpfilename: string, more: Record<string, string> = {}) =>
    bed.task(
      'POST',
      `${local}/upload`,
      {},
      { upload: { phase: 'commit', fields: { ...fields, ...more, tmpfilename }, size: 1000 } },
    );
  const leftovers = async () => [
    ...(await readdir(bed.services.paths.spool)),
    ...(await readdir(join(bed.root, 'storage/template/iso'))).filter((name) => name.startsWith('.')),
  ];
  /** Returns data that looks like an ISO image, with a volume descriptor at sector 16. */
  const isoLike = () => {
    const data = Buffer.alloc(34 * 1024);
    data.write('CD001', 16 * 2048 + 1);
    return data;
  };

  it('become volumes with a sanitized name', async () => {
    expect(await begin()).toMatchObject({ status: 200, data: null });
    expect(bed.tasks).toEqual([]);
    const task = await commit(await spooled());
    expect(task.status).toBe('OK');
    expect(await volids()).toEqual(['local:iso/My_installer.iso']);
    const path = await bed.services.storage.path('local:iso/My_installer.iso');
    expect((await stat(path)).mode & 0o777).toBe(0o644);
    expect(await leftovers()).toEqual([]);
  });

  it('replace a file of the same name, but only if the new file is valid', async () => {
    await commit(await spooled('old'));
    const path = await bed.services.storage.path('local:iso/My_installer.iso');
    await commit(await spooled('damaged'), { checksum: '0'.repeat(32), 'checksum-algorithm': 'md5' });
    expect(await readFile(path, 'utf8')).toBe('old');
    expect((await commit(await spooled('new'))).status).toBe('OK');
    expect(await readFile(path, 'utf8')).toBe('new');
    expect((await stat(path)).mode & 0o777).toBe(0o644);
    expect(await leftovers()).toEqual([]);
  });

  it('do not replace a file whose name only matches without its non-ASCII characters', async () => {
    await commit(await spooled('old'), { filename: '設計.iso' });
    expect((await begin({ filename: '写真.iso' })).reason).toMatch(/already exists.*ASCII/);
    expect(await readFile(await bed.services.storage.path('local:iso/__.iso'), 'utf8')).toBe('old');
    expect((await commit(await spooled('new'), { filename: '__.iso' })).status).toBe('OK');
  });

  it('do not replace a file that the user may not remove', async () => {
    await commit(await spooled());
    expect((await begin({}, 10, 'uploader@pve')).reason).toMatch(/already exists.*Datastore.Allocate/);
  });

  it('are validated before any data is received', async () => {
    expect((await begin({ filename: 'x.exe' })).errors?.filename).toMatch(/wrong file extension/);
    expect((await begin({ content: 'images' })).errors?.content).toMatch(/enumeration/);
    expect((await begin({ checksum: 'zz', 'checksum-algorithm': 'md5' })).errors?.checksum).toMatch(/32 hex/);
    expect((await begin({ checksum: 'aa' })).errors?.['checksum-algorithm']).toMatch(/missing property/);
    expect((await begin({}, 2 ** 52)).reason).toMatch(/the file needs 4.00 PiB, but/);
    expect((await begin({}, 10, 'looker@pve')).status).toBe(403);
    await bed.call('PUT', '/storage/local', { content: 'images' });
    expect((await begin()).reason).toMatch(/does not support content type 'iso' \(allowed: images\)/);
    expect(bed.tasks).toEqual([]);
  });

  it('are verified against their checksum', async () => {
    const data = isoLike();
    const { createHash } = await import('node:crypto');
    for (const algorithm of ['md5', 'sha1', 'sha224', 'sha256', 'sha384', 'sha512']) {
      const checksum = createHash(algorithm).update(data).digest('hex');
      const more = { filename: `${algorithm}.iso`, 'checksum-algorithm': algorithm };
      const good = await commit(await spooled(data), { ...more, checksum: checksum.toUpperCase() });
      expect(good.status).toBe('OK');
      const wrong = `0000${checksum.slice(4)}`;
      const bad = await commit(await spooled(data), { ...more, filename: 'bad.iso', checksum: wrong });
      expect(bad.status).toContain(checksum);
      expect(bad.status).toContain(wrong);
    }
    expect(await volids()).toHaveLength(6);
    expect(await leftovers()).toEqual([]);
  });

  it('are accepted with a hint if they do not look like an ISO image', async () => {
    const task = await commit(await spooled('not an iso'));
    expect(task.status).toBe('OK');
    expect(task.lines.join()).toContain('does not look like an ISO image');
    expect(await volids()).toHaveLength(1);
  });

  it('are rejected if the image references a backing file', async () => {
    detectFormatsInProcess();
    const path = await spooled('');
    const secret = join(bed.root, 'secret');
    await writeFile(secret, 'x'.repeat(65536));
    await run('qemu-img', ['create', '-q', '-f', 'qcow2', '-b', secret, '-F', 'raw', path]);
    const task = await commit(path, { content: 'import', filename: 'evil.qcow2' });
    expect(task.status).toMatch(/needs a backing file/);
    expect(await volids()).toEqual([]);
    expect(await leftovers()).toEqual([]);
  });

  it('are accepted only as regular files in the spool directory', async () => {
    const secret = join(bed.root, 'secret');
    await writeFile(secret, 'secret');
    const inSpool = (name: string) => join(bed.services.paths.spool, name);
    await symlink(secret, inSpool('link'));
    await mkdir(inSpool('folder'));
    const paths = [secret, 'secret', '/etc/passwd', inSpool('../secret'), inSpool('link'), inSpool('folder')];
    for (const path of [...paths, inSpool('missing'), inSpool('.'), '']) {
      await expect(commit(path)).rejects.toThrow(/upload directory|no longer exists/);
    }
    // A hard link to another file is detected only in the task, because until then the spool file could still
    // be swapped.
    await link(secret, inSpool('hardlink'));
    expect((await commit(inSpool('hardlink'))).status).toMatch(/not a regular file/);
    expect(await readFile(secret, 'utf8')).toBe('secret');
    expect((await stat(secret)).mode & 0o777).toBe(0o644);
    expect(await volids()).toEqual([]);
  });

  it('reject a `tmpfilename` that does not come from the gateway', async () => {
    const tmpfilename = await spooled();
    const response = await bed.call('POST', `${local}/upload`, { ...fields, tmpfilename });
    expect(response.errors?.filename).toMatch(/multipart/);
    expect(bed.tasks).toEqual([]);
  });

  it('leave one whole file when run concurrently with the same name', async () => {
    const paths = await Promise.all([spooled(), spooled(), spooled()]);
    const tasks = await Promise.all(paths.map((path) => commit(path)));
    expect(tasks.map((task) => task.status)).toEqual(['OK', 'OK', 'OK']);
    expect(await readFile(await bed.services.storage.path('local:iso/My_installer.iso'))).toEqual(isoLike());
    expect(await leftovers()).toEqual([]);
  });
});
