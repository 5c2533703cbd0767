/** Puts the image `tiny` into the Debian package, and tells a release which of Debian's packages are in it. */
import { cpSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { note } from '@ryokan/admin/terminal.ts';
import type { DebianPackage } from '@ryokan/server/launch/builders/apt-download.ts';
import { type TinyContents, tinyFileNames } from '@ryokan/server/launch/builders/tiny.ts';
import { findTiny, rebuildTiny, shippedTinyFolder } from '@ryokan/server/launch/builders/tiny-store.ts';

/** An older image is rebuilt, so that it has Debian's security updates and the mirror still has its sources. */
const maxAgeMs = 86_400_000;

/** `files` is the root folder of the package. */
export async function addTinyImage(files: string): Promise<void> {
  let folder = findTiny();
  if (!folder || Date.now() - statSync(join(folder, tinyFileNames.disk)).mtimeMs > maxAgeMs) {
    note('building the image tiny');
    folder = await rebuildTiny({});
  }
  for (const name of Object.values(tinyFileNames))
    cpSync(join(folder, name), join(files, shippedTinyFolder, name));
}

export interface ShippedImage extends TinyContents {
  readonly copyrightOf: (entry: DebianPackage) => string;
}

/** Describes the image in the root folder of a package. */
export function shippedTinyImage(files: string): ShippedImage {
  const read = (name: string) => readFileSync(join(files, shippedTinyFolder, name), 'utf8');
  const sections = read(tinyFileNames.copyright).split(/^==== (?=\S+ \S+\nSource code: )/m);
  return {
    ...(JSON.parse(read(tinyFileNames.packages)) as TinyContents),
    copyrightOf: ({ name }) => sections.find((text) => text.startsWith(`${name} `)) ?? '',
  };
}
