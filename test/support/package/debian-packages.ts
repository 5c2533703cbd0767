/** Builds the Debian packages for a test, and a later version of them. */
import {
  appendFile,
  chmod,
  copyFile,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rm,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { cachedAsset, testCacheDir } from '../images/asset-cache.ts';
import { projectRoot } from '../node/node.ts';
import { oldRelease } from '../node/old-release.ts';

/** Runs `./ryokan package` with a throwaway key. Returns a temporary folder with the result in `repository/`. */
export async function buildPackages(checkout = projectRoot): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-packages-'));
  // apt reads packages as an unprivileged user.
  await chmod(folder, 0o755);
  await run(join(checkout, 'ryokan'), ['package', '--output', join(folder, 'repository')], {
    env: { ...process.env, XDG_CONFIG_HOME: join(folder, 'config') },
  });
  return folder;
}

/** Writes `next.deb` into the folder of `buildPackages`. As in a real release, all its chunks have new names. */
export async function buildNextVersion(folder: string): Promise<void> {
  const name = (await readdir(join(folder, 'repository'))).find((entry) => entry.startsWith('ryokan_'));
  const tree = join(folder, 'next');
  await mkdir(tree);
  await run('dpkg-deb', ['--raw-extract', join(folder, 'repository', String(name)), tree]);
  const programs = join(tree, 'usr/lib/ryokan');
  const renamed = (text: string) => text.replace(/\bpart-(\w{8})\.js/g, 'part-NEXT$1.js');
  for (const file of (await readdir(programs)).filter((entry) => entry.endsWith('.js'))) {
    const text = await readFile(join(programs, file), 'utf8');
    await rm(join(programs, file));
    await writeFile(join(programs, renamed(file)), renamed(text));
  }
  await writeFile(join(programs, '.server-stamp'), 'next');
  const control = join(tree, 'DEBIAN/control');
  await writeFile(control, (await readFile(control, 'utf8')).replace(/^Version: .*/m, '$&+next'));
  await rm(join(tree, 'DEBIAN/md5sums'));
  await run('dpkg-deb', ['-Znone', '--build', tree, join(folder, 'next.deb')]);
}

/** Without this rule, 0.3.0 cannot be packaged on a machine that has the libraries of a newer compiler. */
async function preferDebianLibraries(checkout: string): Promise<void> {
  const rules = join(checkout, 'packaging/debian/rules');
  if ((await readFile(rules, 'utf8')).includes('override_dh_shlibdeps')) return;
  await appendFile(rules, '\noverride_dh_shlibdeps:\n\tdh_shlibdeps -l/usr/lib/x86_64-linux-gnu\n');
}

/** Returns a cached folder with the packages of an earlier release, as that release builds them. */
export function oldPackages(commit: string): Promise<string> {
  return cachedAsset(testCacheDir(), {
    name: `packages-${commit.slice(0, 7)}`,
    inputs: { revision: 1, commit },
    async build(target) {
      const checkout = await oldRelease(testCacheDir(), commit);
      await preferDebianLibraries(checkout);
      const folder = await buildPackages(checkout);
      try {
        const repository = join(folder, 'repository');
        for (const name of await readdir(repository))
          if (name.endsWith('.deb')) await copyFile(join(repository, name), join(target, name));
      } finally {
        await rm(folder, { recursive: true });
      }
    },
  });
}
