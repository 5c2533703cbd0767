/**
 * Confined access to a container's file system. Paths and symlinks are resolved relative to the container's
 * root, like openat2(2) with RESOLVE_IN_ROOT, which Node.js lacks.
 *
 * The tree is untrusted: the container's root user may have placed symlinks, devices or pipes anywhere in it.
 * Each step therefore opens a single name in an already open directory (`/proc/self/fd/N/name`) and never
 * follows a symlink implicitly, so no operation can escape the tree. Use this only for stopped containers.
 * See docs/decisions/0012-container-trees.md.
 *
 * Calls are synchronous, because a task only writes a few small files to a disk that it has just mounted.
 */
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  lchownSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  readSync,
  renameSync,
  rmSync,
  type Stats,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { errorCode } from '../../../host/files.ts';
import { type IdRange, type Owner, rootOwner } from '../../../host/process/user-namespace.ts';
import { encodeName } from '../../../util/file-name.ts';

/**
 * Linux's O_PATH flag, which Node.js does not export. It references a file without opening it, so pipes and
 * devices have no side effects.
 */
const pathOnly = 0o10000000;
const { O_RDONLY, O_WRONLY, O_CREAT, O_EXCL, O_NOFOLLOW, O_DIRECTORY } = constants;

/** Maximum number of symlinks followed in one path. This matches the kernel's limit. */
const maxSymlinks = 40;

/** Maximum size of a file that is read. The files edited here are small, hand-written config files. */
const maxFileBytes = 1024 * 1024;

export type EntryKind = 'file' | 'folder' | 'link' | 'other';

export interface WriteOptions {
  /** Permission bits for a new file. Defaults to 0644. An existing file keeps its mode. */
  readonly mode?: number;
  /** Replace a symlink at the path instead of following it. */
  readonly replaceLink?: boolean;
}

/**
 * A resolved path: the file descriptor of the parent directory and the last name. The descriptor must be
 * closed after use.
 */
interface ResolvedPath {
  readonly folder: number;
  readonly name: string;
}

export class ContainerTree {
  private readonly owner: Owner;

  constructor(
    private readonly root: string,
    ids: readonly IdRange[],
  ) {
    const owner = rootOwner(ids);
    if (owner === undefined)
      throw new RyokanError(
        'parameter',
        msg`[lxc.rootNotMapped] the ID map does not include root of the container`,
      );
    this.owner = owner;
  }

  /**
   * Returns the type of the entry at the path, or undefined if it does not exist. Follows symlinks by
   * default.
   */
  kind(path: string, follow = true): EntryKind | undefined {
    return this.at(path, { follow }, ({ folder, name }) => kindOf(statIn(folder, name)));
  }

  /**
   * Returns the mode and the owner (as host IDs) of a directory, or undefined if there is no directory at the
   * path.
   */
  attributes(path: string): (Owner & { readonly mode: number }) | undefined {
    return this.at(path, { follow: true }, ({ folder, name }) => {
      const stats = statIn(folder, name);
      return stats?.isDirectory() ? { uid: stats.uid, gid: stats.gid, mode: stats.mode & 0o7777 } : undefined;
    });
  }

  /**
   * Returns the content of a file, or undefined if it is missing or not a regular file. Throws if it exceeds
   * `maxFileBytes`.
   */
  read(path: string): string | undefined {
    return this.at(path, { follow: true }, ({ folder, name }) => {
      const pathFd = openIn(folder, name);
      if (pathFd === undefined) return undefined;
      try {
        const stats = fstatSync(pathFd);
        if (!stats.isFile()) return undefined;
        if (stats.size > maxFileBytes)
          throw treeError(msg`[lxc.fileTooLarge] '${path}' in the container is too long to be edited`);
        // This is a regular file, so reopening it for reading has no side effects.
        return readFileSync(`/proc/self/fd/${pathFd}`, 'utf8');
      } finally {
        closeSync(pathFd);
      }
    });
  }

  /** Returns the first `length` bytes of a file, or undefined if there is no such file. */
  readStart(path: string, length: number): Buffer | undefined {
    return this.at(path, { follow: true }, ({ folder, name }) => {
      const pathFd = openIn(folder, name);
      if (pathFd === undefined) return undefined;
      try {
        const stats = fstatSync(pathFd);
        // V8 collects the whole heap after every 64 MB of buffers, even if they are never filled.
        return stats.isFile()
          ? readStart(`/proc/self/fd/${pathFd}`, Math.min(length, stats.size))
          : undefined;
      } finally {
        closeSync(pathFd);
      }
    });
  }

