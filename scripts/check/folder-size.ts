/** Limits the number of source files in a folder, so that a listing still shows the structure. */
import { posix } from 'node:path';
import { isTestCode } from './imports.ts';

export const maxFilesPerFolder = 25;

/** Returns the folders with too many source files, and their counts. Tests and translations do not count. */
export function oversizedFolders(paths: readonly string[]): Array<[folder: string, files: number]> {
  const counts = new Map<string, number>();
  for (const path of paths) {
    if (isTestCode(path) || /\/i18n\/(?:en|ja)\//.test(path)) continue;
    const folder = posix.dirname(path);
    counts.set(folder, (counts.get(folder) ?? 0) + 1);
  }
  return [...counts].filter(([, count]) => count > maxFilesPerFolder);
}
