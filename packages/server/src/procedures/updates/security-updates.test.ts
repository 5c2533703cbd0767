/** Runs the real apt on a temporary root, to test which security updates the plan reports. */
import { writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { Packages } from './packages.ts';
import { folderWith } from './testing/folder-testbed.ts';

const stanza = (version: number, fields: string) =>
  `Package: openssl\nVersion: ${version}\nArchitecture: all\n${fields}\n\n`;
const inArchive = 'Filename: openssl.deb\nSize: 1';
const pin = (packages: string, target: string, priority: number) =>
  `Package: ${packages}\nPin: ${target}\nPin-Priority: ${priority}\n`;

/** Version 1 of openssl is installed from trixie, and the second repository has version 2. */
function machine({ suite = 'trixie-security', label = 'Debian-Security', files = {} } = {}) {
  const lists = 'var/lib/apt/lists';
  const root = folderWith({
    'etc/apt/sources.list': `deb [trusted=yes] file:/a trixie main\ndeb [trusted=yes] file:/b ${suite} main\n`,
    [`${lists}/_a_dists_trixie_Release`]: 'Suite: stable\nCodename: trixie\nComponents: main\n',
    [`${lists}/_a_dists_trixie_main_binary-all_Packages`]: stanza(1, inArchive),
    [`${lists}/_b_dists_${suite}_Release`]: `Label: ${label}\nSuite: ${suite}\nCodename: trixie-security\nComponents: main\n`,
    [`${lists}/_b_dists_${suite}_main_binary-all_Packages`]: stanza(2, inArchive),
    'var/lib/dpkg/status': stanza(1, 'Status: install ok installed'),
    ...files,
  });
  const APT_CONFIG = `${root}/apt.conf`;
  writeFileSync(
    APT_CONFIG,
    `Dir "${root}/"; Dir::Cache ""; Dir::State::status "${root}/var/lib/dpkg/status";`,
  );
  const env = { APT_CONFIG, DPKG_ADMINDIR: `${root}/var/lib/dpkg` };
  const packages = new Packages((program, args, options) =>
    run(program, args, { ...options, env: { ...options?.env, ...env } }),
  );
  return { root, packages };
}

const pending = { updates: [{ Package: 'openssl', Security: 1 }], held: [] };

it.each([
  ['Debian', {}],
  ['a mirror that only keeps the code name', { suite: 'approved', label: 'Mirror' }],
  ['a repository with brackets in its label', { label: 'Mirror [internal]' }],
])('lists a security update from %s', async (_title, options) => {
  expect(await machine(options).packages.plan()).toMatchObject(pending);
});

it.each([
  ['the default release', 'etc/apt/apt.conf.d/release', 'APT::Default-Release "trixie";'],
  ['a pin of the release', 'etc/apt/preferences', pin('*', 'release n=trixie', 900)],
  ['a pin of the version', 'etc/apt/preferences', pin('openssl', 'version 1', 1001)],
  ['a negative pin', 'etc/apt/preferences', pin('openssl', 'version *', -1)],
])('reports a security update that is kept back by %s', async (_title, path, text) => {
  const { packages } = machine({ files: { [path]: text } });
  expect(await packages.plan()).toMatchObject({ updates: [], held: ['openssl'] });
});

it('sees a pin that was removed in place after the cache is cleared', async () => {
  const { root, packages } = machine({ files: { 'etc/apt/preferences': pin('*', 'release n=trixie', 900) } });
  await packages.plan();
  writeFileSync(`${root}/etc/apt/preferences`, '');
  packages.clearCache();
  expect(await packages.plan()).toMatchObject(pending);
});
