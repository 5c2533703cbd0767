/** Compares data with zeros, or with other data. */
import type { Block } from './ranges.ts';

/** The cluster size of qcow2. A smaller hole or difference is not worth a separate request. */
const clusterBytes = 64 * 1024;
const zeros = Buffer.alloc(clusterBytes);

export function isAllZeros(data: Buffer, begin = 0, end = data.length): boolean {
  for (let from = begin; from < end; from += zeros.length) {
    const to = Math.min(end, from + zeros.length);
    // Most data is recognized by its first byte, without a native call.
    if (data[from] !== 0 || data.compare(zeros, 0, to - from, from, to) !== 0) return false;
  }
  return true;
}

/**
 * Splits data into runs of zeros and runs of other data, at the multiples of `unitBytes` on the disk or in the file.
 * `offset` is the position of `data` there. The data is not copied.
 */
export function splitAtZeros(offset: number, data: Buffer, unitBytes = clusterBytes): Block[] {
  const isZero = (begin: number, end: number) => isAllZeros(data, begin, end);
  return runsIn(data.length, unitBytes, offset % unitBytes, isZero).map(({ begin, end, matches }) =>
    matches
      ? { offset: offset + begin, length: end - begin }
      : { offset: offset + begin, length: end - begin, data: data.subarray(begin, end) },
  );
}

/** Returns the runs of `wanted` that differ from `present`. Both have the same length and are at `offset`. */
export function differingBlocks(offset: number, present: Buffer, wanted: Buffer): Required<Block>[] {
  const isSame = (begin: number, end: number) => wanted.compare(present, begin, end, begin, end) === 0;
  return runsIn(wanted.length, clusterBytes, 0, isSame).flatMap(({ begin, end, matches }) =>
    matches ? [] : { offset: offset + begin, length: end - begin, data: wanted.subarray(begin, end) },
  );
}

/** Tests each unit, and merges neighbors with the same result. The first unit is shorter by `skippedBytes`. */
function runsIn(
  length: number,
  unitBytes: number,
  skippedBytes: number,
  test: (begin: number, end: number) => boolean,
) {
  const runs: { readonly begin: number; end: number; readonly matches: boolean }[] = [];
  for (let begin = 0, boundary = unitBytes - skippedBytes; begin < length; boundary += unitBytes) {
    const end = Math.min(length, boundary);
    const [matches, last] = [test(begin, end), runs.at(-1)];
    if (last?.matches === matches) last.end = end;
    else runs.push({ begin, end, matches });
    begin = end;
  }
  return runs;
}
