/**
 * Checksums the names and contents of the files in a tar stream, so that an unpacked copy can be verified. The result
 * does not depend on the order of the files, on which of several hard links comes first, or on where the holes are.
 */

import { crc32 } from 'node:zlib';
import { isAllZeros } from '../../storage/copy/blocks/compare.ts';
import { type RootSandbox, runInRoot } from '../../storage/copy/files/root-sandbox.ts';
import { readTar, type TarMember } from '../../util/tar-stream/tar-reader.ts';
import { TarPipe } from './tar-pipe.ts';

const blockBytes = 64 * 1024;
/** These entries come from the file system itself. */
const fileSystemPath = /^(?:$|lost\+found$|\.zfs(?:\/|$))/;

export interface DigestOptions {
  /** False for a root file system, whose /dev is not unpacked. */
  readonly keepsDev: boolean;
  onBytes(count: number): void;
}

/** `block` is a scratch buffer, which holds only zeros before and after the call. */
async function contentCrc({ entry, ranges, data }: TarMember, block: Buffer): Promise<number> {
  let crc = crc32(`${entry.type} ${entry.size} ${entry.link}`);
  let start = 0;
  const finishBlock = () => {
    const used = block.subarray(0, Math.min(blockBytes, entry.size - start));
    if (!isAllZeros(used)) crc = crc32(used, crc32(String(start), crc));
    used.fill(0);
  };
  for (const { offset, length } of entry.type === 'file' ? ranges : []) {
    let position = offset;
    for await (const piece of data(length))
      for (let done = 0; done < piece.length;) {
        if (position >= start + blockBytes) {
          finishBlock();
          start = position - (position % blockBytes);
        }
        const count = piece.copy(block, position - start, done);
        done += count;
        position += count;
      }
  }
  finishBlock();
  return crc;
}

/** Returns the checksum of the archive that `produce` writes. */
export async function digestArchive(
  { keepsDev, onBytes }: DigestOptions,
  produce: (write: (bytes: Buffer) => Promise<void>) => Promise<unknown>,
): Promise<bigint> {
  let sum = 0n;
  const block = Buffer.alloc(blockBytes);
  const tar = new TarPipe(async (bytes) => {
    for await (const member of readTar(bytes)) {
      const { path, type } = member.entry;
      if (fileSystemPath.test(path) || (!keepsDev && /^dev(?:\/|$)/.test(path))) continue;
      sum += BigInt(crc32(path) + (type === 'hardlink' ? 0 : await contentCrc(member, block)));
    }
  });
  try {
    await produce((bytes) => {
      onBytes(bytes.length);
      return tar.write(bytes);
    });
    await tar.finish();
    return sum;
  } finally {
    await tar.close();
  }
}

/** Returns the checksum of a mounted volume. */
export function digestTree(
  sandbox: RootSandbox,
  options: DigestOptions,
  signal: AbortSignal,
): Promise<bigint> {
  const args = [
    ...['--create', '--file=-', '--format=gnu', '--blocking-factor=128', '--sparse', '--numeric-owner'],
    // An unprivileged container cannot read lost+found. Any other unreadable file changes the checksum.
    ...['--ignore-failed-read', '--anchored', '--exclude=./.zfs', '--directory=/rootfs', '.'],
  ];
  return digestArchive(options, (onData) =>
    runInRoot({ ...sandbox, folder: '/' }, '/usr/bin/tar', args, { onData, signal }),
  );
}
