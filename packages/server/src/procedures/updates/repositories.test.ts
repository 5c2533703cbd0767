import { chmodSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Repositories } from './repositories.ts';
import { folderWith } from './testing/folder-testbed.ts';

const list = `# deb packages come from here
deb [arch=amd64,i386] http://user:secret@mirror.example/debian trixie main contrib # nearby
#deb http://deb.debian.org/debian bookworm-updates main
`;
const sources = `# Vendor
Types: deb deb-src
URIs: https://vendor.example/apt
Suites: trixie
Components: main
Signed-By:
 -----BEGIN PGP PUBLIC KEY BLOCK-----
 .
 abc

Types: deb
URIs: http://security.debian.org/debian-security
Suites: trixie-security
Components: main
Enabled: no
`;

function machine(more: Record<string, string> = {}) {
  const root = folderWith({
    'etc/os-release': 'ID=debian\nVERSION_CODENAME=trixie\n',
    'etc/apt/sources.list': list,
    'etc/apt/sources.list.d/more.sources': sources,
    'etc/apt/sources.list.d/old.list.bak': 'ignored',
    ...more,
  });
  const [listPath, sourcesPath] = [
    join(root, 'etc/apt/sources.list'),
    join(root, 'etc/apt/sources.list.d/more.sources'),
  ];
  return { root, listPath, sourcesPath, repositories: new Repositories(root) };
}

const statusOf = (repositories: Repositories) =>
  Object.fromEntries(repositories.list()['standard-repos'].map(({ handle, status }) => [handle, status]));

it('lists both formats, without credentials', () => {
  const listing = machine().repositories.list();
  expect(listing.files.flatMap(({ repositories }) => repositories)).toMatchObject([
    {
      URIs: ['http://***@mirror.example/debian'],
      Options: [{ Key: 'arch', Values: ['amd64', 'i386'] }],
      Comment: 'nearby',
      Enabled: 1,
    },
    { Suites: ['bookworm-updates'], Enabled: 0 },
    { Types: ['deb', 'deb-src'], Comment: 'Vendor', Enabled: 1 },
    { Suites: ['trixie-security'], Enabled: 0 },
  ]);
  expect(JSON.stringify(listing)).not.toContain('secret');
  expect(listing.infos.filter(({ kind }) => kind === 'warning')).toMatchObject([
    { index: '1', property: 'Suites' },
  ]);
});

it('restores the exact file and keeps its mode when an entry is disabled and enabled again', async () => {
  const { repositories, listPath, sourcesPath } = machine();
  for (const [position, path, text] of [
    [0, listPath, list],
    [1, sourcesPath, sources],
  ] as const) {
    chmodSync(path, 0o600);
    await repositories.change(path, 0, false);
    expect(repositories.list().files[position]?.repositories[0]?.Enabled).toBe(0);
    await repositories.change(path, 0, true);
    expect(readFileSync(path, 'utf8')).toBe(text);
    expect(statSync(path).mode & 0o777).toBe(0o600);
  }
});

it('enables a configured standard repository, and adds a missing one once', async () => {
  const { repositories } = machine();
  expect(statusOf(repositories)).toEqual({ debian: 1, 'debian-contrib': 1, 'debian-security': 0 });
  for (const handle of ['debian-security', 'debian-updates', 'debian-updates'])
    await repositories.add(handle);
  expect(statusOf(repositories)).toMatchObject({ 'debian-security': 1, 'debian-updates': 1 });
  expect(repositories.list().files.flatMap((file) => file.repositories)).toHaveLength(5);
});

