/**
 * Applies image layers to a directory tree in memory (OCI image specification, "Image Layer Filesystem Changeset").
 * The result is one tar stream without whiteouts, replaced files, or paths through symbolic links, so that a single
 * run of tar can unpack an image and writes each file once.
 */
import { createHash } from 'node:crypto';
import { msg } from '@ryokan/api/text.ts';
import { hostId, type IdRange } from '../../../host/process/user-namespace.ts';
import { ByteReader } from '../../../util/byte-reader.ts';
import { tarEnd, tarPadding } from '../../../util/tar.ts';
import type { DataRange, FileEntry } from '../../../util/tar-stream/file-entry.ts';
import { readTar } from '../../../util/tar-stream/tar-reader.ts';
import { tarHeader } from '../../../util/tar-stream/tar-writer.ts';
import { type Blob, chunkBytes, chunksOf, partsOf, readBlob } from './blob.ts';
import { asDamage, damaged, ImageProblem } from './errors.ts';
import { type FileList, type FileVersion, versionOf } from './file-list.ts';

/** Hard links share one inode. */
interface Inode {
  readonly entry: FileEntry;
  readonly ranges: readonly DataRange[];
  readonly data?: Blob;
}

interface TreeNode {
  inode: Inode;
  /** The last layer that wrote this node or something below it. A whiteout hides only lower layers. */
  layer: number;
  /** Only directories have it. */
  readonly children?: Map<string, TreeNode>;
}

type Folder = Required<TreeNode>;
const isFolder = (node: TreeNode | undefined): node is Folder => node?.children !== undefined;

const noXattrs: FileEntry['xattrs'] = new Map();

/** For a directory that no layer lists. */
const impliedFolder: Inode = {
  ranges: [],
  entry: {
    ...{ path: '', type: 'folder', mode: 0o755, uid: 0, gid: 0, size: 0, link: '' },
    ...{ time: { seconds: 0, nanoseconds: 0 }, device: { major: 0, minor: 0 }, xattrs: noXattrs },
  },
};

const whiteoutPrefix = '.wh.';
const opaqueWhiteout = '.wh..wh..opq';

/** The limits of Linux. */
const maxPathLength = 4096;
const maxSymlinks = 40;
/** Bounds the memory that names, attributes and sparse maps take. */
const maxMetadataBytes = 512 * 1024 ** 2;

const nobody = 65_534;
const setIdBits = 0o6000;

/**
 * Archives that were unpacked during a build leave the IDs of their authors' machines in an image, such as 197609 from
 * Windows. Docker accepts them. Those that the container's ID map lacks become `nobody`, as the kernel would show them.
 */
function withMappedOwner(entry: FileEntry, ids: readonly IdRange[]): FileEntry {
  const uid = hostId(ids, entry.uid, 'user') === undefined ? nobody : entry.uid;
  const gid = hostId(ids, entry.gid, 'group') === undefined ? nobody : entry.gid;
  return uid === entry.uid && gid === entry.gid
    ? entry
    : { ...entry, uid, gid, mode: entry.mode & ~setIdBits };
}

export class LayerTree {
  private readonly root: Folder = { inode: impliedFolder, layer: 0, children: new Map() };
  private layer = 0;
  private entries = 0;
  private metadataBytes = 0;

  constructor(private readonly maxEntries: number) {}

  /** Applies the next uncompressed layer, and verifies it if `diffId` is given. Throws ImageProblem. */
  async apply(layer: Blob, diffId: string | undefined, signal?: AbortSignal): Promise<void> {
    this.layer++;
    const [algorithm = '', expected] = diffId?.split(':') ?? [];
    const hash = expected === undefined ? undefined : createHash(algorithm);
    async function* content() {
      for await (const chunk of chunksOf(layer, signal)) {
        hash?.update(chunk);
        yield chunk;
      }
      // Some builders omit the padding of the last file and the end of the archive.
      yield* [tarPadding(layer.size), tarEnd];
    }
    const bytes = new ByteReader(content());
    try {
      for await (const { entry, ranges } of readTar(bytes, true)) {
        const size = ranges.reduce((sum, { length }) => sum + length, 0);
        if (bytes.position + size > layer.size) throw damaged('a layer ends too early');
        this.add(entry, ranges, { file: layer.file, start: layer.start + bytes.position, size });
      }
      for await (const _unread of bytes.rest());
    } catch (error) {
      throw asDamage(error);
    }
    if (hash?.digest('hex') !== expected) throw damaged('a layer has another digest');
  }

