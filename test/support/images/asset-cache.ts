/**
 * Cache for test assets that are slow to build, such as disk and ISO images. It is stored outside the
 * repository, so that a fresh clone on the same machine can reuse it. Each asset version has its own
 * directory. The directory name includes a hash of all build inputs, so a changed builder never gets a stale
 * result.
 */
import { createHash, randomBytes } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { access, mkdir, readdir, rename, rm, stat, utimes } from 'node:fs/promises';
import { basename, join } from 'node:path';

/** Returns the cache directory: `RYOKAN_TEST_CACHE`, or /var/cache/ryokan-test by default. */
export function testCacheDir(): string {
  return process.env.RYOKAN_TEST_CACHE ?? '/var/cache/ryokan-test';
}

export interface AssetRecipe {
  /** Short name such as `installer-iso`, used as the prefix of the directory name. */
  readonly name: string;
  /**
   * JSON-serializable build inputs that form the cache key, such as package versions and embedded scripts.
   * Increment `revision` when a change to the builder affects its output.
   */
  readonly inputs: { readonly revision: number; readonly [name: string]: unknown };
  /** Writes the asset files to `directory`. Any other files left there are cached as well. */
  readonly build: (directory: string) => Promise<void>;
}

/** Returns the directory that an asset has once it is built. */
function assetFolder(cacheDir: string, { name, inputs }: Omit<AssetRecipe, 'build'>): string {
  return join(
    cacheDir,
    `${name}-${createHash('sha256').update(JSON.stringify(inputs)).digest('hex').slice(0, 16)}`,
  );
}

/**
 * Returns the directory of an asset, building it on a cache miss. Concurrent builds are safe: the first
 * rename wins, and the other process discards its equivalent result.
 */
export async function cachedAsset(cacheDir: string, recipe: AssetRecipe): Promise<string> {
  const prebuilt = prebuiltAsset(recipe.name);
  if (prebuilt) return prebuilt;
  const finished = assetFolder(cacheDir, recipe);
  if (await exists(finished)) {
    // The time of the last use protects the asset from `removeOlder`. A lab guest sees the cache read-only.
    await utimes(finished, new Date(), new Date()).catch(() => undefined);
    return finished;
  }
  const working = join(cacheDir, `.${basename(finished)}.${process.pid}.${randomBytes(3).toString('hex')}`);
  await mkdir(working, { recursive: true });
  try {
    await recipe.build(working);
    await rename(working, finished).catch(async (error: unknown) => {
      if (!(await exists(finished))) throw error;
    });
  } finally {
    await rm(working, { recursive: true, force: true });
  }
  await removeOlder(cacheDir, recipe.name, basename(finished));
  return finished;
}

const isVersionOf = (name: string, entry: string) => new RegExp(`^${name}-[0-9a-f]{16}$`).test(entry);

/** `RYOKAN_TEST_PREBUILT` is a colon-separated list of asset directories to use regardless of their inputs. */
const prebuiltAsset = (name: string): string | undefined =>
  process.env.RYOKAN_TEST_PREBUILT?.split(':').find((path) => isVersionOf(name, basename(path)));

/** A version that was requested this recently may still be in use by a run from another checkout. */
const inUseMs = 3 * 3_600_000;

/** Removes the unused versions of an asset. Each takes hundreds of megabytes. */
async function removeOlder(cacheDir: string, name: string, keep: string): Promise<void> {
  for (const entry of await readdir(cacheDir)) {
    if (entry === keep || !isVersionOf(name, entry)) continue;
    const folder = join(cacheDir, entry);
    if (Date.now() - (await stat(folder)).mtimeMs > inUseMs) await rm(folder, { recursive: true });
  }
}

export async function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}

/** Returns the SHA-256 of a file as lowercase hex. */
export async function sha256File(path: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(path)) hash.update(chunk as Buffer);
  return hash.digest('hex');
}
