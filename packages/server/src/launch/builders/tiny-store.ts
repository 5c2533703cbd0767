/** Finds the files of the image `tiny`, and builds them if this machine has none. */
import type { BuildContext } from './build-context.ts';
import { type BuiltImage, ensureBuild, findBuild, rebuild } from './built-images.ts';
import { buildTiny, tinyFileNames, tinyRecipe } from './tiny.ts';

/** Where the Debian package has the image. */
export const shippedTinyFolder = `/usr/share/ryokan/images/tiny-${tinyRecipe}`;

const { disk, ...otherFiles } = tinyFileNames;

export const tinyImage: BuiltImage = {
  name: 'tiny',
  recipe: tinyRecipe,
  files: [disk, ...Object.values(otherFiles)],
  shippedFolder: shippedTinyFolder,
  build: buildTiny,
};

/** Returns the folder with the newest image, or undefined if it must be built first. */
export const findTiny = (): string | undefined => findBuild(tinyImage);

/** Returns the folder with the files of `tinyFileNames`. */
export const ensureTiny = (context?: BuildContext): Promise<string> => ensureBuild(tinyImage, context);

export const rebuildTiny = (context: BuildContext): Promise<string> => rebuild(tinyImage, context);
