/**
 * Handles FUSE requests for the config tree. Writes to an open file are buffered and stored as a whole on
 * close, so the result of `close` tells an editor whether the change was accepted.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { identifyDocument } from '../config-store/catalog/catalog.ts';
import { bytesOfText, textOfBytes } from '../config-store/documents/file-content.ts';
import { type ConfigTree, type Entry, maxConfigFileBytes } from './config-tree.ts';
import {
  type Attributes,
  attributesResponse,
  entryResponse,
  errno,
  type FolderEntry,
  type FuseRequest,
  initResponse,
  Operation,
  openResponse,
  parseFuseNames,
  readdirResponse,
  statfsResponse,
  writeResponse,
} from './fuse-wire.ts';
import { type Handle, rebaseAppended, storeContent } from './open-file.ts';

const directoryType = 0o040000;
const symlinkType = 0o120000;
const regularFileType = 0o100000;
const root = 1;
const truncateFlag = 0o1000;
const appendFlag = 0o2000;
/** The only flag of renameat2(2) that is supported. The kernel enforces it. */
const noReplaceFlag = 1;
/** Mask of the open(2) flags that request write access (O_WRONLY and O_RDWR). */
const writeAccessMask = 0o3;
const setSizeFlag = 1 << 3;
/** Set if the change comes through an open file, as with ftruncate(2). */
const hasHandleFlag = 1 << 6;

class FileError extends Error {
  constructor(readonly number: number) {
    super(`error ${number}`);
  }
}

export class FileSystem {
  private readonly paths = new Map<number, string>([[root, '']]);
  private readonly nodes = new Map<string, number>([['', root]]);
  private readonly handles = new Map<number, Handle>();
  /** The entries of each open directory, which the kernel fetches a page at a time. */
  private readonly listings = new Map<number, readonly FolderEntry[]>();
  private next = root + 1;
  private nextHandle = 1;
  private lastStore: Promise<unknown> = Promise.resolve();
  /**
   * Settles when the last file that was closed empty is stored. close(2) returns before that, so later requests wait
   * for it. After `touch f`, the write of `echo a > f` would otherwise conflict with it.
   */
  private lastRelease: Promise<unknown> = Promise.resolve();

  constructor(private readonly tree: ConfigTree) {}

  /** Calls `listener` with each node whose attributes have changed without a request. */
  onAttributesChanged(listener: (node: number) => void): void {
    this.tree.onTouch((path) => {
      const node = this.nodes.get(path);
      if (node !== undefined) listener(node);
    });
  }

  /** Returns the errno and body of the response, or undefined for operations that take no response. */
  async serve(request: FuseRequest): Promise<{ error: number; body?: Buffer } | undefined> {
    const { operation } = request;
    if (
      [Operation.forget, Operation.batchForget, Operation.interrupt].some(
        (candidate) => candidate === operation,
      )
    )
      return undefined;
    try {
      if (operation !== Operation.release) await this.lastRelease;
      return { error: 0, body: await this.perform(request) };
    } catch (error) {
      return { error: toErrno(error) };
    }
  }

