/** Verifies checksums of uploaded and downloaded files. */
import { createHash, type Hash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { checksumAlgorithms } from '@ryokan/api/methods/storage/uploads.ts';
import { msg } from '@ryokan/api/text.ts';

export type ChecksumAlgorithm = (typeof checksumAlgorithms)[number];

/** Checksum that a file must match. `digest` is lowercase hex. */
export interface ExpectedChecksum {
  readonly algorithm: ChecksumAlgorithm;
  readonly digest: string;
}

/** Digest length of each algorithm in hex digits. */
const digits: Readonly<Record<ChecksumAlgorithm, number>> = {
  md5: 32,
  sha1: 40,
  sha224: 56,
  sha256: 64,
  sha384: 96,
  sha512: 128,
};

/**
 * Parses the checksum parameters of an upload or download. Throws `ParameterError` if the checksum is
 * malformed for the algorithm.
 */
export function expectedChecksum(params: {
  readonly checksum?: string;
  readonly 'checksum-algorithm'?: ChecksumAlgorithm;
}): ExpectedChecksum | undefined {
  const algorithm = params['checksum-algorithm'];
  const digest = params.checksum?.trim().toLowerCase();
  if (algorithm === undefined || digest === undefined) return undefined;
  if (!/^[0-9a-f]*$/.test(digest) || digest.length !== digits[algorithm]) {
    throw new ParameterError({
      checksum: msg`[storage.checksumLength] a ${algorithm} checksum has ${digits[algorithm]} hexadecimal digits`,
    });
  }
  return { algorithm, digest };
}

export function startHash(expected: ExpectedChecksum): Hash {
  return createHash(expected.algorithm);
}

/** Throws a 'failed' error that shows both checksums if they differ. */
export function assertDigestMatches(expected: ExpectedChecksum, actual: string): void {
  if (actual === expected.digest) return;
  throw new RyokanError(
    'failed',
    msg`[storage.checksumMismatch] checksum mismatch: got '${actual}' != expect '${expected.digest}' (${expected.algorithm})`,
    { context: { expected: expected.digest, actual } },
  );
}

export interface ChecksumOptions {
  readonly signal?: AbortSignal;
  /** Called with the fraction completed, from 0 to 1. */
  readonly onProgress?: (fraction: number) => void;
}

/** Hashes the whole file and throws a 'failed' error if the checksum does not match. */
export async function assertFileChecksum(
  path: string,
  expected: ExpectedChecksum,
  { signal, onProgress }: ChecksumOptions = {},
): Promise<void> {
  const { size } = await stat(path);
  const hash = startHash(expected);
  let done = 0;
  const input = createReadStream(path, { highWaterMark: 1024 * 1024, ...(signal ? { signal } : {}) });
  for await (const chunk of input as AsyncIterable<Buffer>) {
    hash.update(chunk);
    done += chunk.length;
    onProgress?.(size === 0 ? 1 : done / size);
  }
  assertDigestMatches(expected, hash.digest('hex'));
}
