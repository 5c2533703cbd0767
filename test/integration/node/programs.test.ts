/**
 * Checks that the packages of a node provide every program that the product runs, on this machine and on
 * Debian 13. `./ryokan check` only compares lists, so it misses a program that a release has renamed or moved.
 */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { filesBelow } from '../../../scripts/build/build.ts';
import { readPackageList } from '../../../scripts/build/debian.ts';
import { readProgramPackages, startedPrograms } from '../../../scripts/check/programs.ts';
import { inProject } from '../../../scripts/checkout.ts';
import { withDebian13 } from '../../support/debian13/system.ts';

/** Programs whose path depends on the release. The product uses the first one that exists. */
const alternatives = [
  ['/usr/lib/7zip/7z', '/usr/bin/7zz'],
  ['/usr/libexec/virtiofsd', '/usr/lib/qemu/virtiofsd'],
];

/** Returns one word per program: its name, its absolute path, or its possible paths separated by colons. */
function requiredPrograms(): string[] {
  const owners = readProgramPackages(readFileSync(inProject('packaging/programs.txt'), 'utf8'));
  const packages = readPackageList(inProject('packaging/debian-packages.txt'), '13');
  const sources = ['admin', 'cli', 'server']
    .flatMap((name) => filesBelow(inProject('packages', name, 'src')))
    // The files in this folder name the programs of containers.
    .filter((path) => path.endsWith('.ts') && !path.includes('/lxc/setup/'))
    .filter((path) => !/(?:\.test|testbed)\.ts$/.test(path))
    .map((path) => ({ path, text: readFileSync(path, 'utf8') }));
  const paths = sources.flatMap(({ text }) =>
    [...text.matchAll(/'(\/usr\/(?:s?bin|libexec)\/[\w.+-]+)'/g)].map(([, path = '']) => path),
  );
  const programs = [
    ...sources.flatMap((source) => [...startedPrograms(source)]),
    ...[...owners].filter(([, owner]) => packages.includes(owner)).map(([name]) => name),
    // Its package differs between the releases, which packaging/programs.txt cannot express.
    'qemu-storage-daemon',
    ...paths.filter((path) => !alternatives.flat().includes(path)),
  ].filter((program) => owners.get(program.replace(/.*\//, '')) !== '-');
  return [...new Set(programs), ...alternatives.map((choices) => choices.join(':'))];
}

const printMissing = `
for word; do
  found=
  for choice in $(echo "$word" | tr : ' '); do [ -x "$(command -v "$choice")" ] && found=1; done
  [ -n "$found" ] || echo "$word"
done`;

test('every program is installed on this machine', async () => {
  const programs = requiredPrograms();
  expect(programs).toContain('qemu-img');
  const { stdout } = await run('sh', ['-c', printMissing, 'sh', ...programs, 'no-such-program']);
  expect(stdout).toBe('no-such-program\n');
});

test("every program is installed on Debian 13 with only a node's packages", async () => {
  const { stdout } = await withDebian13({ root: 'node' }, (system) =>
    system.run(['sh', '-c', printMissing, 'sh', ...requiredPrograms()]),
  );
  expect(stdout).toBe('');
}, 1_800_000);
