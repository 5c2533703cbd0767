/** Debian's build of the web server Caddy. */
import { copyFile, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { downloadPackages } from '../../../packages/server/src/launch/builders/apt-download.ts';
import { PackageTree } from '../../../packages/server/src/launch/builders/package-tree.ts';
import { cachedAsset, testCacheDir } from './asset-cache.ts';
import { hostDebian } from './debian-packages.ts';

/** Returns a folder with the program `caddy`, and its shared libraries in `lib`. */
export async function caddyFiles(): Promise<string> {
  const build = async (folder: string) => {
    const work = join(folder, 'work');
    const packages = await downloadPackages(['caddy'], join(work, 'apt'), {});
    const tree = await PackageTree.unpack(packages, join(work, 'packages'));
    const program = tree.use('usr/bin/caddy');
    await copyFile(program, join(folder, 'caddy'));
    await mkdir(join(folder, 'lib'));
    for (const [name, file] of await tree.librariesOf(program))
      await copyFile(file, join(folder, 'lib', name));
    await rm(work, { recursive: true });
  };
  const inputs = { revision: 2, release: hostDebian.release };
  return cachedAsset(testCacheDir(), { name: 'caddy', inputs, build });
}
