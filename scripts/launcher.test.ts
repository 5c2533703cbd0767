/** Runs a copy of the launcher in a temporary checkout, with stand-ins for the programs that change a machine. */
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ensurePackages } from './build/debian.ts';
import { programScript } from './build/program-script.ts';
import { inProject } from './checkout.ts';

let root = '';
const read = (name: string) => readFileSync(join(root, name), 'utf8');
const searchPath = () => `${join(root, 'bin')}:${process.env.PATH}`;

function write(name: string, text: string): void {
  mkdirSync(dirname(join(root, name)), { recursive: true });
  writeFileSync(join(root, name), text, { mode: 0o755 });
}

const standIn = (name: string, script: string) => write(`bin/${name}`, `#!/bin/sh\n${script}\n`);

const ryokan = (...args: string[]) =>
  run(join(root, 'ryokan'), args, { env: { PATH: searchPath() }, okCodes: [0, 1] });

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'ryokan-launcher-'));
  for (const name of ['ryokan', 'scripts/commands.sh', 'scripts/npm-prepare.mjs'])
    cpSync(inProject(name), join(root, name));
  for (const name of ['package.json', 'package-lock.json', 'packages/api/package.json']) write(name, '{}');
  write('node_modules/module', 'running version');
  write('dist/ryokan', '#!/bin/sh\necho "built program: $*"\n');
  standIn('id', 'echo 0');
  standIn('dpkg-query', 'exit 1');
  standIn('apt-get', `echo "$*" >>"${root}/apt-calls"`);
  // Any other call is the check of node_modules, which reports it as outdated.
  standIn('node', '[ "$1" = --version ] && echo v26.0.0');
  standIn('npm', 'rm -rf node_modules; mkdir node_modules; echo "npm error network" >&2; exit 1');
});

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  rmSync(root, { recursive: true });
});

test('a failed npm ci leaves the installed version usable', async () => {
  const { code, stderr } = await ryokan('up');
  expect(code).toBe(1);
  expect(stderr).toContain('npm error network');
  expect(read('node_modules/module')).toBe('running version');
  for (const command of ['serve', 'shutdown-guests', 'down'])
    expect((await ryokan(command)).stdout).toBe(`built program: ${command}\n`);
});

test.each(['up', 'install-service'])('%s changes nothing on a Proxmox VE host', async (command) => {
  standIn('dpkg-query', 'case $* in *pve-manager) printf installed ;; esac');
  standIn('node', 'echo v18.19.0');
  expect((await ryokan(command)).stderr).toContain('this machine runs Proxmox VE');
  expect(existsSync(join(root, 'apt-calls'))).toBe(false);
});

test.each(['20.19.2', '25.9.0'])('refuses to build with Node.js %s, but stops the node', async (version) => {
  standIn('node', `echo v${version}`);
  expect((await ryokan('up')).stderr).toContain(`Node.js 26 or newer is needed, found: v${version}.`);
  expect(read('node_modules/module')).toBe('running version');
  expect((await ryokan('down')).stdout).toBe('built program: down\n');
});

test("installs a node's packages without letting apt remove one", async () => {
  vi.stubEnv('PATH', searchPath());
  vi.spyOn(process, 'getuid').mockReturnValue(0);
  await ensurePackages(['zstd']);
  expect(read('apt-calls')).toMatch(/ install .*--no-remove .*zstd\n$/);
});

describe('up in a checkout that has been prepared', () => {
  const source = 'packages/api/src/a.ts';
  const prepares = async () => (await ryokan('up')).stdout.includes('--prepare');

  beforeEach(async () => {
    write(source, 'one');
    utimesSync(join(root, source), 1, 1);
    write('node_modules/.ryokan-lock.json', '{}');
    write('node_modules/.bin/esbuild', '#!/bin/sh\n');
    for (const name of ['.git', 'packages/api/build.ts', 'test/support/node.ts']) write(name, '');
    standIn('git', 'echo first-commit');
    standIn('node', `[ "$1" = --version ] && echo v26.0.0 && exit; echo "$2"; sh "${root}/build"`);
    write('build', `touch "${root}/dist/.server-stamp"`);
    expect(await prepares()).toBe(true);
  });

  test('starts the node without preparing again', async () => {
    expect((await ryokan('up', '--detach')).stdout).toBe('built program: up --detach\n');
  });

  test.each<[string, () => void]>([
    [
      'a source has changed but kept its size and modification time',
      () => {
        write(source, 'two');
        utimesSync(join(root, source), 1, 1);
      },
    ],
    ['a source was deleted', () => rmSync(join(root, source))],
    ['a page of the manual was added', () => write('docs/guide/new.md', '')],
    ['the commit has changed', () => standIn('git', 'echo second-commit')],
    ['a build stamp was deleted', () => rmSync(join(root, 'dist/.server-stamp'))],
  ])('prepares once more if %s', async (_change, change) => {
    change();
    expect([await prepares(), await prepares()]).toEqual([true, false]);
  });

  test.each([
    ['failed', () => 'exit 1'],
    ['ran while a source changed', () => `echo three >"${root}/${source}"`],
  ])('prepares again after a build that %s', async (_outcome, script) => {
    write(source, 'two');
    write('build', script());
    expect([await prepares(), await prepares()]).toEqual([true, true]);
  });
});

describe('the version that up records', () => {
  const git = (...args: string[]) =>
    run('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.org', ...args], { cwd: root });
  const version = async () =>
    (await run(process.execPath, ['scripts/build-version.mjs'], { cwd: root })).stdout;
  const files = ['LICENSE', 'bench/main.ts', 'docs/a.md', 'packages/api/build.ts', 'test/support/node.ts'];

  beforeEach(async () => {
    cpSync(inProject('scripts/build-version.mjs'), join(root, 'scripts/build-version.mjs'));
    for (const name of [...files, 'packages/api/src/a.ts']) write(name, '');
    write('package.json', '{"version":"1.0.0"}');
    write('node_modules/.ryokan-lock.json', '{}');
    write('node_modules/.bin/esbuild', '#!/bin/sh\n');
    const record = `cd "${root}" && "${process.execPath}" scripts/build-version.mjs >dist/version`;
    standIn('node', `[ "$1" = --version ] && echo v26.0.0 && exit; ${record}`);
    await git('init', '--quiet');
    await git('add', ...files, 'ryokan', 'scripts', 'package.json');
    await git('commit', '-m', 'First');
    await ryokan('up');
  });

  test.each([...files, 'ryokan'])('is that of the checkout after an edit of %s', async (name) => {
    appendFileSync(join(root, name), '# Edited.\n');
    await ryokan('up');
    expect(read('dist/version')).toBe(await version());
  });

  test('becomes dirty when a new file is staged', async () => {
    await git('add', 'packages/api/src/a.ts');
    await ryokan('up');
    expect(read('dist/version')).toContain('.dirty');
  });
});

test.each([
  ['up --detach', 'up.js'],
  ['serve', 'up.js'],
  ['up --detach --help', 'ryokan.js'],
  ['status', 'ryokan.js'],
  ['help list', 'ryokan.js'],
  ['list', 'cli.cjs'],
])('the built program runs %s with %s', async (line, program) => {
  write('dist/ryokan', programScript());
  standIn('node', '[ "$1" != -- ] || shift; echo "$*"');
  const { stdout } = await run(join(root, 'dist/ryokan'), line.split(' '), { env: { PATH: searchPath() } });
  expect(stdout).toBe(`${join(root, 'dist', program)} ${line}\n`);
});