  private async perform({ operation, node, body }: FuseRequest): Promise<Buffer> {
    const emptyBody = Buffer.alloc(0);
    // The init request does not refer to a file.
    if (operation === Operation.init) return initResponse();
    const path = this.paths.get(node);
    if (path === undefined) throw new FileError(errno.ENOENT);
    const child = (name = '') => (path === '' ? name : `${path}/${name}`);
    switch (operation) {
      case Operation.lookup: {
        const wanted = child(parseFuseNames(body, 0)[0]);
        const entry = this.entry(wanted);
        if (!entry) throw new FileError(errno.ENOENT);
        return entryResponse(await this.attributes(wanted, entry));
      }
      case Operation.getattr:
        return attributesResponse(await this.attributes(path));
      case Operation.setattr:
        return this.setAttributes(path, body);
      case Operation.readlink:
        return Buffer.from(this.linkTarget(path));
      case Operation.opendir:
        return openResponse(this.nextHandle++);
      case Operation.readdir:
        return this.readFolder(path, body);
      case Operation.open:
        return openResponse(this.open(path, body.readUInt32LE(0)));
      case Operation.create: {
        const created = child(parseFuseNames(body, 16)[0]);
        const handle = this.create(created, body.readUInt32LE(0));
        return Buffer.concat([entryResponse(await this.attributes(created)), openResponse(handle)]);
      }
      case Operation.read:
        return this.read(body);
      case Operation.write:
        return this.write(body);
      case Operation.flush:
      case Operation.fsync:
        if (this.handle(body).state === 'written') await this.store(this.handle(body));
        return emptyBody;
      case Operation.release:
        await this.release(body);
        return emptyBody;
      case Operation.mkdir: {
        const created = child(parseFuseNames(body, 8)[0]);
        this.tree.makeFolder(created);
        return entryResponse(await this.attributes(created));
      }
      case Operation.rmdir:
        if (!this.tree.removeFolder(child(parseFuseNames(body, 0)[0]))) throw new FileError(errno.ENOTEMPTY);
        return emptyBody;
      case Operation.unlink:
        await this.unlink(child(parseFuseNames(body, 0)[0]));
        return emptyBody;
      case Operation.rename:
      case Operation.rename2: {
        if (operation === Operation.rename2 && (body.readUInt32LE(8) & ~noReplaceFlag) !== 0)
          throw new FileError(errno.EINVAL);
        const [from, to] = parseFuseNames(body, operation === Operation.rename ? 8 : 16);
        await this.rename(child(from), Number(body.readBigUInt64LE(0)), to ?? '');
        return emptyBody;
      }
      case Operation.statfs:
        return statfsResponse();
      case Operation.releasedir:
        this.listings.delete(Number(body.readBigUInt64LE(0)));
        return emptyBody;
      case Operation.destroy:
        return emptyBody;
      default:
        throw new FileError(errno.ENOSYS);
    }
  }

  private openHandles(path: string): Handle[] {
    return [...this.handles.values()].filter((handle) => handle.path === path && !handle.isDeleted);
  }

  /** Includes a file that was created but has not been closed yet. */
  private entry(path: string): Entry | undefined {
    const created = this.openHandles(path).find((handle) => handle.isNew);
    return (
      this.tree.entry(path) ?? (created && { kind: 'file', text: textOfBytes(created.data), revision: 0 })
    );
  }

  /**
   * For a name that the kernel has already resolved. On ESTALE, it looks the name up again and repeats the system
   * call, which then creates the file or fails with ENOENT.
   */
  private requireEntry(path: string): Entry {
    const entry = this.entry(path);
    if (!entry) throw new FileError(errno.ESTALE);
    return entry;
  }

  private async attributes(path: string, entry = this.requireEntry(path)): Promise<Attributes> {
    const isPrivate = path === 'priv' || path.startsWith('priv/');
    const node = this.nodeOf(path);
    const isUnsaved =
      entry.kind === 'file' && entry.revision === 0 && this.openHandles(path).some(({ isNew }) => isNew);
    const time = isUnsaved ? Date.now() : await this.tree.modified(path, entry);
    if (entry.kind === 'folder') {
      // Without a cache, each directory in a path costs two requests.
      const cache = this.tree.isPermanentFolder(path) ? 'all' : undefined;
      return { node, size: 0, mode: directoryType | (isPrivate ? 0o700 : 0o755), time, cache };
    }
    if (entry.kind === 'link') return { node, size: entry.target.length, mode: symlinkType | 0o777, time };
    const permissions = entry.isFixed ? 0o400 : isPrivate ? 0o600 : 0o640;
    // Attributes are never cached, because another process or node can change the file at any time. The name of a
    // guest's document can only be missing later, and never belong to a directory.
    const cache = entry.revision > 0 && identifyDocument(path).vmid !== undefined ? 'name' : undefined;
    return { node, size: bytesOfText(entry.text).length, mode: regularFileType | permissions, time, cache };
  }