  private count(metadataBytes: number): void {
    this.metadataBytes += metadataBytes;
    if (++this.entries > this.maxEntries)
      throw new ImageProblem(msg`[oci.tooManyFiles] it has more than ${this.maxEntries} files`);
    if (this.metadataBytes > maxMetadataBytes) throw damaged('its file attributes are too large');
  }

  private add(entry: FileEntry, ranges: readonly DataRange[], data: Blob): void {
    const { path, link, type, xattrs, acl = '', defaultAcl = '' } = entry;
    if (Math.max(path.length, link.length) > maxPathLength) throw damaged('a path is too long');
    if (![entry.uid, entry.gid].every(Number.isSafeInteger)) throw damaged('an owner is invalid');
    const attributeBytes = [...xattrs].reduce(
      (sum, [key, value]) => sum + key.length + value.length + 200,
      0,
    );
    this.count(
      path.length + link.length + acl.length + defaultAcl.length + attributeBytes + ranges.length * 50,
    );
    const inode = { entry: xattrs.size > 0 ? entry : { ...entry, xattrs: noXattrs }, ranges, data };
    const parts = path.split('/');
    const name = parts.pop() ?? '';
    if (path === '' && type === 'folder') this.root.inode = inode;
    // AUFS left its own directories in old images.
    if (name === '' || name === '..' || parts[0]?.startsWith(whiteoutPrefix)) return;
    const parent = this.makeFolder(this.resolve(parts));
    if (name === opaqueWhiteout) this.hideLower(parent, [...parent.children.keys()]);
    else if (name.startsWith(whiteoutPrefix)) this.hideLower(parent, [name.slice(whiteoutPrefix.length)]);
    else if (type === 'hardlink')
      parent.children.set(name, { inode: this.linkTarget(link), layer: this.layer });
    else if (type !== 'folder') parent.children.set(name, { inode, layer: this.layer });
    else {
      const children = parent.children.get(name)?.children ?? new Map();
      parent.children.set(name, { inode, layer: this.layer, children });
    }
  }

  private hideLower(folder: Folder, names: readonly string[]): void {
    for (const name of names) {
      const node = folder.children.get(name);
      if (node?.layer !== this.layer) folder.children.delete(name);
      else if (isFolder(node)) this.hideLower(node, [...node.children.keys()]);
    }
  }

  private linkTarget(path: string): Inode {
    const parts = path.split('/');
    const node = this.nodeAt([...this.resolve(parts.slice(0, -1)), ...parts.slice(-1)]);
    if (!node || isFolder(node)) throw damaged(`the target of a hard link is missing: ${path}`);
    return node.inode;
  }

  private nodeAt(parts: readonly string[]): TreeNode | undefined {
    return parts.reduce<TreeNode | undefined>((node, name) => node?.children?.get(name), this.root);
  }

  /** Follows symbolic links as the kernel would inside the container. The result need not exist. */
  private resolve(parts: readonly string[]): string[] {
    const pending = [...parts].reverse();
    const trail: { readonly name: string; readonly node: TreeNode | undefined }[] = [];
    for (let name = pending.pop(), links = 0; name !== undefined; name = pending.pop()) {
      if (name === '..') trail.pop();
      if (name === '' || name === '.' || name === '..') continue;
      const node = (trail.length === 0 ? this.root : trail.at(-1)?.node)?.children?.get(name);
      if (node?.inode.entry.type !== 'symlink') {
        trail.push({ name, node });
        continue;
      }
      if (++links > maxSymlinks) throw damaged('its symbolic links form a loop');
      const { link } = node.inode.entry;
      if (link.startsWith('/')) trail.length = 0;
      pending.push(...link.split('/').reverse());
    }
    if (trail.reduce((sum, { name }) => sum + name.length + 1, 0) > maxPathLength)
      throw damaged('a path is too long');
    return trail.map(({ name }) => name);
  }

