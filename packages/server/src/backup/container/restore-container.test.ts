/** Restores containers to subvolumes, which plain directories simulate. */
import { mkdir, readdir, readFile, readlink, symlink, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { run } from '../../host/process/exec.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import type { VolumeFormat } from '../../storage/core/driver.ts';
import { excludeOptions } from './excludes.ts';
import { findMounts } from './mount-paths.ts';
import { containerRestorer } from './restore-container.ts';

// A restore syncs the file system, which is slow on a busy disk.
vi.setConfig({ testTimeout: 120_000 });

let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
  await registerGuest(bed.services.store, 'lxc', 'pve1', 100, 'lock: create\n', 'test');
});
afterEach(() => bed.cleanup());

const volumePath = (number: number) => join(bed.root, `subvol-100-disk-${number}`);

/** Returns an archive with a merged /usr, an absolute link, and the files /usr/lib/x/data and /var/a/b/data. */
async function archiveWith(config: string, exclude: readonly string[]): Promise<string> {
  const [tree, archive] = [join(bed.root, 'tree'), join(bed.root, 'vzdump-lxc-100.tar')];
  for (const folder of ['etc/vzdump', 'usr/lib/x', 'var/a/b'])
    await mkdir(join(tree, folder), { recursive: true });
  await writeFile(join(tree, 'etc/vzdump/pct.conf'), config);
  await writeFile(join(tree, 'usr/lib/x/data'), 'saved');
  await writeFile(join(tree, 'var/a/.pxarexclude'), '');
  await writeFile(join(tree, 'var/a/b/data'), 'saved');
  await symlink('usr/lib', join(tree, 'lib'));
  await symlink('/lib/../lib/x', join(tree, 'srv'));
  const members = ['--directory', tree, ...excludeOptions(exclude), '.'];
  await run('tar', ['--create', '--file', archive, '--sort=name', ...members]);
  return archive;
}

/** Restores to a storage that supports `format`. Adds the size of each new volume to `sizes`. */
async function restore(
  config: string,
  format: string,
  sizes: number[] = [],
  lines: string[] = [],
  exclude: string[] = [],
  changes: Record<string, string> = {},
  damage: (archive: string) => Promise<unknown> = async () => {},
) {
  const storage = {
    assertContentAllowed() {},
    configs: () => [],
    config: () => ({ storage: 'tank', type: 'zfspool', properties: { pool: 'tank' } }),
    mustWait: async () => false,
    driver: async () => ({ capabilities: { localPath: true, imageFormats: [format as VolumeFormat] } }),
    async allocate(_storage: string, { size }: { size: number }) {
      const number = sizes.push(size) - 1;
      await mkdir(volumePath(number));
      return `tank:subvol-100-disk-${number}`;
    },
    path: async (volid: string) => volumePath(Number(volid.at(-1))),
    info: async (volid: string) => ({ size: sizes[Number(volid.at(-1))] }),
  };
  const services = testServices({ ...bed.services, storage });
  const log = (line: unknown) => void lines.push(String(line));
  const task = testTask({ log, warn: log });
  const options = { source: await archiveWith(config, exclude), changes, limit: {} };
  await damage(options.source);
  return containerRestorer.restoreVolumes(services, 100, partial(options), task);
}

describe.skipIf(process.getuid?.() !== 0)('an uncompressed archive with zeros', () => {
  const config = 'rootfs: tank:subvol-100-disk-0,size=1G\n';
  const restoreAfter = (change: (archive: string) => Promise<unknown>) =>
    restore(config, 'subvol', [], [], [], {}, change);

  test('is refused if the zeros have replaced files', async () => {
    const zeroEnd = async (archive: string) => {
      await truncate(archive, (await readFile(archive)).indexOf('./var/'));
      await truncate(archive, 1024 ** 2);
    };
    await expect(restoreAfter(zeroEnd)).rejects.toThrow('has been replaced with zeros');
  });

  test('is refused if the zeros have replaced whole files in its middle', async () => {
    const zeroMiddle = async (archive: string) => {
      const bytes = await readFile(archive);
      await writeFile(archive, bytes.fill(0, bytes.indexOf('./usr/lib/x/data'), bytes.indexOf('./var/')));
    };
    await expect(restoreAfter(zeroMiddle)).rejects.toThrow('zeros have replaced some of its files');
  });

  test('is restored if the zeros are the data of its last file', async () => {
    await writeFile(join(bed.root, 'zeros'), Buffer.alloc(1024 ** 2));
    await restoreAfter((archive) => run('tar', ['--append', '--file', archive, '-C', bed.root, './zeros']));
    expect(await readFile(join(volumePath(0), 'zeros'))).toHaveLength(1024 ** 2);
  });
});

