/**
 * Decides which members of the first pass are valid for the suspended container. A member is valid if, during the
 * whole pass, its path led to the same inode and that inode did not change.
 *
 * An inode did not change if its ctime is older than the survey. Creating, removing or renaming a name updates the
 * ctime of both the inode and its directory, so one step of a path was constant if either of the two is unchanged. If
 * both have changed, another directory may have had the name for a while, and everything below it is read again.
 */
import { parentOf } from '../../../util/file-name.ts';
import { FileList, recordOf } from './file-list.ts';
import { type LiveTree, type Survey, scanTree } from './survey-tree.ts';

/** What the first pass has archived, by the numbers of the files in the survey. */
export interface FirstPass {
  has(file: number): boolean;
  /** Returns the target of a hard link, or undefined for any other member. */
  targetOf(file: number): number | undefined;
}

export interface Changes {
  /** Is 1 for the files of the survey whose member is valid. */
  readonly kept: Uint8Array;
  /** The files to read again. */
  readonly changed: FileList;
}

/** The container must be suspended. `chosen` has the paths that belong in the backup, if they are known exactly. */
export async function findChanges(
  tree: LiveTree,
  { files, filter, since }: Survey,
  pass: FirstPass,
  chosen: ReadonlySet<string> | undefined,
): Promise<Changes> {
  const kept = new Uint8Array(files.count);
  const changed: string[] = [];
  const changedFolders = new Set<string>();
  /** The names of each inode that has several. `file` is -1 if the member is not valid. */
  const linked = new Map<string, { readonly path: string; readonly file: number }[]>();
  let doubtful: string | undefined;
  const isOmitted = (path: string, isFolder: boolean) =>
    chosen ? !chosen.has(path) : filter.matches(path, isFolder);
  await scanTree(
    tree,
    'suspended',
    isOmitted,
    ({ path, isFolder, hasLinks, id, fingerprint, ctimeSeconds }) => {
      const file = files.rankOf(path);
      const isUnchanged = ctimeSeconds < since && files.matches(file, path, fingerprint);
      const isInDoubt = doubtful !== undefined && path.startsWith(doubtful);
      if (isFolder && !isUnchanged && !isInDoubt) {
        changedFolders.add(path);
        if (path !== '' && (changedFolders.has(parentOf(path)) || !files.matches(file, path, `${id} `)))
          doubtful = `${path}/`;
      }
      // The root is always read again, because it separates the config from the files.
      const isValid = isUnchanged && !isInDoubt && path !== '' && pass.has(file);
      if (hasLinks) {
        const names = linked.get(id) ?? [];
        linked.set(id, names);
        names.push({ path, file: isValid ? file : -1 });
      } else if (isValid && pass.targetOf(file) === undefined) kept[file] = 1;
      else changed.push(recordOf(path));
    },
  );
  // Only one run of tar can link the names of an inode, so they are all kept or all read again.
  for (const names of linked.values()) {
    const first = names.reduce((lowest, { file }) => Math.min(lowest, file), files.count);
    const isValid =
      first >= 0 && names.every(({ file }) => pass.targetOf(file) === (file === first ? undefined : first));
    for (const { path, file } of names)
      if (isValid) kept[file] = 1;
      else changed.push(recordOf(path));
  }
  return { kept, changed: new FileList(changed) };
}
