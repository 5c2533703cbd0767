/** Builds a runnable checkout of an earlier release, to test the upgrade from the previous one or to record a data format. */
import { copyFile, cp, mkdir, readdir, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { cachedAsset } from '../images/asset-cache.ts';
import { projectRoot } from './node.ts';

/**
 * Returns the reason why an old release cannot be built, or undefined if it can. A shallow clone lacks the
 * commit.
 */
export async function oldReleaseMissing(commit: string): Promise<string | undefined> {
  const { code } = await run('git', ['-C', projectRoot, 'cat-file', '-e', `${commit}^{commit}`], {
    okCodes: [0, 1, 128],
  });
  return code === 0
    ? undefined
    : `this clone does not have commit ${commit.slice(0, 7)}; 'git fetch --unshallow' gets it`;
}

/** Returns the directory of the built checkout. The first build on a machine takes about 10 s. */
export function oldRelease(cacheDir: string, commit: string): Promise<string> {
  return cachedAsset(cacheDir, {
    name: `release-${commit.slice(0, 7)}`,
    inputs: { revision: 1, commit, runtimePackages, node: process.version },
    build: (folder) => buildOldRelease(folder, commit),
  });
}

async function buildOldRelease(folder: string, commit: string): Promise<void> {
  const archive = join(folder, 'source.tar');
  await run('git', ['-C', projectRoot, 'archive', '--output', archive, commit]);
  await run('tar', ['-xf', archive, '-C', folder]);
  await rm(archive);
  const modules = join(folder, 'node_modules');
  await linkModules(modules);
  await markInstalled(folder);
  await run(join(folder, 'ryokan'), ['build'], { timeout: 300_000 });
  // Replace the symlinks with copies, because the cache may outlive the current checkout.
  await rm(modules, { recursive: true });
  await mkdir(modules);
  for (const name of runtimePackages) {
    // Dereference symlinks. Checkouts can share packages through symlinks, and the cached release may outlive
    // the link targets.
    const options = { recursive: true, dereference: true };
    await cp(join(projectRoot, 'node_modules', name), join(modules, name), options);
  }
  await markInstalled(folder);
}

/**
 * Packages that the build does not bundle. koffi and its native part in @koromix are loaded on first use, so
 * a node without them starts normally and fails only during a backup or a disk comparison.
 */
const runtimePackages = [
  '@photostructure',
  '@lydell',
  'node-gyp-build',
  'node-addon-api',
  'koffi',
  '@koromix',
];

/** Marks the dependencies as installed, so that `./ryokan` does not try to install them. */
const markInstalled = (folder: string) =>
  copyFile(join(folder, 'package-lock.json'), join(folder, 'node_modules/.ryokan-lock.json'));

/**
 * Symlinks the npm packages of the current checkout into `modules`, but points the @ryokan packages at the
 * old release.
 */
async function linkModules(modules: string): Promise<void> {
  await mkdir(join(modules, '@ryokan'), { recursive: true });
  for (const name of await readdir(join(projectRoot, 'node_modules'))) {
    if (name === '@ryokan' || name === '.ryokan-lock.json') continue;
    await symlink(join(projectRoot, 'node_modules', name), join(modules, name));
  }
  for (const name of await readdir(join(modules, '../packages'))) {
    await symlink(`../../packages/${name}`, join(modules, '@ryokan', name));
  }
}
