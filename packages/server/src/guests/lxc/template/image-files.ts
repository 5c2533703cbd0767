/**
 * Stores the list of an image's files in the root file system, so that it follows them into clones and backups. The
 * container can change it, which decides only which of its own files an update keeps.
 */
import { type FileList, formatFileList, parseFileList } from '../../../storage/sources/oci/file-list.ts';
import type { ContainerTree } from '../setup/tree.ts';

export const fileListName = '.ryokan-image-files';

/** Enough for a million files. A longer list counts as missing. */
const maxBytes = 128 * 1024 ** 2;

export function writeImageFiles(tree: ContainerTree, files: FileList): void {
  // An image that was made from a container has that container's list.
  tree.remove(fileListName);
  tree.write(fileListName, formatFileList(files), { mode: 0o444 });
}

export const readImageFiles = (tree: ContainerTree): FileList | undefined =>
  parseFileList(tree.readStart(fileListName, maxBytes)?.toString() ?? '');
