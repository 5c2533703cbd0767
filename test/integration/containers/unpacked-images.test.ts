/** Tests the cache of unpacked images: what a further container gets, what it must not get, and when the cache gives way. */
import { readdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { fileVersion } from '../../../packages/server/src/storage/backup-index/file-version.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { writePaddedImage } from '../../support/images/padded-image.ts';
import { mountSparseFileSystem, type SparseFileSystem } from '../../support/storage/sparse-file-system.ts';

const padding = { files: 17, fileBytes: 1024 ** 2 };
let lab: ContainerLab;
let btrfs: SparseFileSystem;
let ext4: SparseFileSystem;

const writeImage = (name: string, seed: string) =>
  writePaddedImage(join(lab.node.dataDir, 'storage/template/cache', name), padding, seed);

beforeAll(async () => {
  [btrfs, ext4] = [await mountSparseFileSystem('btrfs', '4G'), await mountSparseFileSystem('ext4', '2G')];
  lab = await openContainerLab('unpacked', { natBridge: true, withoutTrash: true });
  await lab.node.addStorage({ storage: 'subvols', type: 'btrfs', path: btrfs.path, content: 'rootdir' });
  await lab.node.addStorage({ storage: 'files', type: 'dir', path: ext4.path, content: 'rootdir' });
}, 120_000);
afterEach(async () => {
  for (const { vmid } of await lab.admin.get<{ vmid: number }[]>(`${lab.node.path}/lxc`))
    await lab.admin.run('DELETE', lab.path(vmid), { force: 1 });
}, 120_000);
afterAll(async () => {
  await lab?.close();
  await btrfs?.remove();
  await ext4?.remove();
});

/** Returns true if the container has been created from the cache. */
async function create(vmid: number, storage: string, image: string, params = {}): Promise<boolean> {
  const volumes = { rootfs: `${storage}:0.125`, mp0: `${storage}:0.0625,mp=/data` };
  const { log } = await lab.create(vmid, { ostemplate: `local:vztmpl/${image}`, ...volumes, ...params });
  return log.join('\n').includes('from an earlier extraction');
}

async function inside(vmid: number, command: string): Promise<string> {
  await lab.power(vmid, 'start');
  return lab.inside(vmid, command);
}

describe.each(['subvols', 'files'])('on the storage %s', { timeout: 180_000 }, (storage) => {
  test('a further container gets the files of the image, and nothing of the first container', async () => {
    await writeImage('app.tar', 'one');
    const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl';
    expect(await create(100, storage, 'app.tar', { 'ssh-public-keys': key })).toBe(false);
    await inside(100, 'touch /mine /data/mine; ls /root/.ssh/authorized_keys');
    expect(await create(101, storage, 'app.tar')).toBe(true);
    const show =
      'cat /etc/hostname; stat -c %u /data/seed; ls /data /mine /root/.ssh 2>/dev/null; cat /data/seed';
    expect(await inside(101, show)).toBe('box101\n33\n/data:\nseed\none');
    const [first, second] = [await lab.config(100), await lab.config(101)];
    expect(second['oci-config']).toBe(first['oci-config']);
    const sizes = await lab.admin.get<{ vmid: number; size: number }[]>(
      `${lab.node.path}/storage/${storage}/content`,
    );
    const sizesOf = (owner: number) => sizes.filter(({ vmid }) => vmid === owner).map(({ size }) => size);
    expect(sizesOf(101).sort()).toEqual(sizesOf(100).sort());
    expect(sizes).toHaveLength(4);
  });

  test('another ID map or a replaced archive is unpacked anew', async () => {
    await writeImage('changing.tar', 'one');
    await create(100, storage, 'changing.tar');
    expect(await create(101, storage, 'changing.tar', { unprivileged: 0 })).toBe(false);
    expect(await inside(101, 'stat -c %u /data/seed')).toBe('33');
    await writeImage('changing.tar', 'two');
    expect(await create(102, storage, 'changing.tar')).toBe(false);
    expect(await inside(102, 'cat /data/seed')).toBe('two');
  });
});

test('a second update to the same image copies its root, and keeps the data', {
  timeout: 240_000,
}, async () => {
  await writeImage('version-1.tar', 'one');
  await writeImage('version-2.tar', 'two');
  const outputs: string[] = [];
  for (const vmid of [100, 101]) {
    await create(vmid, 'subvols', 'version-1.tar');
    const update = ['update-image', String(vmid), 'local:vztmpl/version-2.tar', '--wait', '0'];
    const { stdout, stderr } = await lab.node.cli(...update);
    outputs.push(stdout + stderr);
  }
  expect(outputs.map((text) => text.includes('from an earlier extraction'))).toEqual([false, true]);
  expect(await lab.config(101)).toMatchObject({ 'oci-config': (await lab.config(100))['oci-config'] });
  if ((await lab.status(101)).status === 'stopped') await lab.power(101, 'start');
  expect(await lab.inside(101, 'cat /data/seed /version')).toBe('onetwo');
});

describe('a damaged entry', { timeout: 120_000 }, () => {
  /** Creates container 100, and returns the path of the new entry. */
  async function newEntry(storage: string, { path }: SparseFileSystem): Promise<string> {
    const folder = join(path, '.unpacked-images');
    const before = await readdir(folder).catch((): string[] => []);
    await writeImage('damaged.tar', '');
    await create(100, storage, 'damaged.tar');
    return join(folder, (await readdir(folder)).find((name) => !before.includes(name)) ?? 'none');
  }

  test('is replaced if an image has been overwritten, truncated or deleted', async () => {
    const entry = await newEntry('files', ext4);
    await writeFile(join(entry, '0'), 'XXXX', { flag: 'r+' });
    expect(await create(101, 'files', 'damaged.tar')).toBe(false);
    await truncate(join(entry, '0'), 10 * 1024 ** 2);
    expect(await create(102, 'files', 'damaged.tar')).toBe(false);
    await rm(join(entry, '1'));
    expect(await create(103, 'files', 'damaged.tar')).toBe(false);
    expect(await create(104, 'files', 'damaged.tar')).toBe(true);
  });

  test('is replaced if a subvolume has been made writable', async () => {
    const subvolume = join(await newEntry('subvols', btrfs), '0');
    await expect(writeFile(join(subvolume, 'added'), '')).rejects.toThrow('EROFS');
    await run('btrfs', ['property', 'set', '-ts', subvolume, 'ro', 'false']);
    expect(await create(101, 'subvols', 'damaged.tar')).toBe(false);
    expect(await create(102, 'subvols', 'damaged.tar')).toBe(true);
  });

  test('fails only one creation if it looks unchanged and cannot be mounted', async () => {
    const entry = await newEntry('files', ext4);
    const [image, recordPath] = [join(entry, '0'), join(entry, 'image.json')];
    await truncate(image, 10 * 1024 ** 2);
    const record = JSON.parse(await readFile(recordPath, 'utf8')) as { versions: unknown[] };
    await expect.poll(async () => fileVersion(await stat(image))).toBeDefined();
    record.versions[0] = fileVersion(await stat(image));
    await writeFile(recordPath, JSON.stringify(record));
    await expect(create(101, 'files', 'damaged.tar')).rejects.toThrow('extracts the image anew');
    expect(await create(101, 'files', 'damaged.tar')).toBe(false);
  });
});

test('an entry expires, and all give way when the storage fills up', { timeout: 180_000 }, async () => {
  const folder = join(ext4.path, '.unpacked-images');
  await rm(folder, { recursive: true, force: true });
  await writeImage('old.tar', '');
  await create(100, 'files', 'old.tar');
  const [old = ''] = await readdir(folder);
  await run('touch', ['--date=8 days ago', join(folder, old)]);
  await writeImage('new.tar', '');
  await create(101, 'files', 'new.tar');
  expect(await readdir(folder)).toEqual([expect.not.stringContaining(old)]);
  await writeFile(join(ext4.path, 'filler'), '');
  await run('fallocate', ['--length=1500M', join(ext4.path, 'filler')]);
  await expect.poll(() => readdir(folder), { timeout: 30_000 }).toEqual([]);
  expect(await create(102, 'files', 'new.tar')).toBe(false);
  expect(await readdir(folder)).toEqual([]);
  expect(await inside(101, 'ls /usr')).toBe('0');
});
