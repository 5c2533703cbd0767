/**
 * Reads the files of a container's archive. An interrupted copy of an uncompressed archive can end in zeros, which tar
 * accepts as the end marker, so that it unpacks only the first files and reports success.
 */
import { open } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { isAllZeros } from '../../storage/copy/blocks/compare.ts';
import type { ByteReader } from '../../util/byte-reader.ts';
import { type LocatedMember, readTar } from '../../util/tar-stream/tar-reader.ts';
import { withDecompressed } from '../core/decompress.ts';
import { endsInZeros, maxZeroBytes } from '../core/files/archive-tail.ts';

/** Reads to the end of `bytes`, where the checksum of the compression is. Throws if more than padding follows the end marker. */
export async function* archiveMembers(bytes: ByteReader): AsyncGenerator<LocatedMember> {
  yield* readTar(bytes, true);
  const rest = await bytes.read(maxZeroBytes + 1);
  if (rest.length > maxZeroBytes || !isAllZeros(rest))
    throw new RyokanError(
      'failed',
      msg`[backup.archiveZeroed] the backup is damaged, because a part of the archive has been replaced with zeros. Copy the archive again, or restore another backup`,
    );
}

export async function readAllMembers(bytes: ByteReader): Promise<void> {
  for await (const _member of archiveMembers(bytes));
}

/** Zeros at the end may also be the data of the last file, which only the headers before them can tell. */
export async function assertEndIsIntact(path: string, signal: AbortSignal): Promise<void> {
  await using file = await open(path, 'r');
  if (await endsInZeros(file, (await file.stat()).size)) await withDecompressed(path, signal, readAllMembers);
}
