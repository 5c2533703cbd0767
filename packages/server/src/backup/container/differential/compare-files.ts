/** Compares the files of a container with an untrusted archive, without changing them. */
import type { BigIntStats } from 'node:fs';
import { setImmediate as yieldToEvents } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { displayName, parentOf } from '../../../util/file-name.ts';
import type { FileEntry } from '../../../util/tar-stream/file-entry.ts';
import { fileFingerprint } from '../changes/journal.ts';
import { excludeFileName, maxExcludeFileBytes } from '../changes/pxar-exclude.ts';
import type { FoundFile } from '../pxar/reader.ts';
import { assertUnpackable } from '../verify-restore.ts';
import type { ChangeList } from './change-list.ts';
import type { Exclusions } from './exclusions.ts';
import { childOf, type FileTree } from './file-tree.ts';

export interface SavedFile extends FoundFile {
  /** The fingerprint that the file had at the time of the backup, or ''. */
  readonly facts: string;
}

interface OpenFolder {
  readonly entry: FileEntry;
  /** False if the path is missing or is not a directory. Nothing below it may be examined then. */
  readonly exists: boolean;
  readonly names: Set<string>;
  isListed: boolean;
}

const filesPerYield = 500;
/** Later than any ctime. The backup has already decided which fingerprints can be trusted. */
const endOfTime = 2n ** 64n;

export class FileComparison {
  private readonly folders: OpenFolder[] = [];
  /** The first path of each unchanged file that has hard links, by device and inode. */
  private readonly linked = new Map<string, string>();
  private readonly replacedFolders: string[] = [];
  private readonly withUnsavedRules: string[] = [];

  constructor(
    private readonly tree: FileTree,
    private readonly exclusions: Exclusions,
    private readonly changes: ChangeList,
  ) {}

  async run(files: AsyncIterable<SavedFile>, signal: AbortSignal): Promise<void> {
    let count = 0;
    for await (const file of files) {
      if (++count % filesPerYield === 0) await yieldToEvents();
      signal.throwIfAborted();
      // As in any restore, because the container gets a new /dev at every start.
      if (file.entry.path.startsWith('dev/')) continue;
      if (count === 1) await this.visitRoot(file.entry);
      else await this.visit(file);
    }
    if (count === 0) throw misplacedError('');
    while (this.folders.length > 0) await this.leaveFolder();
    for (const folder of this.withUnsavedRules.reverse())
      await this.exclusions.addUnsavedFile(this.tree, folder);
    for (const path of this.replacedFolders)
      if (await this.exclusions.protects(this.tree, path))
        throw new RyokanError(
          'state',
          msg`[backup.differentialFolderInWay] '/${displayName(path)}' is a file in the backup, but is now a directory with excluded files or a mount point. Rename the directory, and repeat the restore`,
        );
  }

  /** The root is always written, because unpacking resets its owner and mode. */
  private async visitRoot(entry: FileEntry): Promise<void> {
    if (entry.path !== '' || entry.type !== 'folder') throw misplacedError(entry.path);
    const root = { entry, exists: true, names: new Set<string>(), isListed: false };
    this.folders.push(root);
    await this.listFolder(root);
  }

  private async visit(file: SavedFile): Promise<void> {
    const { entry, payload } = file;
    const { path, type } = entry;
    const parentPath = parentOf(path);
    const name = path.slice(parentPath === '' ? 0 : parentPath.length + 1);
    while (this.folders.length > 1 && this.folders.at(-1)?.entry.path !== parentPath)
      await this.leaveFolder();
    const parent = this.folders.at(-1);
    // A repeated name could turn a directory into a link after its files have been listed.
    if (parent?.entry.path !== parentPath || ['', '.', '..'].includes(name) || parent.names.has(name))
      throw misplacedError(path);
    if (type === 'hardlink' && entry.link.split('/').some((part) => part === '..' || part === ''))
      throw misplacedError(path);
    parent.names.add(name);
    if (name === excludeFileName && payload && payload.length <= maxExcludeFileBytes)
      this.exclusions.addFile(parentPath, await payload.stream.read(payload.offset, payload.length));
    // With hard links, the content is stored under another name. Only the present file can then supply the rules.
    if (name === excludeFileName && type === 'hardlink' && parent.exists && this.tree.stats(path))
      await this.exclusions.readRules(this.tree, parentPath);
    const stats = parent.exists ? this.tree.stats(path) : undefined;
    const staysFolder = type === 'folder' && stats?.isDirectory() === true;
    const isUnchanged = stats !== undefined && (await this.isUnchanged(file, stats));
    if (type === 'folder')
      this.folders.push({ entry, exists: staysFolder, names: new Set(), isListed: !isUnchanged });
    if (isUnchanged) return;
    assertUnpackable(entry, this.tree.ids);
    if (stats?.isDirectory() && !staysFolder) this.replacedFolders.push(path);
    if (!staysFolder) await this.listFolder(parent);
    const present = stats ? (stats.isDirectory() ? 'folder' : 'other') : 'nothing';
    await this.changes.add({ kind: 'write', entry, offset: payload?.offset, present });
  }

  private async isUnchanged({ entry, payload, facts }: SavedFile, stats: BigIntStats): Promise<boolean> {
    const inode = stats.nlink > 1n && !stats.isDirectory() ? `${stats.dev} ${stats.ino}` : undefined;
    const firstPath = inode === undefined ? undefined : this.linked.get(inode);
    if (entry.type === 'hardlink') return firstPath === entry.link;
    // The backup has two separate files where the container has two names of one.
    if (firstPath !== undefined) return false;
    const isUntouched = facts.startsWith(`${entry.type} `) && facts === fileFingerprint(stats, endOfTime);
    if (!isUntouched && !(await this.tree.isEqual(entry, payload, stats))) return false;
    if (inode !== undefined) this.linked.set(inode, entry.path);
    return true;
  }

  /** Adding or removing a file changes the time of its directory, which must then be written too. */
  private async listFolder(folder: OpenFolder): Promise<void> {
    if (folder.isListed) return;
    folder.isListed = true;
    assertUnpackable(folder.entry, this.tree.ids);
    await this.changes.add({ kind: 'write', entry: folder.entry, offset: undefined, present: 'folder' });
  }

  private async leaveFolder(): Promise<void> {
    const folder = this.folders.pop();
    if (!folder?.exists || folder.entry.path === 'dev') return;
    const { path } = folder.entry;
    for (const name of await this.tree.names(path)) {
      if (folder.names.has(name)) continue;
      if (name === excludeFileName) this.withUnsavedRules.push(path);
      await this.listFolder(folder);
      await this.changes.add({ kind: 'remove', path: childOf(path, name) });
    }
  }
}

const misplacedError = (path: string): RyokanError =>
  new RyokanError(
    'failed',
    msg`[backup.differentialMisplaced] the backup is damaged: the entry '/${displayName(path.slice(0, 200))}' is repeated or out of place. Restore another backup`,
  );
