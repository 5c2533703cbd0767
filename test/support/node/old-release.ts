/**
 * The release whose API, commands and data folders are promised to go on working, as a checkout of its own that can
 * start nodes: for tests of upgrades, and to record its data folder.
 */
import { copyFile, cp, mkdir, readdir, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { cachedAsset } from '../images/asset-cache.ts';
import { projectRoot } from './node.ts';

export const oldCommit = '01b17fb24e8cb57035b2405b0f6552a88f03abdc';
/** The first with clusters: during an upgrade its nodes work together with those of this release. */
export const firstClusterCommit = '673fe5bff15681d17efb4a3183318563d5e3b26d';

/** Why an old release cannot be built here; undefined when it can. A shallow clone does not have it. */
export async function oldReleaseMissing(commit = oldCommit): Promise<string | undefined> {
  const { code } = await run('git', ['-C', projectRoot, 'cat-file', '-e', `${commit}^{commit}`], {
    okCodes: [0, 1, 128],
  });
  return code === 0
    ? undefined
    : `this clone does not have commit ${commit.slice(0, 7)}; 'git fetch --unshallow' gets it`;
}

/** Folder of the built checkout; about 10 s the first time on a machine. */
export function oldRelease(cacheDir: string, commit = oldCommit): Promise<string> {
  return cachedAsset(cacheDir, {
    name: commit === oldCommit ? 'old-release' : `release-${commit.slice(0, 7)}`,
    inputs: { revision: 1, commit, node: process.version },
    build: (folder) => buildOldRelease(folder, commit),
  });
}

async function buildOldRelease(folder: string, commit: string): Promise<void> {
  const archive = join(folder, 'source.tar');
  await run('git', ['-C', projectRoot, 'archive', '--output', archive, commit]);
  await run('tar', ['-xf', archive, '-C', folder]);
  await rm(archive);
  const modules = join(folder, 'node_modules');
  await lendModules(modules);
  await markInstalled(folder);
  await run(join(folder, 'ryokan'), ['build'], { timeout: 300_000 });
  // This checkout may go before the cache does.
  await rm(modules, { recursive: true });
  await mkdir(modules);
  for (const name of runtimePackages) {
    // Checkouts may share their packages by links, and this one outlives them.
    const options = { recursive: true, dereference: true };
    await cp(join(projectRoot, 'node_modules', name), join(modules, name), options);
  }
  await markInstalled(folder);
}

/** What the build does not bundle. */
const runtimePackages = ['@photostructure', '@lydell', 'node-gyp-build', 'node-addon-api'];

/** `./ryokan` then looks for no packages. */
const markInstalled = (folder: string) =>
  copyFile(join(folder, 'package-lock.json'), join(folder, 'node_modules/.ryokan-lock.json'));

/** Today's npm packages, with the old release's own in place of ours. */
async function lendModules(modules: string): Promise<void> {
  await mkdir(join(modules, '@ryokan'), { recursive: true });
  for (const name of await readdir(join(projectRoot, 'node_modules'))) {
    if (name === '@ryokan' || name === '.ryokan-lock.json') continue;
    await symlink(join(projectRoot, 'node_modules', name), join(modules, name));
  }
  for (const name of ['api', 'cli', 'server', 'web']) {
    await symlink(`../../packages/${name}`, join(modules, '@ryokan', name));
  }
}
