/**
 * Handles FUSE requests for the config tree. Writes to an open file are buffered and stored as a whole on
 * close, so the result of `close` tells an editor whether the change was accepted.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type ConfigTree, type Entry, maxConfigFileBytes } from './config-tree.ts';
import {
  type Attributes,
  attributesResponse,
  entryResponse,
  errno,
  type FuseRequest,
  initResponse,
  Operation,
  openResponse,
  parseFuseNames,
  readdirResponse,
  statfsResponse,
  writeResponse,
} from './fuse-wire.ts';

const directoryType = 0o040000;
const symlinkType = 0o120000;
const regularFileType = 0o100000;
const root = 1;
const truncateFlag = 0o1000;
/** Mask of the open(2) flags that request write access (O_WRONLY and O_RDWR). */
const writeAccessMask = 0o3;
const setSizeFlag = 1 << 3;

/** An open file. */
interface Handle {
  readonly path: string;
  data: Buffer;
  /** Revision of the document when it was read, or 0 for a new file. */
  revision: number;
  /**
   * `emptied` means that the file was truncated and nothing has been written since. The empty content is
   * stored only on the last close. Storing it earlier would lose the old content if a later write is
   * rejected.
   */
  state: 'as stored' | 'emptied' | 'written';
  /** True if this open created the file. The file is not in the store until it is closed. */
  isNew: boolean;
}

class FileError extends Error {
  constructor(readonly number: number) {
    super(`error ${number}`);
  }
}

export class FileSystem {
  private readonly paths = new Map<number, string>([[root, '']]);
  private readonly nodes = new Map<string, number>([['', root]]);
  private readonly handles = new Map<number, Handle>();
  private next = root + 1;
  private nextHandle = 1;
  private readonly started = Date.now();

