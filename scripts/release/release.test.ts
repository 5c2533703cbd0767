import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import { isoName } from '../iso/iso.ts';
import { SigningKey } from '../package/signing-key.ts';
import { licensesIn } from './bill-of-materials.ts';
import { parseBaseUrl } from './release.ts';
import { addVersion, writePages } from './site.ts';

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

test('reads licenses only from a machine-readable copyright file', () => {
  const body = 'Files: *\nLicense: GPL-2+ or MIT\n License: quoted\n\nLicense: MIT\n\nLicense: MIT\n';
  expect(licensesIn(`Format: 1.0\n\n${body}`)).toEqual(['GPL-2+ or MIT', 'MIT']);
  expect(licensesIn(body)).toEqual([]);
});

test('keeps earlier versions, signs their checksums, and links only to files in the folder', async ({
  skip,
}) => {
  skip(
    !['gpg', 'gpg-agent', 'gpgv'].every((name) => existsSync(`/usr/bin/${name}`)),
    'GnuPG is not installed',
  );
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-release-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  vi.stubEnv('XDG_CONFIG_HOME', folder);
  const key = await SigningKey.open(undefined).finally(() => vi.unstubAllEnvs());
  onTestFinished(() => key.close());
  const site = join(folder, 'site');
  const keyring = join(site, 'apt/ryokan-archive-keyring.gpg');
  await key.exportPublicKey(keyring);
  const versions = ['0.10.0+20270301000000.2.gbbbbbbbb', '0.9.0+20270101000000.1.gaaaaaaaa'];
  for (const version of versions) {
    const files = [isoName(version), 'sbom.cdx.json'].map((name) => join(folder, name));
    for (const file of files) writeFileSync(file, version);
    await addVersion(site, version, files, key);
    const cwd = join(site, version);
    await run('gpgv', ['--homedir', folder, '--keyring', keyring, 'SHA256SUMS.asc', 'SHA256SUMS'], { cwd });
    expect((await run('sha256sum', ['--check', 'SHA256SUMS'], { cwd })).stdout.match(/: OK/g)).toHaveLength(
      2,
    );
  }
  await writePages(site, 'https://example.com/ryokan/', key);

  const read = (page: string) => readFileSync(join(site, page), 'utf8');
  expect(read('index.html').match(/>ryokan-[\d.]+/g)).toEqual([
    '>ryokan-0.10.0',
    '>ryokan-0.10.0',
    '>ryokan-0.9.0',
  ]);
  expect(read('index.ja.html')).toContain('https://example.com/ryokan/apt/ryokan.sources');
  for (const page of ['index.html', 'index.ja.html', 'manual/index.html', 'manual/start.ja.html']) {
    const urls = [...read(page).matchAll(/(?:href|src)="(?!https?:)([^"#]+)/g)].map(([, url = '']) => url);
    const isBroken = (url: string) =>
      url.startsWith('/') || !existsSync(join(site, dirname(page), decodeURIComponent(url)));
    expect(urls.length).toBeGreaterThan(10);
    expect(urls.filter(isBroken)).toEqual([]);
  }
}, 120_000);
