/** Builds a runnable checkout of an earlier release, to test the upgrade from the previous one or to record a data format. */
import { glob, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { projectRoot } from '../../../scripts/checkout.ts';
import { cachedAsset } from '../images/asset-cache.ts';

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

/** Returns the directory of the built checkout. The first build on a machine takes about a minute. */
export function oldRelease(cacheDir: string, commit: string): Promise<string> {
  return cachedAsset(cacheDir, {
    name: `release-${commit.slice(0, 7)}`,
    inputs: { revision: 3, commit, node: process.version },
    build: (folder) => buildOldRelease(folder, commit),
  });
}

async function buildOldRelease(folder: string, commit: string): Promise<void> {
  const archive = join(folder, 'source.tar');
  await run('git', ['-C', projectRoot, 'archive', '--output', archive, commit]);
  await run('tar', ['-xf', archive, '-C', folder]);
  await rm(archive);
  await isolateLibraries(folder);
  // The launcher installs the npm packages of that release's own lock file.
  await run(join(folder, 'ryokan'), ['build'], { timeout: 600_000 });
}

/**
 * Users ran 0.3.0 on Node.js 20. On version 26, it mixes the system's libcrypto with that of Node.js and crashes, unless
 * the library binds to its own functions.
 */
async function isolateLibraries(folder: string): Promise<void> {
  for await (const name of glob('packages/server/src/**/ffi.ts', { cwd: folder })) {
    const source = await readFile(join(folder, name), 'utf8');
    await writeFile(join(folder, name), source.replace('load(file, options)', 'load(file, { deep: true })'));
  }
}