  private nodeOf(path: string): number {
    const known = this.nodes.get(path);
    if (known !== undefined) return known;
    const node = this.next++;
    this.nodes.set(path, node);
    this.paths.set(node, path);
    return node;
  }

  private linkTarget(path: string): string {
    const entry = this.tree.entry(path);
    if (entry?.kind !== 'link') throw new FileError(errno.EINVAL);
    return entry.target;
  }

  private readFolder(path: string, body: Buffer): Buffer {
    const [handle, offset] = [Number(body.readBigUInt64LE(0)), Number(body.readBigUInt64LE(8))];
    // Offset 0 also follows rewinddir(3), which must show the current entries.
    const entries = (offset > 0 && this.listings.get(handle)) || this.folderEntries(path);
    this.listings.set(handle, entries);
    return readdirResponse(entries, offset, body.readUInt32LE(16));
  }

  private folderEntries(path: string): FolderEntry[] {
    const children = this.tree.list(path).flatMap((name) => {
      const childPath = path === '' ? name : `${path}/${name}`;
      const entry = this.tree.entry(childPath);
      if (!entry) return [];
      const mode =
        entry.kind === 'folder' ? directoryType : entry.kind === 'link' ? symlinkType : regularFileType;
      return [{ name, node: this.nodeOf(childPath), mode }];
    });
    const dotEntries = ['.', '..'].map((name) => ({ name, node: this.nodeOf(path), mode: directoryType }));
    return [...dotEntries, ...children];
  }

  private open(path: string, flags: number): number {
    const entry = this.requireEntry(path);
    if (entry.kind !== 'file') throw new FileError(errno.EISDIR);
    if ((flags & writeAccessMask) !== 0) this.tree.assertWritable(path);
    const isEmptied = (flags & truncateFlag) !== 0;
    const data = isEmptied ? Buffer.alloc(0) : bytesOfText(entry.text);
    const isAppending = (flags & appendFlag) !== 0;
    return this.add({
      path,
      isAppending,
      appendedFrom: isAppending && !isEmptied ? data.length : undefined,
      replacedText: isEmptied && entry.revision > 0 ? entry.text : undefined,
      data,
      revision: entry.revision,
      state: isEmptied ? 'emptied' : 'as stored',
      isNew: false,
    });
  }

  private create(path: string, flags: number): number {
    this.tree.assertWritable(path);
    const isAppending = (flags & appendFlag) !== 0;
    const empty = { data: Buffer.alloc(0), revision: 0, state: 'emptied', isNew: true } as const;
    return this.add({ path, isAppending, appendedFrom: isAppending ? 0 : undefined, ...empty });
  }

  private add(handle: Handle): number {
    const number = this.nextHandle++;
    this.handles.set(number, handle);
    return number;
  }

  private handle(body: Buffer): Handle {
    const found = this.handles.get(Number(body.readBigUInt64LE(0)));
    if (!found) throw new FileError(errno.EINVAL);
    return found;
  }

  private read(body: Buffer): Buffer {
    const offset = Number(body.readBigUInt64LE(8));
    return this.handle(body).data.subarray(offset, offset + body.readUInt32LE(16));
  }

  private write(body: Buffer): Buffer {
    const handle = this.handle(body);
    // The kernel takes the offset from the stored size, which lacks what this handle has buffered.
    const offset = handle.isAppending ? handle.data.length : Number(body.readBigUInt64LE(8));
    const text = body.subarray(40, 40 + body.readUInt32LE(16));
    resize(handle, Math.max(handle.data.length, offset + text.length));
    text.copy(handle.data, offset);
    handle.state = 'written';
    return writeResponse(text.length);
  }

