/** Hashes several buffers of equal length in one pass; see packages/native-library/sha256.c. */
import { callOnThreadPool, ownLibrary } from './ffi.ts';

const maxLanes = 8;
const digestSize = 32;

export const instructionSets = { none: 0, avx2: 1, avx512: 2, sha: 3 } as const;

export const laneCount = (instructionSet: number): number =>
  instructionSet === instructionSets.sha ? 2 : maxLanes;

export const lanes = ownLibrary((library) => ({
  /** The best set of vector instructions. */
  instructionSet: library.func('int sha256_instruction_set()')() as number,
  hasShaExtensions: library.func('int has_sha_extensions()')() !== 0,
  hash: library.func(
    `int sha256_lanes(int set, ${'void *, '.repeat(maxLanes)}size_t length, void *suffix, size_t suffixLength, void *digests)`,
  ),
}));

/**
 * Returns the digests of one to `laneCount` buffers, each followed by `suffix`. Their common length must be a multiple
 * of 64, and the suffix must have at most 55 bytes.
 */
export async function sha256InLanes(
  buffers: readonly Buffer[],
  suffix: Buffer | undefined,
  instructionSet: number,
): Promise<Buffer[]> {
  const [first] = buffers;
  if (
    !first ||
    buffers.length > laneCount(instructionSet) ||
    buffers.some(({ length }) => length !== first.length)
  )
    throw new Error('the buffers do not fit the lanes');
  const inputs = Array.from({ length: maxLanes }, (_, lane) => buffers[lane] ?? first);
  const digests = Buffer.alloc(maxLanes * digestSize);
  const args = [...inputs, first.length, suffix ?? null, suffix?.length ?? 0, digests];
  if ((await callOnThreadPool((await lanes()).hash, instructionSet, ...args)) !== 0)
    throw new Error('the buffers do not fit the lanes');
  return buffers.map((_, lane) => digests.subarray(lane * digestSize, (lane + 1) * digestSize));
}