test.skipIf(process.getuid?.() !== 0).each(['/usr/lib/x', '/lib/x', '/srv'])(
  'restores the files of a mount point at %s to its volume, and keeps the links in its path',
  async (path) => {
    const mount = `mp0: tank:subvol-100-disk-1,mp=${path},backup=1,size=1G`;
    const { config, backedUp } = await restore(
      `rootfs: tank:subvol-100-disk-0,size=1G\n${mount}\n`,
      'subvol',
    );
    expect(config.properties.mp0).toContain(`mp=${path},`);
    expect(Object.keys(backedUp)).toEqual(['rootfs', 'mp0']);
    expect(await readFile(join(volumePath(1), 'data'), 'utf8')).toBe('saved');
    expect(await readlink(join(volumePath(0), 'lib'))).toBe('usr/lib');
  },
);

test.skipIf(process.getuid?.() !== 0).each(['/usr/lib/x', '/usr/lib/x/', '/usr/lib'])(
  'does not replace a mount point whose files were excluded with %s',
  async (pattern) => {
    const config =
      'rootfs: tank:subvol-100-disk-0,size=1G\nmp0: tank:subvol-100-disk-1,mp=/usr/lib/x,backup=1,size=1G\n';
    const { backedUp } = await restore(config, 'subvol', [], [], [pattern]);
    expect(Object.keys(backedUp)).toEqual(['rootfs']);
  },
);

test.skipIf(process.getuid?.() !== 0)(
  'does not replace a root file system whose files were excluded',
  async () => {
    const config =
      'rootfs: tank:subvol-100-disk-0,size=1G\nmp0: tank:subvol-100-disk-1,mp=/usr/lib/x,backup=1,size=1G\n';
    const { backedUp } = await restore(config, 'subvol', [], [], ['/lib', '/srv', '/var']);
    expect(Object.keys(backedUp)).toEqual(['mp0']);
  },
);

test.skipIf(process.getuid?.() !== 0).each([
  ['/usr/lib/x', '/usr/lib/x/', 1],
  ['/usr/lib/x', '/lib/x', 0],
])('of the mount points at %s and %s, restores only the topmost one', async (first, second, top) => {
  const mounts = [first, second].map(
    (path, i) => `mp${i}: tank:subvol-100-disk-${i + 1},mp=${path},backup=1,size=1G\n`,
  );
  const { backedUp } = await restore(`rootfs: tank:subvol-100-disk-0,size=1G\n${mounts.join('')}`, 'subvol');
  expect(Object.keys(backedUp)).toEqual(['rootfs', `mp${top}`]);
  expect(await readFile(join(volumePath(top + 1), 'data'), 'utf8')).toBe('saved');
});

test.skipIf(process.getuid?.() !== 0)(
  'does not replace a volume that a parent mount point hides',
  async () => {
    const mounts = ['/lib/x', '/usr/lib'].map(
      (path, i) => `mp${i}: tank:subvol-100-disk-${i + 1},mp=${path},backup=1,size=1G\n`,
    );
    const { backedUp } = await restore(
      `rootfs: tank:subvol-100-disk-0,size=1G\n${mounts.join('')}`,
      'subvol',
    );
    expect(backedUp).not.toHaveProperty('mp0');
    expect(await readFile(join(volumePath(2), 'x/data'), 'utf8')).toBe('saved');
  },
);

test.skipIf(process.getuid?.() !== 0)('restores the files next to the embedded config', async () => {
  await mkdir(join(bed.root, 'tree/etc/vzdump'), { recursive: true });
  for (const name of ['hook.sh', 'pct.fw']) await writeFile(join(bed.root, 'tree/etc/vzdump', name), '');
  await restore('rootfs: tank:subvol-100-disk-0,size=1G\n', 'subvol');
  expect(await readdir(join(volumePath(0), 'etc/vzdump'))).toEqual(['hook.sh']);
});

