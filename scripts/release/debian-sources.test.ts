import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import type { DebianPackage } from '@ryokan/server/launch/builders/apt-download.ts';
import { beforeEach, expect, test, vi } from 'vitest';
import { downloadSources } from './debian-sources.ts';

vi.setConfig({ testTimeout: 60_000 });

let folder: string;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), text);
}

beforeEach(async ({ skip }) => {
  skip(!existsSync('/usr/bin/apt-ftparchive'), 'apt-utils is not installed');
  folder = mkdtempSync(join(tmpdir(), 'ryokan-sources-'));
  for (const file of ['linux_1', 'linux_2', 'linux-signed_1', 'zfs_3', 'busybox_4']) {
    const [name, version] = file.split('_');
    write(
      `mirror/${file}.dsc`,
      `Format: 1.0\nSource: ${name}\nBinary: ${name}\nVersion: ${version}\nFiles:\n`,
    );
  }
  write(
    'mirror/Sources',
    (await run('apt-ftparchive', ['sources', '.'], { cwd: join(folder, 'mirror') })).stdout,
  );
  write('root/etc/apt/sources.list', `deb [trusted=yes] copy:${folder}/mirror ./\n`);
  write('pool/tree/DEBIAN/control', 'Package: zfs-dkms\nSource: zfs (3)\nVersion: 3+b1\nArchitecture: all\n');
  await run('dpkg-deb', ['--nocheck', '--build', 'tree', 'zfs.deb'], { cwd: join(folder, 'pool') });
  return () => rmSync(folder, { recursive: true });
});

async function download(builtUsing: string, packages: DebianPackage[] = []): Promise<string[]> {
  write(
    'root/var/lib/dpkg/status',
    'Package: kernel\nStatus: install ok installed\nSource: linux-signed\nVersion: 1\nArchitecture: all\n' +
      `Built-Using: ${builtUsing}\n`,
  );
  const base = { root: join(folder, 'root'), bootFiles: join(folder, 'pool'), medium: '' };
  const tiny = { debian: { release: '13', suite: 'trixie' }, packages };
  const files = await downloadSources(base, tiny, join(folder, 'cache'), mkdtempSync(join(folder, 'work-')));
  for (const file of files)
    expect(readFileSync(file)).toEqual(readFileSync(join(folder, 'mirror', basename(file))));
  return files.map((file) => basename(file));
}

test('downloads the exact sources of installed packages, of the pool and of embedded code', async () => {
  expect(await download('linux (= 1)')).toEqual(['linux-signed_1.dsc', 'linux_1.dsc', 'zfs_3.dsc']);
});

test('downloads the sources of the image tiny too', async () => {
  const busybox = {
    name: 'busybox-static',
    version: '4+b1',
    architecture: 'amd64',
    source: 'busybox',
    sourceVersion: '4',
    builtUsing: 'linux (= 2)',
  };
  expect(await download('linux (= 1)', [busybox])).toEqual(
    expect.arrayContaining(['busybox_4.dsc', 'linux_2.dsc']),
  );
});

test('returns cached files too, repairs a truncated one and drops the outdated ones', async () => {
  expect(await download('linux (= 1), linux (= 2)')).toHaveLength(4);
  write('cache/sources/zfs_3.dsc', 'Format');
  const expected = ['linux-signed_1.dsc', 'linux_2.dsc', 'zfs_3.dsc'];
  expect(await download('linux (= 2)')).toEqual(expected);
  expect(readdirSync(join(folder, 'cache/sources')).sort()).toEqual(expected);
});

test('fails instead of taking another version if the mirror has dropped one', async () => {
  await expect(download('linux (= 0)')).rejects.toThrow(/linux[\s\S]*If Debian has replaced a version/);
});