  /** Opens an existing file without truncating it. Returns undefined unless the last component is a regular file. */
  async openForWriting(path: string): Promise<FileHandle | undefined> {
    const pathFd = this.at(path, { follow: false }, ({ folder, name }) => openIn(folder, name));
    if (pathFd === undefined) return undefined;
    try {
      return fstatSync(pathFd).isFile() ? await open(`/proc/self/fd/${pathFd}`, O_WRONLY) : undefined;
    } finally {
      closeSync(pathFd);
    }
  }

  /** Returns the names in a directory, or an empty list if it does not exist. */
  list(path: string): string[] {
    return (
      this.at(path, { follow: true }, ({ folder, name }) => {
        const opened = openIn(folder, name);
        if (opened === undefined) return undefined;
        try {
          return fstatSync(opened).isDirectory() ? readdirSync(`/proc/self/fd/${opened}`) : undefined;
        } finally {
          closeSync(opened);
        }
      }) ?? []
    );
  }

  /** Returns the target of a symlink, or undefined if the path is not a symlink. */
  readLink(path: string): string | undefined {
    return this.at(path, { follow: false }, ({ folder, name }) =>
      kindOf(statIn(folder, name)) === 'link' ? readlinkSync(inFolder(folder, name)) : undefined,
    );
  }

  /**
   * Writes a file atomically and returns true if its content changed. Creates missing parent directories. An
   * existing file keeps its owner and mode.
   */
  write(path: string, text: string, { mode = 0o644, replaceLink = false }: WriteOptions = {}): boolean {
    if (!(replaceLink && this.kind(path, false) === 'link') && this.read(path) === text) return false;
    this.at(path, { follow: !replaceLink, make: true }, ({ folder, name }) => {
      const found = statIn(folder, name);
      if (found?.isDirectory())
        throw treeError(msg`[lxc.fileIsFolder] '${path}' in the container is a folder, not a file`);
      const before = found?.isFile() ? found : undefined;
      const temporary = `.ryokan-${randomBytes(8).toString('hex')}`;
      try {
        const file = openSync(inFolder(folder, temporary), O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, 0o600);
        try {
          writeFileSync(file, text);
          fchownSync(file, before?.uid ?? this.owner.uid, before?.gid ?? this.owner.gid);
          fchmodSync(file, before ? before.mode & 0o777 : mode);
        } finally {
          closeSync(file);
        }
        renameSync(inFolder(folder, temporary), inFolder(folder, name));
      } catch (error) {
        rmSync(inFolder(folder, temporary), { force: true });
        throw error;
      }
    });
    return true;
  }

  /**
   * Creates a directory and its missing parents. `mode` applies only to the last directory, and only if it is
   * new.
   */
  makeFolder(path: string, mode = 0o755): void {
    if (this.kind(path) === 'folder') return;
    this.at(path, { follow: true, make: true }, ({ folder, name }) => this.addFolder(folder, name, mode));
  }

  /**
   * Creates the directory if it is missing and returns its symlink-free host path. The path is only valid as
   * long as nothing else modifies the tree.
   */
  folderOnNode(path: string): string {
    const kind = this.kind(path);
    if (kind !== undefined && kind !== 'folder')
      throw treeError(msg`[lxc.notFolder] '${path}' in the container is not a folder`);
    this.makeFolder(path);
    const found = this.at(path, { follow: true }, ({ folder, name }) => {
      const opened = openIn(folder, name);
      if (opened === undefined) return undefined;
      try {
        return readlinkSync(`/proc/self/fd/${opened}`);
      } finally {
        closeSync(opened);
      }
    });
    if (found === undefined) throw treeError(msg`[lxc.fileGone] '${path}' in the container no longer exists`);
    return found;
  }

  /** Creates a symlink, replacing any existing symlink or file. `target` is stored verbatim. */
  link(path: string, target: string): void {
    if (this.readLink(path) === target) return;
    this.at(path, { follow: false, make: true }, ({ folder, name }) => {
      if (statIn(folder, name)?.isDirectory())
        throw treeError(msg`[lxc.fileIsFolder] '${path}' in the container is a folder, not a file`);
      rmSync(inFolder(folder, name), { force: true });
      symlinkSync(target, inFolder(folder, name));
      lchownSync(inFolder(folder, name), this.owner.uid, this.owner.gid);
    });
  }