  private makeFolder(parts: readonly string[]): Folder {
    let folder = this.root;
    for (const name of parts) {
      const node = folder.children.get(name);
      const next = isFolder(node) ? node : { inode: impliedFolder, layer: 0, children: new Map() };
      if (next !== node) {
        this.count(name.length);
        folder.children.set(name, next);
      }
      next.layer = this.layer;
      folder = next;
    }
    return folder;
  }

  /** Returns where a directory is or would be, without symbolic links, or undefined if a file is in the way. */
  realFolder(path: string): string | undefined {
    const parts = this.resolve(path.split('/'));
    const nodes = parts.map((_, index) => this.nodeAt(parts.slice(0, index + 1)));
    return nodes.every((node) => !node || isFolder(node)) ? `/${parts.join('/')}` : undefined;
  }

  /** Like `realFolder`, for a file. */
  realFile(path: string): string | undefined {
    const parts = this.resolve(path.split('/'));
    const hasFolder = this.realFolder(parts.slice(0, -1).join('/')) !== undefined;
    return hasFolder && !isFolder(this.nodeAt(parts)) ? `/${parts.join('/')}` : undefined;
  }

  /** Yields each directory before its content. */
  private *walk(): Generator<readonly [path: string, inode: Inode]> {
    const pending: [string, TreeNode][] = [['', this.root]];
    for (let next = pending.pop(); next; next = pending.pop()) {
      const [path, { inode, children = [] }] = next;
      yield [path, inode];
      for (const [name, child] of [...children].reverse())
        pending.push([path === '' ? name : `${path}/${name}`, child]);
    }
  }

  listFiles(): FileList {
    const files = new Map<string, FileVersion>();
    for (const [path, { entry, data }] of this.walk()) files.set(path, versionOf(entry, data));
    return files;
  }

  /** Yields the headers and the places of the data, in the order of the stream. */
  private *pieces(ids: readonly IdRange[]): Generator<Buffer | Blob> {
    const keepsDevices = ids.length === 0;
    const firstPaths = new Map<Inode, string>();
    for (const [path, inode] of this.walk()) {
      const { ranges, data } = inode;
      const entry = withMappedOwner(inode.entry, ids);
      // LXC provides /dev. Leaving its content out here keeps other paths from becoming hard links into it.
      if (path.startsWith('dev/')) continue;
      const link = firstPaths.get(inode);
      if (entry.type !== 'folder' && link === undefined) firstPaths.set(inode, path);
      const isDevice = entry.type === 'character' || entry.type === 'block';
      if (link !== undefined) yield tarHeader({ ...entry, path, type: 'hardlink', link, size: 0 }, []);
      else if (entry.type !== 'file' || !data)
        yield tarHeader({ ...entry, path, type: isDevice && !keepsDevices ? 'file' : entry.type }, []);
      else {
        yield tarHeader({ ...entry, path, link: '' }, ranges);
        yield* partsOf(data);
        yield tarPadding(data.size);
      }
    }
    yield tarEnd;
  }

  /** `ids` is the container's ID map. If it has one, device nodes become empty files, because an unprivileged container cannot create them. */
  async *toTar(ids: readonly IdRange[], onProgress?: (fraction: number) => void): AsyncGenerator<Buffer> {
    let total = 1;
    for (const [, { data }] of this.walk()) total += data?.size ?? 0;
    let batch: (Buffer | Blob)[] = [];
    let [batchBytes, done] = [0, 0];
    const flush = async () => {
      const parts = await Promise.all(
        batch.map((piece) => (Buffer.isBuffer(piece) ? piece : readBlob(piece))),
      );
      done += batchBytes;
      [batch, batchBytes] = [[], 0];
      onProgress?.(Math.min(1, done / total));
      return Buffer.concat(parts);
    };
    for (const piece of this.pieces(ids)) {
      batch.push(piece);
      batchBytes += Buffer.isBuffer(piece) ? piece.length : piece.size;
      if (batchBytes >= chunkBytes) yield await flush();
    }
    yield await flush();
  }
}