  constructor(private readonly tree: ConfigTree) {}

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
      case Operation.lookup:
        return entryResponse(this.attributes(child(parseFuseNames(body, 0)[0])));
      case Operation.getattr:
        return attributesResponse(this.attributes(path));
      case Operation.setattr:
        return this.setAttributes(path, body);
      case Operation.readlink:
        return Buffer.from(this.linkTarget(path));
      case Operation.opendir:
        return openResponse(0);
      case Operation.readdir:
        return this.readFolder(path, Number(body.readBigUInt64LE(8)), body.readUInt32LE(16));
      case Operation.open:
        return openResponse(this.open(path, body.readUInt32LE(0)));
      case Operation.create: {
        const created = child(parseFuseNames(body, 16)[0]);
        const handle = this.create(created);
        return Buffer.concat([entryResponse(this.attributes(created)), openResponse(handle)]);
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
        return entryResponse(this.attributes(created));
      }
      case Operation.rmdir:
        if (!this.tree.removeFolder(child(parseFuseNames(body, 0)[0]))) throw new FileError(errno.ENOTEMPTY);
        return emptyBody;
      case Operation.unlink:
        await this.tree.remove(child(parseFuseNames(body, 0)[0]));
        return emptyBody;
      case Operation.rename:
      case Operation.rename2: {
        const [from, to] = parseFuseNames(body, operation === Operation.rename ? 8 : 16);
        await this.rename(child(from), Number(body.readBigUInt64LE(0)), to ?? '');
        return emptyBody;
      }
      case Operation.statfs:
        return statfsResponse();
      case Operation.releasedir:
      case Operation.destroy:
        return emptyBody;
      default:
        throw new FileError(errno.ENOSYS);
    }
  }

  private attributes(path: string): Attributes {
    const created = [...this.handles.values()].find((handle) => handle.isNew && handle.path === path);
    const entry: Entry | undefined = created
      ? { kind: 'file', text: created.data.toString(), revision: 0 }
      : this.tree.entry(path);
    if (!entry) throw new FileError(errno.ENOENT);
    const isPrivate = path === 'priv' || path.startsWith('priv/');
    const node = this.nodeOf(path);
    const time = this.started;
    if (entry.kind === 'folder')
      return { node, size: 0, mode: directoryType | (isPrivate ? 0o700 : 0o755), time };
    if (entry.kind === 'link') return { node, size: entry.target.length, mode: symlinkType | 0o777, time };
    const permissions = entry.isFixed ? 0o400 : isPrivate ? 0o600 : 0o640;
    return { node, size: Buffer.byteLength(entry.text), mode: regularFileType | permissions, time };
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

  private readFolder(path: string, offset: number, size: number): Buffer {
    const children = this.tree.list(path).flatMap((name) => {
      const childPath = path === '' ? name : `${path}/${name}`;
      const entry = this.tree.entry(childPath);
      if (!entry) return [];
      const mode =
        entry.kind === 'folder' ? directoryType : entry.kind === 'link' ? symlinkType : regularFileType;
      return [{ name, node: this.nodeOf(childPath), mode }];
    });
    const dotEntries = ['.', '..'].map((name) => ({ name, node: this.nodeOf(path), mode: directoryType }));
    return readdirResponse([...dotEntries, ...children], offset, size);
  }

  private open(path: string, flags: number): number {
    const entry = this.tree.entry(path);
    if (entry?.kind !== 'file') throw new FileError(entry ? errno.EISDIR : errno.ENOENT);
    if ((flags & writeAccessMask) !== 0) this.tree.assertWritable(path);
    const isEmptied = (flags & truncateFlag) !== 0;
    const data = isEmptied ? Buffer.alloc(0) : Buffer.from(entry.text);
    return this.add({
      path,
      data,
      revision: entry.revision,
      state: isEmptied ? 'emptied' : 'as stored',
      isNew: false,
    });
  }

  private create(path: string): number {
    this.tree.assertWritable(path);
    return this.add({ path, data: Buffer.alloc(0), revision: 0, state: 'emptied', isNew: true });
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
    const offset = Number(body.readBigUInt64LE(8));
    const text = body.subarray(40, 40 + body.readUInt32LE(16));
    resize(handle, Math.max(handle.data.length, offset + text.length));
    text.copy(handle.data, offset);
    handle.state = 'written';
    return writeResponse(text.length);
  }

  /**
   * Applies size changes only. Changes to owner, mode and timestamps are accepted but ignored, because those
   * attributes are fixed.
   */
  private async setAttributes(path: string, body: Buffer): Promise<Buffer> {
    if ((body.readUInt32LE(0) & setSizeFlag) !== 0) {
      const size = Number(body.readBigUInt64LE(16));
      const opened = [...this.handles.values()].filter((openHandle) => openHandle.path === path);
      const number = opened.length === 0 ? this.open(path, writeAccessMask) : undefined;
      const handle = opened.at(-1) ?? this.handles.get(number ?? 0);
      if (handle) {
        resize(handle, size);
        handle.state = size === 0 ? 'emptied' : 'written';
      }
      if (handle && number !== undefined) await this.store(handle).finally(() => this.handles.delete(number));
    }
    return attributesResponse(this.attributes(path));
  }

  /** Handles the last close of a file. Data that an earlier flush rejected is discarded. */
  private async release(body: Buffer): Promise<void> {
    const handle = this.handle(body);
    try {
      if (handle.state === 'emptied') await this.store(handle);
    } finally {
      this.handles.delete(Number(body.readBigUInt64LE(0)));
    }
  }

  private async store(handle: Handle): Promise<void> {
    const revision = await this.tree.write(handle.path, handle.data.toString('utf8'), handle.revision);
    Object.assign(handle, { state: 'as stored', isNew: false, revision });
  }

  private async rename(from: string, folderNode: number, name: string): Promise<void> {
    const target = this.paths.get(folderNode);
    if (target === undefined) throw new FileError(errno.ENOENT);
    await this.tree.rename(from, target === '' ? name : `${target}/${name}`);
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
