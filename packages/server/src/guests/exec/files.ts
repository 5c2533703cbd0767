/** Puts files into a running guest of this node, which needs a shell and tar. Nothing is deleted. */
import { Readable } from 'node:stream';
import { RyokanError } from '@ryokan/api/errors.ts';
import { unpackCommand } from '@ryokan/api/guest-exec/unpack.ts';
import { msg } from '@ryokan/api/text.ts';
import { tarEnd, tarPadding } from '../../util/tar.ts';
import type { FileEntry } from '../../util/tar-stream/file-entry.ts';
import { tarHeader } from '../../util/tar-stream/tar-writer.ts';
import { printable } from '../../util/text/printable.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { type GuestRunOptions, runInGuest } from './run.ts';

export interface GuestFile {
  /** Relative to the folder. Missing directories are created. */
  readonly path: string;
  readonly content: string | Buffer;
  /** Defaults to 0o644. */
  readonly mode?: number;
}

type Limits = Pick<GuestRunOptions, 'signal' | 'timeout'>;

/** Unpacks an uncompressed archive into `folder`, which is created if necessary. The files belong to root by default. */
export async function unpackInGuest(
  services: GuestServices,
  vmid: number,
  folder: string,
  tar: AsyncIterable<Buffer>,
  { keepsOwners, ...limits }: Limits & { readonly keepsOwners?: boolean } = {},
): Promise<void> {
  const { code, stderr } = await runInGuest(services, vmid, unpackCommand(folder, undefined, keepsOwners), {
    ...limits,
    input: tar,
  });
  if (code === 0) return;
  throw new RyokanError(
    'failed',
    msg`[exec.unpackFailed] the files could not be written to ${folder} in guest ${vmid}: ${printable(stderr.trim() || String(code))}`,
  );
}

function* archiveOf(files: readonly GuestFile[]): Generator<Buffer> {
  for (const { path, content, mode = 0o644 } of files) {
    const bytes = Buffer.from(content);
    const entry: FileEntry = {
      path,
      mode,
      type: 'file',
      size: bytes.length,
      uid: 0,
      gid: 0,
      time: { seconds: Math.floor(Date.now() / 1000), nanoseconds: 0 },
      link: '',
      device: { major: 0, minor: 0 },
      xattrs: new Map(),
    };
    const header = tarHeader(entry, [{ offset: 0, length: bytes.length }]);
    yield Buffer.concat([header, bytes, tarPadding(bytes.length)]);
  }
  yield tarEnd;
}

export const putFilesInGuest = (
  services: GuestServices,
  vmid: number,
  folder: string,
  files: readonly GuestFile[],
  limits: Limits = {},
): Promise<void> => unpackInGuest(services, vmid, folder, Readable.from(archiveOf(files)), limits);
