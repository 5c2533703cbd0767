/** Removes the files that a backup lacks, except for those that it has left out on purpose. */
import { rmdir, unlink } from 'node:fs/promises';
import { nameToLatin1, parentOf } from '../../../util/file-name.ts';
import {
  type ExcludeRule,
  excludeFileName,
  isExcluded,
  parseExcludeFile,
  readExcludeFile,
} from '../changes/pxar-exclude.ts';
import { childOf, type FileTree } from './file-tree.ts';

/**
 * Paths that are never removed. The files in a `subtree` stay too, as far as they are not in a `volume` that is mounted
 * inside it.
 */
export type UntouchedPaths = ReadonlyMap<string, 'subtree' | 'volume'>;

export class Exclusions {
  /** The rules of each directory's `.pxarexclude` file as it was at the time of the backup. */
  private readonly local = new Map<string, readonly ExcludeRule[]>();

  /** `global` are the rules of the backup job. */
  constructor(
    private readonly global: readonly ExcludeRule[],
    private readonly untouched: UntouchedPaths,
  ) {}

  addFile(folder: string, content: Buffer): void {
    this.local.set(folder, parseExcludeFile(content.toString('latin1'), nameToLatin1(folder)));
  }

  /**
   * Call for each directory of the backup that has a `.pxarexclude` file which the backup lacks, parents first. If that
   * file is itself excluded, it may have applied to the backup, and only the present one can tell how.
   */
  async addUnsavedFile(tree: FileTree, folder: string): Promise<void> {
    await this.readRules(tree, folder);
    if (!this.covers(childOf(folder, excludeFileName), false)) this.local.delete(folder);
  }

  /** Takes the rules of a directory from its present file. */
  async readRules(tree: FileTree, folder: string): Promise<void> {
    const path = tree.locate(childOf(folder, excludeFileName));
    this.local.set(folder, await readExcludeFile(path, nameToLatin1(folder)));
  }

  covers(path: string, isFolder: boolean): boolean {
    const rules: ExcludeRule[] = [];
    let nearest: string | undefined;
    for (let folder = path; folder !== '';) {
      folder = parentOf(folder);
      nearest ??= this.untouched.get(folder);
      rules.unshift(...(this.local.get(folder) ?? []));
    }
    if (this.untouched.has(path) || nearest === 'subtree') return true;
    const bytes = nameToLatin1(path);
    return isExcluded(this.global, bytes, isFolder) || isExcluded(rules, bytes, isFolder);
  }

  /** Returns true if a directory, or anything in it, must stay. */
  async protects(tree: FileTree, path: string): Promise<boolean> {
    const isFolder = tree.stats(path)?.isDirectory() === true;
    if (this.covers(path, isFolder)) return true;
    for (const name of isFolder ? await tree.names(path) : [])
      if (await this.protects(tree, childOf(path, name))) return true;
    return false;
  }

  /** Removes a file or directory as far as it is not excluded. Returns true if nothing is left of it. */
  async remove(tree: FileTree, path: string, onRemoved: () => void): Promise<boolean> {
    const stats = tree.stats(path);
    if (!stats) return true;
    if (this.covers(path, stats.isDirectory())) return false;
    let isEmpty = true;
    for (const name of stats.isDirectory() ? await tree.names(path) : [])
      if (!(await this.remove(tree, childOf(path, name), onRemoved))) isEmpty = false;
    if (!isEmpty) return false;
    await (stats.isDirectory() ? rmdir : unlink)(tree.locate(path));
    onRemoved();
    return true;
  }
}
