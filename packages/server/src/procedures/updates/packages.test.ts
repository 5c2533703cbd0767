import { writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { Packages } from './packages.ts';
import { folderWith } from './testing/folder-testbed.ts';

const outputs: Readonly<Record<string, string>> = {
  '--simulate': `Calculating upgrade...
The following packages have been kept back:
  bash
  zsh
Remv libold [1]
Inst lxc [1:5.0.2-1] (1:5.0.2-2 Debian:12.9/stable, Debian-Security:12/stable-security [amd64]) []
Inst libnew:i386 (2 localhost [i386])
Conf lxc (1:5.0.2-2 Debian:12.9/stable [amd64])
`,
  show: 'Package: lxc\nDescription-en: Linux Containers\n First.\n .\n Second: more.\nSection: admin\nPriority: optional\n\n',
  '--show': 'bash bash\nlxc lxc\novmf ovmf\nudev half-configured\n',
  '--status':
    'Package: lxc\nStatus: install ok installed\nVersion: 1:5.0.2-1\n\nPackage: ovmf\nStatus: deinstall ok config-files\n',
};
const fakeRun = async (_program: string, [first = '']: readonly string[]) => ({
  code: 0,
  stdout: outputs[first] ?? '',
  stderr: '',
});

it('lists upgrades and the new packages that they need', async () => {
  const [upgrade, added] = await new Packages(fakeRun).updates();
  expect(upgrade).toEqual({
    Package: 'lxc',
    OldVersion: '1:5.0.2-1',
    Version: '1:5.0.2-2',
    Arch: 'amd64',
    Origin: 'Debian',
    Security: 1,
    Priority: 'optional',
    Section: 'admin',
    Title: 'Linux Containers',
    Description: 'First.\n\nSecond: more.',
  });
  expect(added).toMatchObject({ Package: 'libnew', Arch: 'i386', Origin: 'unknown' });
  expect(added).not.toHaveProperty('OldVersion');
});

it('marks an update that supersedes a security update which is not installed yet', async () => {
  const main = '        500 http://deb.debian.org/debian trixie/main amd64 Packages';
  const security = '        500 http://deb.debian.org/debian-security trixie-security/main amd64 Packages';
  const status = '        100 /var/lib/dpkg/status';
  const tables = {
    superseded: ['     3 500', main, '     2 500', security, ' *** 1 100', status],
    'foreign:i386': ['     3 500', main, '     2 500', security, ' *** 1 100', status],
    fixed: ['     3 500', main, ' *** 1 500', security, status],
    pinned: ['     4 -1', security, '     3 500', main, ' *** 1 100', status],
  };
  const answers: Record<string, string[]> = {
    '--simulate': Object.keys(tables).map((name) => `Inst ${name} [1] (3 Debian:13.2/stable [amd64])`),
    '--show': Object.keys(tables).map((name) => `${name} installed`),
    policy: Object.entries(tables).flatMap(([name, table]) => [
      `${name}:\n  Installed: 1\n  Candidate: 3\n  Version table:`,
      ...table,
    ]),
  };
  const packages = new Packages(async (_program, [first = '']) => ({
    code: 0,
    stdout: answers[first]?.join('\n') ?? '',
    stderr: '',
  }));
  const marked = (await packages.updates()).filter(({ Security }) => Security);
  expect(marked.map(({ Package }) => Package)).toEqual(['superseded', 'foreign']);
});

it('reports a failure of apt instead of an empty list, and does not cache it', async () => {
  let isBroken = true;
  const packages = new Packages((program, args) =>
    isBroken ? Promise.reject(new Error('broken')) : fakeRun(program, args),
  );
  await expect(packages.updates()).rejects.toThrow('broken');
  isBroken = false;
  expect(await packages.updates()).toHaveLength(2);
});

it('hides the password of a repository in an error of apt', async () => {
  const error = new Error('E: Conflicting values regarding source https://ann:secret@example.com/ trixie');
  await expect(new Packages(() => Promise.reject(error)).plan()).rejects.toThrow('https://***@example.com/');
});

it('lists the installed key packages with their newest versions', async () => {
  expect(await new Packages(fakeRun).versions()).toMatchObject([
    { Package: 'lxc', CurrentState: 'Installed', OldVersion: '1:5.0.2-1', Version: '1:5.0.2-2' },
  ]);
});

it('reports removals, held packages and unfinished installations', async () => {
  expect(await new Packages(fakeRun).plan()).toMatchObject({
    removals: ['libold'],
    held: ['bash', 'zsh'],
    broken: ['udev'],
  });
});

it('plans the rest of an installation that was interrupted between two packages that depend on each other', async () => {
  const stanza = (name: string, version: number, ...fields: string[]) =>
    `${[`Package: ${name}`, `Version: ${version}`, 'Architecture: all', ...fields].join('\n')}\n\n`;
  const root = folderWith({
    'etc/apt/sources.list': 'deb [trusted=yes] file:/repo ./\n',
    'var/lib/apt/lists/_repo_._Packages': stanza(
      'tool',
      2,
      'Depends: lib (= 2)',
      'Filename: t.deb',
      'Size: 1',
    ),
    'var/lib/dpkg/status':
      stanza('tool', 1, 'Status: install ok installed', 'Depends: lib (= 1)') +
      stanza('lib', 2, 'Status: install ok unpacked'),
  });
  const APT_CONFIG = `${root}/apt.conf`;
  writeFileSync(
    APT_CONFIG,
    `Dir "${root}/"; Dir::Cache ""; Dir::State::status "${root}/var/lib/dpkg/status";`,
  );
  const packages = new Packages((program, args, options) =>
    run(program, args, {
      ...options,
      env: { ...options?.env, APT_CONFIG, DPKG_ADMINDIR: `${root}/var/lib/dpkg` },
    }),
  );
  expect(await packages.simulateUpgrade()).toMatchObject({
    updates: [{ Package: 'tool', Version: '2' }],
    removals: [],
    broken: ['lib'],
  });
});
