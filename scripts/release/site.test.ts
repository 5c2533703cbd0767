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
import { dirname, join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { fingerprint } from '../build/build.ts';
import { isoName } from '../iso/iso.ts';
import { SigningKey } from '../package/signing-key.ts';
import { addVersion, prepareSite, type ReleaseSite } from './site.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const tools = ['apt-ftparchive', 'gpg', 'gpg-agent', 'gpgv'];
const first = '0.9.0+20270101000000.1.gaaaaaaaa';
const candidate = '0.10.0~rc1+20270201000000.2.gbbbbbbbb';
const second = '0.10.0+20270301000000.3.gcccccccc';
const keyring = 'apt/ryokan-archive-keyring.gpg';

let folder: string;
let site: ReleaseSite;
const inSite = (...path: string[]) => join(site.output, ...path);
const read = (path: string) => readFileSync(inSite(path), 'utf8');
const packagedVersions = () =>
  read('apt/dists/trixie/main/binary-amd64/Packages')
    .match(/(?<=^Version: ).*/gm)
    ?.sort();

function createKey(name: string): Promise<SigningKey> {
  vi.stubEnv('XDG_CONFIG_HOME', join(folder, name));
  return SigningKey.open(undefined).finally(() => vi.unstubAllEnvs());
}

beforeEach(async ({ skip }) => {
  skip(!tools.every((name) => existsSync(`/usr/bin/${name}`)), 'GnuPG or apt-utils is not installed');
  folder = mkdtempSync(join(tmpdir(), 'ryokan-release-'));
  site = {
    output: join(folder, 'site'),
    baseUrl: 'https://example.com/ryokan/',
    key: await createKey('key'),
  };
  return async () => {
    await site.key.close();
    rmSync(folder, { recursive: true });
  };
});

async function release(version: string): Promise<void> {
  await prepareSite(site, version);
  const downloads = [isoName(version), 'sbom.cdx.json'].map((name) => join(folder, name));
  for (const file of downloads) writeFileSync(file, version, { mode: 0o600 });
  mkdirSync(join(folder, 'tree/DEBIAN'), { recursive: true });
  writeFileSync(
    join(folder, 'tree/DEBIAN/control'),
    `Package: ryokan\nVersion: ${version}\nArchitecture: amd64\n`,
  );
  const deb = join(folder, `ryokan_${version}_amd64.deb`);
  await run('dpkg-deb', ['--build', join(folder, 'tree'), deb]);
  const sourceCode = ['bash_1.dsc', `linux_${version}.dsc`].map((name) => join(folder, name));
  for (const file of sourceCode) writeFileSync(file, file, { mode: 0o600 });
  await addVersion(site, { version, downloads, debs: [deb], sourceCode });
}

test('keeps earlier versions with signed checksums and source code, and offers the highest first', async () => {
  const versions = [second, candidate, first];
  for (const version of versions) await release(version);
  for (const version of versions) {
    const { stdout } = await run('sha256sum', ['--check', inSite(version, 'sources.txt')], {
      cwd: inSite('sources'),
    });
    expect(stdout).toBe(`bash_1.dsc: OK\nlinux_${version}.dsc: OK\n`);
  }
  for (const cwd of versions.map((version) => inSite(version))) {
    await run(
      'gpgv',
      ['--homedir', folder, '--keyring', inSite(keyring), 'SHA256SUMS.txt.asc', 'SHA256SUMS.txt'],
      {
        cwd,
      },
    );
    expect(
      (await run('sha256sum', ['--check', 'SHA256SUMS.txt'], { cwd })).stdout.match(/: OK/g),
    ).toHaveLength(3);
  }
  expect(read('index.html').match(/(?<=>)ryokan-\d[^<]+/g)).toEqual([second, ...versions].map(isoName));
  expect(packagedVersions()).toEqual(versions);
});

test('links only to files in the folder, all of which a web server can read', async () => {
  await release(first);
  expect(read('index.ja.html')).toContain('\\\n  https://example.com/ryokan/apt/ryokan.sources');
  expect(read('index.html')).toContain('/SHA256SUMS.txt" download>');
  expect(read('manual/start.ja.html')).toContain('href="../index.ja.html"');
  for (const page of ['index.html', 'index.ja.html', 'manual/index.html', 'manual/start.ja.html']) {
    const urls = [...read(page).matchAll(/(?:href|src)="(?!https?:)([^"#]+)/g)].map(([, url = '']) => url);
    const isBroken = (url: string) =>
      url.startsWith('/') || !existsSync(inSite(dirname(page), decodeURIComponent(url)));
    expect(urls.length).toBeGreaterThan(10);
    expect(urls.filter(isBroken)).toEqual([]);
  }
  expect((await run('find', [site.output, '!', '-perm', '-o=r'])).stdout).toBe('');
});

test('leaves the folder unchanged when a step fails, and succeeds when repeated', async () => {
  await release(first);
  const before = fingerprint(['.'], site.output);
  for (const step of ['signDetached', 'clearSign', 'exportPublicKey'] as const) {
    vi.spyOn(site.key, step).mockRejectedValueOnce(new Error('disk full'));
    await expect(release(second)).rejects.toThrow('disk full');
    expect(fingerprint(['.'], site.output)).toBe(before);
  }
  await release(second);
  await expect(release(second)).rejects.toThrow('a released version must not change');
});

test('repeats a release that was killed before its last rename', async () => {
  await release(first);
  rmSync(inSite(first), { recursive: true });
  mkdirSync(inSite('.partialAbCdEf'));
  await release(first);
  expect(packagedVersions()).toEqual([first]);
  expect(readdirSync(site.output).filter((name) => name.startsWith('.'))).toEqual([]);
});

test('refuses to replace the pages of another web site', async () => {
  mkdirSync(inSite('manual'), { recursive: true });
  writeFileSync(inSite('index.html'), 'other');
  await expect(release(first)).rejects.toThrow('its manual, index.html would be replaced');
});

test('refuses another key, and warns about another base URL', async () => {
  await release(first);
  const key = await createKey('other');
  onTestFinished(() => key.close());
  await expect(prepareSite({ ...site, key }, second)).rejects.toThrow('signed with another key');
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => stderr.mockRestore());
  await prepareSite({ ...site, baseUrl: 'https://example.org/' }, second);
  expect(stderr).toHaveBeenCalledWith(expect.stringContaining('from https://example.com/ryokan/apt'));
});

test("fails the download page's commands if the ISO is missing or the checksums are not signed", async () => {
  await release(first);
  const block = /<pre><code>([^<]+)/.exec(read('index.html'))?.[1] ?? '';
  const commands = block.replaceAll('&#39;', "'").replaceAll('&amp;', '&');
  const verifyAfter = (change: string) =>
    run('sh', ['-c', `${change}\n${commands}`], {
      cwd: inSite(first),
      env: { PATH: process.env.PATH, HOME: folder },
    });
  const { stdout, stderr } = await verifyAfter(`cp ../${keyring} .`);
  expect(stdout).toContain('.iso: OK');
  expect(read('index.html')).toContain(/key (\w{40})/.exec(stderr)?.[1]);
  await expect(verifyAfter('mv *.iso renamed.iso')).rejects.toThrow();
  await expect(verifyAfter('sha256sum *.iso >SHA256SUMS.txt')).rejects.toThrow();
});
