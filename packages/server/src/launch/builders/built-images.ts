/** Finds the files of an image that is built from Debian's packages, and builds them. All nodes of a machine share them. */
import { existsSync, statSync } from 'node:fs';
import { chmod, mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../host/process/exec.ts';
import { stagingPath } from '../../storage/sources/uploads/staging.ts';
import type { BuildContext } from './build-context.ts';

export interface BuiltImage {
  readonly name: string;
  /** Identifies the contents, except for the versions of Debian's packages. */
  readonly recipe: string;
  /** The first file tells the age of a build. */
  readonly files: readonly [string, ...string[]];
  /** Where the Debian package has the image. */
  readonly shippedFolder?: string;
  /** Writes the files to `target`. `work` is an empty folder that only root can enter. */
  build(target: string, work: string, context: BuildContext): Promise<void>;
}

/** packaging/debian/ryokan.postrm also names this folder. */
export const imageCacheFolder = '/var/cache/ryokan/images';

/** An older scratch folder belongs to a build that was killed. Another checkout may still use a younger build. */
const retentionMs = 86_400_000;

const builtFolderOf = ({ name, recipe }: BuiltImage): string => join(imageCacheFolder, `${name}-${recipe}`);

export const builtAt = ({ files }: BuiltImage, folder: string): Date =>
  statSync(join(folder, files[0])).mtime;

/** Returns the folder with the newest build, or undefined if the image must be built first. */
export function findBuild(image: BuiltImage): string | undefined {
  return [image.shippedFolder ?? [], builtFolderOf(image)]
    .flat()
    .filter((folder) => image.files.every((name) => existsSync(join(folder, name))))
    .sort((a, b) => builtAt(image, b).getTime() - builtAt(image, a).getTime())[0];
}

export const ensureBuild = async (image: BuiltImage, context: BuildContext = {}): Promise<string> =>
  findBuild(image) ?? rebuild(image, context);

/** Builds the image from the current packages. Of two concurrent builds, the later one replaces each file. */
export async function rebuild(image: BuiltImage, context: BuildContext): Promise<string> {
  const [folder, names] = [builtFolderOf(image), [...image.files]];
  await mkdir(folder, { recursive: true, mode: 0o755 });
  await removeOldFolders(image);
  const work = stagingPath(imageCacheFolder);
  context.onStaged?.(work);
  await mkdir(work, { mode: 0o700 });
  try {
    const result = join(work, 'result');
    await mkdir(result);
    await image.build(result, work, context);
    for (const name of names) await chmod(join(result, name), 0o644);
    // Without this, a power failure could leave empty files under the final names.
    await run('sync', names, { cwd: result });
    for (const name of names) await rename(join(result, name), join(folder, name));
    return folder;
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}

async function removeOldFolders(image: BuiltImage): Promise<void> {
  const ownNames = new RegExp(`^(?:build-\\w{6}|\\.staging-[0-9a-f]{16}|${image.name}-[0-9a-f]{12})$`);
  for (const name of await readdir(imageCacheFolder)) {
    const folder = join(imageCacheFolder, name);
    if (folder === builtFolderOf(image) || !ownNames.test(name)) continue;
    const modified = statSync(folder, { throwIfNoEntry: false })?.mtimeMs ?? Date.now();
    if (Date.now() - modified > retentionMs) await rm(folder, { recursive: true, force: true });
  }
}
