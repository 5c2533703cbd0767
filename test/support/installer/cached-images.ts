/** Caches the installer ISO and the disks that were installed from it, keyed by their inputs. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { fingerprint } from '../../../scripts/build/build.ts';
import { sourceFiles } from '../../../scripts/test/source-tree.ts';
import { cachedAsset, sha256File, testCacheDir } from '../images/asset-cache.ts';
import { projectRoot } from '../node/node.ts';

/** The ISO includes Debian's updates, so it is rebuilt after this time. */
const weekMs = 7 * 86_400_000;

export async function cachedIso(): Promise<string> {
  const sources = sourceFiles().filter((file) => !/^bench\/|(^|\/)test\/|\.test\.tsx?$/.test(file));
  const folder = await cachedAsset(testCacheDir(), {
    name: 'ryokan-iso',
    inputs: { revision: 1, sources: fingerprint(sources), week: Math.floor(Date.now() / weekMs) },
    build: async (target) => {
      await run(
        join(projectRoot, 'ryokan'),
        ['iso', '--output', target, '--cache', join(testCacheDir(), 'iso')],
        {
          env: { ...process.env, XDG_CONFIG_HOME: join(target, 'config') },
        },
      );
    },
  });
  return join(folder, String((await readdir(folder)).find((name) => name.endsWith('.iso'))));
}

/** Returns a folder that is empty at first, and that the tests fill step by step. */
export async function savedDisksFolder(iso: string): Promise<string> {
  const steps = fingerprint(['test/support/installer', 'test/lab/installer/layouts.test.ts']);
  const inputs = { revision: 1, iso: await sha256File(iso), steps };
  return cachedAsset(testCacheDir(), { name: 'installed-disks', inputs, build: async () => {} });
}
