/** Writes host system files that the node changes on request. */
import { dirname, join } from 'node:path';
import { makePublicFolders, writeFileAtomic } from './files.ts';

/**
 * Returns the path of a file under /etc. Tests set RYOKAN_ETC to another directory so that they never modify
 * the host.
 */
export const systemFile = (name: string): string => join(process.env.RYOKAN_ETC ?? '/etc', name);

/** Atomically replaces a system file. */
export async function writeSystemFile(path: string, text: string): Promise<void> {
  await makePublicFolders(dirname(path));
  await writeFileAtomic(path, text);
}
