/**
 * Examines the files of a stopped container from the host. Paths are relative to the root and may contain
 * any bytes (util/file-name.ts). No function follows a link in the last component. Callers pass only paths whose
 * parents they have found to be directories, and nothing else changes the volumes meanwhile, so no path leaves the tree.
 */
import { type BigIntStats, constants, lstatSync } from 'node:fs';
import { open, readdir, readlink } from 'node:fs/promises';
import { listAttributes } from '../../../host/native/extended-attributes.ts';
import { hostId, type IdRange } from '../../../host/process/user-namespace.ts';
import { decodeName, encodeName } from '../../../util/file-name.ts';
import type { FileEntry } from '../../../util/tar-stream/file-entry.ts';
import { typeOf } from '../changes/journal.ts';
import type { Payload } from '../pxar/holes.ts';

export const childOf = (folder: string, name: string): string => (folder === '' ? name : `${folder}/${name}`);

export class FileTree {
  constructor(
    readonly root: string,
    readonly ids: readonly IdRange[],
  ) {}

  locate(path: string): Buffer {
    return encodeName(`${this.root}/${path}`);
  }

  /** Synchronous, because a call through the thread pool takes several times as long. */
  stats(path: string): BigIntStats | undefined {
    return lstatSync(this.locate(path), { bigint: true, throwIfNoEntry: false });
  }

  async names(folder: string): Promise<string[]> {
    return (await readdir(this.locate(folder), { encoding: 'buffer' })).map(decodeName);
  }

  /** Returns the attributes that a backup of this container would include, and the ACLs. See storage/copy/files/tar/options.ts. */
  async attributes(path: string): Promise<string[] | undefined> {
    const included =
      this.ids.length === 0
        ? /^(?:user\.|security\.|trusted\.(?!SGI_)|system\.posix_acl_)/
        : /^(?:user\.|security\.capability$|system\.posix_acl_)/;
    return (await listAttributes(this.locate(path)))?.filter((name) => included.test(name));
  }

  /** A device, or a file with attributes or ACLs, never counts as equal. Such files are rare, and are simply rewritten. */
  async isEqual(entry: FileEntry, payload: Payload | undefined, stats: BigIntStats): Promise<boolean> {
    const { path, type, time } = entry;
    const hasSameMetadata =
      typeOf(stats) === type &&
      (type === 'symlink' || Number(stats.mode & 0o7777n) === entry.mode) &&
      Number(stats.uid) === hostId(this.ids, entry.uid, 'user') &&
      Number(stats.gid) === hostId(this.ids, entry.gid, 'group') &&
      stats.mtimeNs === BigInt(time.seconds) * 1_000_000_000n + BigInt(time.nanoseconds);
    if (!hasSameMetadata || type === 'block' || type === 'character') return false;
    if (entry.xattrs.size > 0 || entry.acl !== undefined || entry.defaultAcl !== undefined) return false;
    if ((await this.attributes(path))?.length !== 0) return false;
    if (type === 'symlink') return decodeName(await readlink(this.locate(path), 'buffer')) === entry.link;
    if (type !== 'file') return true;
    return Number(stats.size) === entry.size && (!payload || (await this.hasContent(path, payload)));
  }

  private async hasContent(path: string, { stream, offset, length }: Payload): Promise<boolean> {
    const file = await open(this.locate(path), constants.O_RDONLY | constants.O_NOFOLLOW);
    try {
      let position = 0;
      for await (const piece of stream.pieces(offset, length)) {
        const { buffer, bytesRead } = await file.read(
          Buffer.allocUnsafe(piece.length),
          0,
          piece.length,
          position,
        );
        if (bytesRead !== piece.length || !buffer.equals(piece)) return false;
        position += piece.length;
      }
      return true;
    } finally {
      await file.close();
    }
  }
}