test.skipIf(process.getuid?.() !== 0)('leaves no directory of the embedded config', async () => {
  await restore('rootfs: tank:subvol-100-disk-0,size=1G\n', 'subvol');
  expect(await readdir(join(volumePath(0), 'etc'))).toEqual([]);
});

test.skipIf(process.getuid?.() !== 0)('keeps an excluded mount point of another VMID attached', async () => {
  const mp0 = 'tank:subvol-9999-disk-5,mp=/data,size=1G';
  const config = `rootfs: tank:subvol-100-disk-0,size=1G\nmp0: ${mp0}\n`;
  await bed.services.store.commit([], [{ path: 'nodes/pve1/lxc/100.conf', text: config }]);
  expect((await restore(config, 'subvol')).config.properties.mp0).toBe(mp0);
});

test.skipIf(process.getuid?.() !== 0)(
  'keeps backup=1 if a new size spells the path differently',
  async () => {
    const saved =
      'rootfs: tank:subvol-100-disk-0,size=1G\nmp0: tank:subvol-100-disk-1,mp=/usr/lib/x,backup=1,size=1G\n';
    const { config } = await restore(saved, 'subvol', [], [], [], { mp0: 'tank:2,mp=/usr/lib/x/' });
    expect(config.properties.mp0).toContain('backup=1');
  },
);

test.each([
  ['1', true],
  ['0', false],
])('with unprivileged=%s, warns about the owners on a retained volume: %s', async (unprivileged, warns) => {
  const config = 'rootfs: tank:subvol-100-disk-0,size=1G\nmp0: tank:subvol-100-disk-5,mp=/data,size=1G\n';
  await bed.services.store.commit([], [{ path: 'nodes/pve1/lxc/100.conf', text: config }]);
  const lines: string[] = [];
  // Only the log matters here. The later steps need an image.
  await restore(config, 'raw', [], lines, [], { unprivileged }).catch(() => {});
  expect(lines.join().includes('mp0: the restored container has a different ID mapping')).toBe(warns);
});

test.each([
  [['/lib', '/srv', '/usr', '/var'], ['rootfs']],
  [['/lib', '/srv', '/usr'], []],
])('without mount points and with %j excluded, the volumes without files are %j', async (exclude, keys) => {
  const found = await findMounts(await archiveWith('', exclude), {}, new AbortController().signal);
  expect(found.withoutFiles).toEqual(keys);
});

test.each([
  ['a file in a subdirectory', ['/var'], [], []],
  ['only directories', ['/var'], ['/var/a/'], ['mp0']],
  ['only directories and a .pxarexclude file', ['/var/a'], ['/var/a/b/'], ['mp0']],
  ['only the files of a nested mount point', ['/var', '/var/a/b'], [], ['mp0']],
])('finds the volumes without files if the backup has %s', async (_, paths, exclude, withoutFiles) => {
  const mounts = paths.map((path, i) => [`mp${i}`, `tank:1,mp=${path},backup=1`]);
  const archive = await archiveWith('', exclude);
  const found = await findMounts(archive, Object.fromEntries(mounts), new AbortController().signal);
  expect(found.withoutFiles).toEqual(withoutFiles);
});

test.each([
  [',size=0', 'subvol', 0],
  ['', 'subvol', 0],
  [',size=0', 'raw', 8],
])('restores a subvolume with the options "%s" as a %s volume of %i GiB', async (size, format, gib) => {
  const [sizes, lines]: [number[], string[]] = [[], []];
  // Only the allocation matters here. The later steps need root, or an image.
  await restore(`rootfs: tank:subvol-100-disk-0${size}\n`, format, sizes, lines).catch(() => {});
  expect(sizes).toEqual([gib * 1024 ** 3]);
  expect(lines.join().includes('8 GiB')).toBe(gib > 0);
});

test('reports that the files in /dev are skipped, and warns about a volume that is mounted there', async () => {
  const lines: string[] = [];
  const config =
    'rootfs: tank:subvol-100-disk-0,size=1G\nmp0: tank:subvol-100-disk-1,mp=/dev/x,backup=1,size=1G\n';
  // Only the log matters here. The later steps need an image.
  await restore(config, 'raw', [], lines).catch(() => {});
  expect(lines.join()).toContain('files in /dev are not restored');
  expect(lines.join()).toContain('mp0: the new volume is empty');
});
