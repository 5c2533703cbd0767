/** Finds the files of the image `tiny`, and builds them if this machine has none. All its nodes share them. */
import { existsSync, statSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../host/process/exec.ts';
import type { BuildContext } from './build-context.ts';
import { buildTiny, tinyFileNames, tinyRecipe } from './tiny.ts';

/** Where the Debian package has the image. */
export const shippedTinyFolder = `/usr/share/ryokan/images/tiny-${tinyRecipe}`;

/** packaging/debian/ryokan.postrm also names this folder. */
export const imageCacheFolder = '/var/cache/ryokan/images';
const builtFolder = join(imageCacheFolder, `tiny-${tinyRecipe}`);

/** An older scratch folder belongs to a build that was killed. Another checkout may still use a younger build. */
const retentionMs = 86_400_000;

const isComplete = (folder: string) =>
  Object.values(tinyFileNames).every((name) => existsSync(join(folder, name)));

/** Returns the folder with the newest image, or undefined if it must be built first. */
export function findTiny(): string | undefined {
  const ageOf = (folder: string) => statSync(join(folder, tinyFileNames.disk)).mtimeMs;
  return [shippedTinyFolder, builtFolder].filter(isComplete).sort((a, b) => ageOf(b) - ageOf(a))[0];
}

/** Returns the folder with the files of `tinyFileNames`. */
export const ensureTiny = async (context: BuildContext = {}): Promise<string> =>
  findTiny() ?? rebuildTiny(context);

/** Builds the image from the current packages. Of two concurrent builds, the later one replaces each file. */
export async function rebuildTiny(context: BuildContext): Promise<string> {
  await mkdir(builtFolder, { recursive: true, mode: 0o755 });
  await removeOldFolders();
  const work = await mkdtemp(join(imageCacheFolder, 'build-'));
  try {
    const result = join(work, 'result');
    await mkdir(result);
    await buildTiny(result, work, context);
    const names = Object.values(tinyFileNames);
    for (const name of names) await chmod(join(result, name), 0o644);
    // Without this, a power failure could leave empty files under the final names.
    await run('sync', names, { cwd: result });
    for (const name of names) await rename(join(result, name), join(builtFolder, name));
    return builtFolder;
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

async function removeOldFolders(): Promise<void> {
  for (const name of await readdir(imageCacheFolder)) {
    const folder = join(imageCacheFolder, name);
    if (folder === builtFolder || !/^(?:build-\w{6}|tiny-[0-9a-f]{12})$/.test(name)) continue;
    const modified = statSync(folder, { throwIfNoEntry: false })?.mtimeMs ?? Date.now();
    if (Date.now() - modified > retentionMs) await rm(folder, { recursive: true, force: true });
  }
}
