/**
 * Provides a Debian container template with systemd. Ryokan itself builds it, and the result is stored in the
 * test asset cache.
 */
import { readFileSync } from 'node:fs';
import { copyFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { projectRoot, type TestNode } from '../node/node.ts';
import { cachedAsset, testCacheDir } from './asset-cache.ts';
import { hostDebian } from './debian-packages.ts';

/** Source file of the template builder. Changing it invalidates the cached template. */
const recipe = join(projectRoot, 'packages/server/src/storage/sources/templates/distribution.ts');

/**
 * Returns the path of the template, a tar.zst. On a cache miss, `node` builds it, which takes
 * a few minutes.
 */
export async function debianTemplate(node: TestNode): Promise<string> {
  const folder = await cachedAsset(testCacheDir(), {
    name: 'container-debian',
    inputs: { revision: 1, suite: hostDebian.suite, recipe: readFileSync(recipe, 'utf8') },
    async build(folder) {
      const words = ['template', 'build', 'debian', '--filename', 'built.tar.zst'];
      await node.cliWith({ timeout: 1_200_000 }, ...words);
      const built = join(node.dataDir, 'storage/template/cache/built.tar.zst');
      await copyFile(built, join(folder, 'debian.tar.zst'));
      await rm(built);
    },
  });
  return join(folder, 'debian.tar.zst');
}
