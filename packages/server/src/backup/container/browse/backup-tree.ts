/** Random access to the files of a container backup, whatever its format. */
import type { FileType } from '../../../util/tar-stream/file-entry.ts';
import type { TarMember } from '../../../util/tar-stream/tar-reader.ts';
import type { FoundFile } from '../../core/files/found-file.ts';

export type MemberVisitor = (member: TarMember) => Promise<void> | void;

export interface BackupTree {
  /** Returns undefined if the path is not a directory. A hard link has the type and size of its target. */
  list(folder: string): Promise<FoundFile[] | undefined>;
  /** Visits the files at `paths` and everything below them. Missing paths are skipped. */
  read(paths: readonly string[], visit: MemberVisitor): Promise<void>;
}

export interface ListedEntry {
  readonly name: string;
  readonly type: FileType;
  readonly size: number;
  /** Modification time in seconds since the epoch. */
  readonly time?: number | undefined;
}

export function foundFile(name: string, { type, size, time }: ListedEntry): FoundFile {
  const kind = type === 'file' || type === 'folder' ? type : type === 'symlink' ? 'link' : 'other';
  return time === undefined ? { name, type: kind, size } : { name, type: kind, size, time };
}

export const nameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1);

export const childOf = (folder: string, name: string): string => (folder === '' ? name : `${folder}/${name}`);

export const missingLinkTarget = (path: string): Error =>
  new Error(`the target '${path}' of a hard link is missing`);