  /**
   * Applies size changes only. Changes to owner, mode and timestamps are accepted but ignored, because the
   * store has no place for them.
   */
  private async setAttributes(path: string, body: Buffer): Promise<Buffer> {
    if ((body.readUInt32LE(0) & setSizeFlag) !== 0) {
      const size = Number(body.readBigUInt64LE(16));
      const opened =
        (body.readUInt32LE(0) & hasHandleFlag) !== 0
          ? this.handle(body.subarray(8))
          : this.openHandles(path).findLast(({ state }) => state !== 'as stored');
      const number = opened ? undefined : this.open(path, writeAccessMask);
      const handle = opened ?? this.handles.get(number ?? 0);
      if (handle) {
        resize(handle, size);
        handle.appendedFrom = undefined;
        handle.state = size === 0 ? 'emptied' : 'written';
      }
      if (handle && number !== undefined) await this.store(handle).finally(() => this.handles.delete(number));
    }
    return attributesResponse(await this.attributes(path));
  }

  /** Handles the last close of a file. Data that an earlier flush rejected is discarded. */
  private async release(body: Buffer): Promise<void> {
    const handle = this.handle(body);
    try {
      if (handle.state !== 'emptied') return;
      const stored = this.store(handle);
      this.lastRelease = stored.catch(() => {});
      await stored;
    } finally {
      this.handles.delete(Number(body.readBigUInt64LE(0)));
    }
  }

  /** Stores one file at a time, so that concurrent appends build on each other. */
  private store(handle: Handle): Promise<void> {
    const result = this.lastStore.then(() => {
      if (handle.isDeleted) return;
      rebaseAppended(this.tree, handle);
      const text = textOfBytes(handle.data);
      if (Buffer.byteLength(text) > maxConfigFileBytes) throw new FileError(errno.EFBIG);
      return storeContent(this.tree, handle, text);
    });
    this.lastStore = result.catch(() => {});
    return result;
  }

  private async unlink(path: string): Promise<void> {
    this.requireEntry(path);
    await this.tree.remove(path);
    for (const handle of this.openHandles(path)) handle.isDeleted = true;
  }

  private async rename(from: string, folderNode: number, name: string): Promise<void> {
    const target = this.paths.get(folderNode);
    if (target === undefined) throw new FileError(errno.ENOENT);
    const to = target === '' ? name : `${target}/${name}`;
    // On EXDEV, `mv` copies the files of a directory, and each of them is validated.
    if (this.requireEntry(from).kind === 'folder') throw new FileError(errno.EXDEV);
    // A program may rename its temporary file before it closes the file.
    const opened = this.openHandles(from);
    for (const handle of opened) if (handle.isNew || handle.state === 'written') await this.store(handle);
    await this.tree.rename(from, to);
    for (const handle of this.openHandles(to)) handle.isDeleted = true;
    const moved = this.tree.entry(to);
    for (const handle of opened)
      Object.assign(handle, {
        path: to,
        replacedText: undefined,
        revision: moved?.kind === 'file' ? moved.revision : 0,
      });
    // The kernel keeps the node of a renamed file.
    const node = this.nodeOf(from);
    this.nodes.delete(from);
    this.nodes.set(to, node);
    this.paths.set(node, to);
  }
}

function resize(handle: Handle, size: number): void {
  if (size > maxConfigFileBytes) throw new FileError(errno.EFBIG);
  if (size <= handle.data.length) handle.data = handle.data.subarray(0, size);
  else handle.data = Buffer.concat([handle.data], size);
}

const errnoByCode: Readonly<Partial<Record<RyokanError['code'], number>>> = {
  'not-found': errno.ENOENT,
  exists: errno.EEXIST,
  conflict: errno.EBUSY,
  forbidden: errno.EACCES,
  // The tree is read-only without quorum.
  unavailable: errno.EROFS,
  'no-space': errno.ENOSPC,
};

function toErrno(error: unknown): number {
  if (error instanceof FileError) return error.number;
  if (error instanceof RyokanError) return errnoByCode[error.code] ?? errno.EINVAL;
  return errno.EIO;
}
