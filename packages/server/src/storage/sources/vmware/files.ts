/** Read-only access to the files of VMware VMs, on a server or in a local directory. */

import { posix } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { printable } from '../../../util/text/printable.ts';

export interface VmFile {
  readonly path: string;
  readonly size: number;
  /** Time of the last change in any notation, or an empty string if it is unknown. */
  readonly modified: string;
  /** Yields exactly `length` bytes, or throws. A chunk is valid only until the next one is requested. */
  stream(offset: number, length: number): AsyncIterable<Buffer>;
}

/** The first component of a path is the datastore if there are several. */
export interface VmFiles {
  open(path: string): Promise<VmFile>;
  /** Translates the UUID or name that follows /vmfs/volumes/ to the first component of a path. */
  datastore(uuidOrName: string): string;
}

/** A file exists but cannot be read, as is usual while its VM is running. */
export class LockedFileError extends RyokanError {}

export const missingFile = (path: string): RyokanError =>
  new RyokanError(
    'not-found',
    msg`[vmware.fileMissing] the file '${printable(path)}' does not exist at the source`,
  );

export const outsideSource = (path: string): RyokanError =>
  new RyokanError(
    'unsupported',
    msg`[vmware.outsideSource] '${printable(path)}' is not a regular file within the source. Move the disk to the directory of its VM`,
  );

export const truncatedFile = (path: string): RyokanError =>
  new RyokanError(
    'unsupported',
    msg`[vmware.truncated] the file '${path}' is truncated. Check the disk in VMware, or copy it again`,
  );

/** Resolves a file name in the VMX file or descriptor `from`. Throws if it leads out of the source. */
export function resolveReference(files: VmFiles, from: string, name: string): string {
  const slashed = name.replaceAll('\\', '/');
  const [, datastore, rest = ''] = /^\/vmfs\/volumes\/([^/]+)\/(.+)$/.exec(slashed) ?? [];
  if (datastore === undefined && /^(?:\/|\w+:\/)/.test(slashed)) throw outsideSource(name);
  const path =
    datastore === undefined
      ? posix.join(posix.dirname(from), slashed)
      : posix.join(files.datastore(datastore), rest);
  if (path.length > 1024 || /^\.\.(?:\/|$)|\p{Cc}/u.test(path)) throw outsideSource(name);
  return path;
}

export async function readRange(file: VmFile, offset: number, length: number): Promise<Buffer> {
  if (offset + length > file.size) throw truncatedFile(file.path);
  const bytes = Buffer.alloc(length);
  let filled = 0;
  if (length > 0) for await (const chunk of file.stream(offset, length)) filled += chunk.copy(bytes, filled);
  return bytes;
}
