import { mkdtempSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import * as checks from '../check/check.ts';
import * as packaging from '../package/package.ts';
import * as changed from '../test/changed.ts';
import * as runTests from '../test/run-tests.ts';
import { billOfMaterials, licensesIn } from './bill-of-materials.ts';
import { parseBaseUrl, releaseCommand } from './release.ts';

test.each([
  ['https://example.com', 'https://example.com/'],
  ['http://[2001:db8::1]:8080/a/b//', 'http://[2001:db8::1]:8080/a/b/'],
])('normalizes the base URL %s', (text, url) => expect(parseBaseUrl(text)).toBe(url));

test.each([
  'example.com',
  'ftp://example.com',
  'https://a:b@example.com',
  'https://example.com/?a',
  'https://example.com/$(a)',
])('rejects the base URL %s', (text) => expect(() => parseBaseUrl(text)).toThrow('is not an HTTP address'));

describe('the release command', () => {
  const release = (output = 'site') =>
    releaseCommand(['--base-url=https://example.com', `--output=${output}`]);

  beforeEach(() => {
    vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    vi.spyOn(changed, 'uncommittedChanges').mockResolvedValue([]);
    vi.spyOn(runTests, 'printMissingForRelease').mockResolvedValue(0);
    vi.spyOn(checks, 'check').mockResolvedValue(0);
    vi.spyOn(packaging, 'preparePackaging').mockImplementation(() => writeFile('/dev/full', 'x'));
    return () => vi.restoreAllMocks().unstubAllEnvs();
  });

  test('refuses an empty --output', () => expect(release('')).rejects.toThrow('specify the folder'));

  test('refuses uncommitted changes', async () => {
    vi.mocked(changed.uncommittedChanges).mockResolvedValue([' M ryokan']);
    await expect(release()).rejects.toThrow('uncommitted changes');
  });

  test('refuses a build that lacks a file of the gate or a due lab', async () => {
    vi.mocked(runTests.printMissingForRelease).mockResolvedValue(1);
    await expect(release()).rejects.toThrow('has not passed the tests above');
  });

  test('refuses a build that fails the static checks', async () => {
    vi.mocked(checks.check).mockResolvedValue(1);
    await expect(release()).rejects.toThrow('./ryokan check');
  });

  test('reports a full disk in one line', () =>
    expect(release()).rejects.toThrow('could not write the release: ENOSPC'));

  test('warns if the packages would name no maintainer', async () => {
    vi.stubEnv('DEBEMAIL', undefined);
    await expect(release()).rejects.toThrow();
    expect(process.stderr.write).toHaveBeenCalledWith(expect.stringContaining('DEBEMAIL is not set'));
  });
});

test('reads licenses only from a machine-readable copyright file', () => {
  const body = 'Files: *\nLicense: GPL-2+ or MIT\n License: quoted\n\nLicense: MIT\n\nLicense: MIT\n';
  expect(licensesIn(`Format: 1.0\n\n${body}`)).toEqual(['GPL-2+ or MIT', 'MIT']);
  expect(licensesIn(body)).toEqual([]);
});

test('lists the operating system, source packages and licenses, but no compiler of the checkout', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-bill-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const setup = String.raw`umask 022
    mkdir -p root/var/lib/dpkg root/usr/share/doc/grub-common medium/pool deb/DEBIAN deb/usr/share/doc
    printf 'Package: grub-common\nStatus: install ok installed\nVersion: 2\nArchitecture: all\n' >root/var/lib/dpkg/status
    printf 'Format: 1.0\n\nLicense: GPL-3+\n' >root/usr/share/doc/grub-common/copyright
    printf 'Package: grub-pc\nSource: grub2 (1:2-3)\nVersion: 1:2-3+b1\nArchitecture: amd64\n' >deb/DEBIAN/control
    ln -s grub-common deb/usr/share/doc/grub-pc
    dpkg-deb --build deb medium/pool
    mkdir live-packages
    sed -i s/grub-pc/live-boot/ deb/DEBIAN/control
    dpkg-deb --build deb live-packages`;
  await run('sh', ['-ec', setup], { cwd: folder });
  const base = { root: join(folder, 'root'), medium: join(folder, 'medium'), bootFiles: folder };
  const busybox = {
    name: 'busybox',
    version: '1',
    architecture: 'amd64',
    source: 'busybox',
    sourceVersion: '1',
    builtUsing: '',
  };
  const tiny = {
    debian: { release: '12', suite: 'bookworm' },
    packages: [busybox],
    copyrightOf: () => 'Format: 1.0\n\nLicense: GPL-2\n',
  };
  const { components }: { components: { name: string }[] } = JSON.parse(
    await billOfMaterials('1', base, tiny, folder),
  );
  expect(Object.fromEntries(components.map((entry) => [entry.name, entry]))).toMatchObject({
    debian: { type: 'operating-system', version: '13' },
    busboy: { licenses: [{ license: { name: 'MIT' } }] },
    'grub-pc': {
      purl: 'pkg:deb/debian/grub-pc@1%3A2-3%2Bb1?arch=amd64&distro=debian-13&upstream=grub2%401%3A2-3',
      licenses: [{ license: { name: 'GPL-3+' } }],
      properties: [{ value: 'grub2' }, { value: '1:2-3' }],
      externalReferences: [{ url: 'https://snapshot.debian.org/package/grub2/1%3A2-3/' }],
    },
    busybox: {
      purl: expect.stringContaining('distro=debian-12'),
      licenses: [{ license: { name: 'GPL-2' } }],
    },
    'live-boot': { version: '1:2-3+b1' },
  });
  expect(components.filter(({ name }) => name.includes('typescript'))).toEqual([]);
}, 60_000);