  /** Removes a file or a symlink (not its target). Does nothing if the path does not exist. */
  remove(path: string): void {
    this.at(path, { follow: false }, ({ folder, name }) => {
      const found = statIn(folder, name);
      if (found && !found.isDirectory()) unlinkSync(inFolder(folder, name));
    });
  }

  /**
   * Resolves the path and calls `work` with the result. If a parent directory is missing, creates it if
   * `make` is set and otherwise returns undefined. With `follow`, a symlink in the last component is followed
   * too.
   */
  private at<T>(
    path: string,
    { follow, make = false }: { follow: boolean; make?: boolean },
    work: (place: ResolvedPath) => T,
  ): T | undefined {
    const walk = new Walk(path, this.root);
    try {
      while (true) {
        const name = walk.next();
        if (name === undefined) return work({ folder: walk.folder, name: '.' });
        const found = statIn(walk.folder, name);
        if (found?.isSymbolicLink() && (follow || !walk.atEnd))
          walk.follow(readlinkSync(inFolder(walk.folder, name)));
        else if (walk.atEnd) return work({ folder: walk.folder, name });
        else if (found?.isDirectory()) walk.enter(name);
        else if (found)
          throw treeError(
            msg`[lxc.parentNotFolder] the parent of '${path}' in the container is not a folder`,
          );
        else if (make) {
          this.addFolder(walk.folder, name, 0o755);
          walk.enter(name);
        } else return undefined;
      }
    } finally {
      walk.close();
    }
  }

  private addFolder(folder: number, name: string, mode: number): void {
    mkdirSync(inFolder(folder, name), { mode });
    const fd = openSync(inFolder(folder, name), O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
    try {
      fchmodSync(fd, mode);
      fchownSync(fd, this.owner.uid, this.owner.gid);
    } finally {
      closeSync(fd);
    }
  }
}

/** State of a path resolution: the open directories traversed so far and the remaining components. */
class Walk {
  private readonly folders: number[];
  private rest: string[];
  private links = 0;

  constructor(
    private readonly path: string,
    root: string,
  ) {
    this.rest = parts(path);
    this.folders = [openSync(root, O_RDONLY | O_DIRECTORY)];
  }

  get folder(): number {
    return this.folders.at(-1) ?? -1;
  }

  /** True if the name last returned by `next` is the final component. */
  get atEnd(): boolean {
    return this.rest.length === 0;
  }

  /** Returns the next component. `..` pops the stack of open directories and never goes above the root. */
  next(): string | undefined {
    for (let name = this.rest.shift(); name !== undefined; name = this.rest.shift()) {
      if (name !== '..') return name;
      if (this.folders.length > 1) closeSync(this.folders.pop() ?? -1);
    }
    return undefined;
  }

  enter(name: string): void {
    this.folders.push(openSync(inFolder(this.folder, name), O_RDONLY | O_DIRECTORY | O_NOFOLLOW));
  }

  follow(target: string): void {
    if (++this.links > maxSymlinks)
      throw treeError(msg`[lxc.tooManyLinks] '${this.path}' in the container has too many links in its path`);
    if (target.startsWith('/')) for (const fd of this.folders.splice(1)) closeSync(fd);
    this.rest = [...parts(target), ...this.rest];
  }

  close(): void {
    for (const fd of this.folders) closeSync(fd);
  }
}

const parts = (path: string): string[] => path.split('/').filter((part) => part !== '' && part !== '.');

const inFolder = (folder: number, name: string): Buffer => encodeName(`/proc/self/fd/${folder}/${name}`);

/**
 * Returns an O_PATH descriptor for a name without following symlinks, or undefined if the name does not
 * exist.
 */
function openIn(folder: number, name: string): number | undefined {
  try {
    return openSync(inFolder(folder, name), pathOnly | O_NOFOLLOW);
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return undefined;
    throw error;
  }
}

const statIn = (folder: number, name: string): Stats | undefined =>
  lstatSync(inFolder(folder, name), { throwIfNoEntry: false });

function kindOf(stats: Stats | undefined): EntryKind | undefined {
  if (!stats) return undefined;
  if (stats.isFile()) return 'file';
  if (stats.isDirectory()) return 'folder';
  return stats.isSymbolicLink() ? 'link' : 'other';
}

function readStart(path: string, length: number): Buffer {
  const file = openSync(path, O_RDONLY);
  try {
    const buffer = Buffer.alloc(length);
    return buffer.subarray(0, readSync(file, buffer, 0, length, 0));
  } finally {
    closeSync(file);
  }
}

const treeError = (text: Text): RyokanError => new RyokanError('failed', text);