it('does not take the repository of a vendor for a mirror of Debian', async () => {
  const vendor = 'deb [signed-by=/keys/vendor.gpg] https://vendor.example/stable/debian trixie';
  const vendors = `${vendor} main\n# ${vendor} contrib\n`;
  const key = '/usr/share/keyrings/debian-archive-keyring.pgp';
  const { root, repositories } = machine({
    'etc/apt/sources.list': `# deb [signed-by=${key}] http://mirror.example/debian trixie main\n`,
    'etc/apt/sources.list.d/vendor.list': vendors,
  });
  expect(statusOf(repositories)).toEqual({ debian: 0, 'debian-security': 0 });
  for (const handle of ['debian', 'debian-contrib']) await repositories.add(handle);
  expect(statusOf(repositories)).toMatchObject({ debian: 1, 'debian-contrib': 1 });
  expect(readFileSync(join(root, 'etc/apt/sources.list.d/vendor.list'), 'utf8')).toBe(vendors);
  expect(repositories.list().infos.filter(({ path }) => path.endsWith('vendor.list'))).toEqual([]);
});

it('refuses a stale digest, an unlisted path and an unknown handle', async () => {
  const { root, repositories, listPath } = machine();
  const { digest } = repositories.list();
  await repositories.change(listPath, 1, true, digest);
  await expect(repositories.change(listPath, 1, false, digest)).rejects.toThrow('modified configuration');
  await expect(repositories.change(join(root, 'etc/os-release'), 0, false)).rejects.toThrow('no repository');
  await expect(repositories.add('no-subscription')).rejects.toMatchObject({ code: 'parameter' });
});

it('reports a malformed file and still lists the others', () => {
  const { files, errors } = machine({
    'etc/apt/sources.list.d/bad.list': '\ndeb oops\n',
  }).repositories.list();
  expect(errors).toMatchObject([{ error: 'malformed entry in line 2' }]);
  expect(files).toHaveLength(2);
});

it.each([
  ['[signed-by=/keys/debian.pgp] ', 'Signed-By: /keys/debian.pgp\n'],
  ['', ''],
])('adds a component with the key of the existing entry "deb %s…"', async (options, signedBy) => {
  const { root, repositories } = machine({
    'etc/apt/sources.list': `deb ${options}https://deb.debian.org/debian/ trixie main\n`,
  });
  await repositories.add('debian-contrib');
  const text = readFileSync(join(root, 'etc/apt/sources.list.d/debian-contrib.sources'), 'utf8');
  expect(text.split('Components: contrib\n')[1]).toBe(signedBy);
});

it('adds the security updates of firmware and contrib', async () => {
  const repositories = new Repositories(
    folderWith({ 'etc/os-release': 'ID=debian\nVERSION_CODENAME=trixie\n' }),
  );
  for (const handle of ['debian-security-contrib', 'debian-security-firmware'])
    await repositories.add(handle);
  const security = { URIs: ['http://deb.debian.org/debian-security'], Suites: ['trixie-security'] };
  expect(repositories.list().files.flatMap((file) => file.repositories)).toMatchObject([
    { ...security, Components: ['contrib'] },
    { ...security, Components: ['non-free-firmware'] },
  ]);
});

it('lists a file with a colon in its name, which apt reads too', () => {
  const root = folderWith({ 'etc/apt/sources.list.d/home:ann.list': 'deb https://vendor.example/apt /\n' });
  expect(new Repositories(root).list().files).toHaveLength(1);
});

it.each([
  ['deb http://a.example/debian trixie', 'Malformed entry'],
  ['deb [signed-by=/other.gpg] http://b.example/debian trixie contrib', 'Conflicting values'],
  ['deb http://a.example/debian trixie main\u3000contrib', 'U+3000'],
])('does not enable %j, and reports it once it is enabled by hand', async (line, reason) => {
  const first = 'deb [signed-by=/b.gpg] http://b.example/debian trixie main\n';
  const withList = (text: string) =>
    machine({ 'etc/apt/sources.list': first + text, 'etc/apt/sources.list.d/more.sources': '' });
  const disabled = withList(`# ${line}\n`);
  await expect(disabled.repositories.change(disabled.listPath, 1, true)).rejects.toThrow(reason);
  const { repositories, listPath } = withList(`${line}\n`);
  expect((await repositories.listChecked()).errors).toMatchObject([
    { error: expect.stringContaining(reason) },
  ]);
  await repositories.change(listPath, 1, false);
  expect((await repositories.listChecked()).errors).toEqual([]);
});
