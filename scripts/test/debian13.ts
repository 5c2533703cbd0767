/** Runs tests or a command on the programs of Debian 13. */
import { spawn } from 'node:child_process';
import { mkdir, symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { packageCache } from '@ryokan/admin/lab/lab-network.ts';
import { note, Problem } from '@ryokan/admin/terminal.ts';
import { errorCode } from '@ryokan/server/host/files.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { imageCacheFolder } from '@ryokan/server/launch/builders/built-images.ts';
import { type Debian13, withDebian13 } from '../../test/support/debian13/system.ts';
import { testCacheDir } from '../../test/support/images/asset-cache.ts';
import { bundle } from '../build/build.ts';
import { inProject, projectRoot } from '../checkout.ts';
import type { Launcher } from './run-vitest.ts';
import { importedTestCode } from './source-tree.ts';

export interface Debian13Request {
  /** Folders of this machine to mount at the same path. */
  readonly mounts: readonly string[];
  /** Additional Debian packages. */
  readonly packages: readonly string[];
  /** Arguments for `./ryokan test`. Empty if `command` runs instead. */
  readonly tests: readonly string[];
  readonly command?: readonly string[];
}

/** Parses `[--mount DIR]... [--install PACKAGE]... [ARGUMENTS OF TEST... | --run [COMMAND...]]`. */
export function parseDebian13Request(args: readonly string[]): Debian13Request {
  const mounts: string[] = [];
  const packages: string[] = [];
  let rest = args;
  while (rest[0] === '--mount' || rest[0] === '--install') {
    const [option, value] = rest;
    if (value === undefined) throw new Problem(`${option} needs a value; './ryokan help' shows the usage`, 2);
    if (option === '--mount') mounts.push(resolve(value));
    else packages.push(value);
    rest = rest.slice(2);
  }
  if (rest[0] === '--run')
    return { mounts, packages, tests: [], command: rest.length > 1 ? rest.slice(1) : ['bash'] };
  const tests = rest[0] === undefined || rest[0].startsWith('-') ? ['integration', ...rest] : rest;
  return { mounts, packages, tests };
}

export type Additions = Pick<Debian13Request, 'mounts' | 'packages'>;

const announce = () => note('preparing Debian 13; the first use builds it, which takes about five minutes');

async function withTestSystem<T>(
  { mounts, packages }: Additions,
  use: (system: Debian13) => Promise<T>,
): Promise<T> {
  const caches = [testCacheDir(), imageCacheFolder, packageCache];
  for (const folder of caches) await mkdir(folder, { recursive: true });
  const folders = [projectRoot, ...caches, ...(await gitFolder()), ...mounts];
  const options = { root: 'tests', mounts: Object.fromEntries(folders.map((path) => [path, path])) } as const;
  return withDebian13(options, async (system) => {
    if (packages.length > 0) await install(system, packages);
    return use(system);
  });
}

export async function runCommandOnDebian13(
  additions: Additions,
  command: readonly string[],
): Promise<number> {
  announce();
  const env = await testEnvironment();
  return withTestSystem(additions, (system) =>
    runAttached(...system.commandLine(command, { cwd: projectRoot, env })),
  );
}

/** Copies the logs of the nodes that a test did not stop to the folder $0, before their system is deleted. */
const saveLogsScript = `find /tmp /var/tmp -xdev -maxdepth 3 -type d -name log -exec cp -r --parents -t "$0" {} +`;

/** Prepares what the test files need. The returned launcher starts a new system for each run. */
export async function debian13Launcher(additions: Additions, files: readonly string[]): Promise<Launcher> {
  announce();
  const base = await testEnvironment();
  const assets = await withTestSystem({ mounts: [], packages: [] }, (system) =>
    prepareAssets(system, base, files),
  );
  return ({ command, env, logFolder, optionalPackages = [] }, execute) =>
    withTestSystem(additions, async (system) => {
      for (const name of optionalPackages)
        await install(system, [name]).catch((error: unknown) =>
          note(`${name} was not installed: ${String(error)}`),
        );
      const code = await execute(
        ...system.commandLine(command, { cwd: projectRoot, env: { ...base, ...assets, ...env } }),
      );
      if (code !== 0)
        await system
          .run(['sh', '-c', saveLogsScript, logFolder], { timeout: 15_000 })
          .catch((error: unknown) => note(`some node logs were not saved: ${String(error)}`));
      return code;
    });
}

/** Returns the repository that upgrade tests read old releases from. It may be outside of a worktree. */
async function gitFolder(): Promise<string[]> {
  const args = ['-C', projectRoot, 'rev-parse', '--path-format=absolute', '--git-common-dir'];
  const { code, stdout } = await run('git', args, { okCodes: [0, 128] });
  return code === 0 ? [stdout.trim()] : [];
}

/** Debian 13 has a cache of its own, because building an asset deletes its other versions. */
async function testEnvironment(): Promise<Record<string, string>> {
  const cache = join(testCacheDir(), 'debian13-assets');
  await mkdir(cache, { recursive: true });
  await symlink('../seaweedfs', join(cache, 'seaweedfs')).catch((error: unknown) => {
    if (errorCode(error) !== 'EEXIST') throw error;
  });
  const inherited = Object.entries(process.env).filter(([name]) =>
    /^(RYOKAN_.*|TERM|CI|NO_COLOR)$/.test(name),
  );
  return { ...Object.fromEntries(inherited), RYOKAN_TEST_CACHE: cache, RYOKAN_IN_DEBIAN13: '1' };
}

async function install(system: Debian13, packages: readonly string[]): Promise<void> {
  const command = ['apt-get', 'install', '-q', '-y', '--no-install-recommends', ...packages];
  await system.run(['apt-get', 'update', '-q'], { hostNetwork: true });
  await system.run([...command, '--download-only'], { hostNetwork: true });
  await system.run(command);
}

/** Downloads what the tests need, because they run without a network. Returns variables for the tests. */
async function prepareAssets(
  system: Debian13,
  env: Record<string, string>,
  files: readonly string[],
): Promise<Record<string, string>> {
  const source = inProject('test/support/debian13/prepare-assets.ts');
  await bundle([{ in: source, out: 'prepare-assets' }], inProject('dist', 'scripts'));
  const program = inProject('dist', 'scripts', 'prepare-assets.js');
  const modules = importedTestCode(files);
  const guests = await run(process.execPath, [program, 'guests', ...modules]);
  await system.run(['node', program, 'packages', ...modules], { env, hostNetwork: true });
  return { RYOKAN_TEST_PREBUILT: guests.stdout.trim() };
}

/** Runs a program on this terminal. Ctrl-C is left to the program, so that the system is still removed. */
function runAttached(program: string, args: readonly string[]): Promise<number> {
  return new Promise((done, reject) => {
    const child = spawn(program, args, { stdio: 'inherit' });
    process.on('SIGINT', () => {}).on('SIGTERM', () => child.kill('SIGKILL'));
    child.on('error', reject).on('close', (code) => done(code ?? 1));
  });
}
