/**
 * Lists and removes files of a container's tree, in the same sandbox as rsync. Paths start with `./` and are Latin-1
 * strings, because a file name can contain any bytes.
 */
import { Readable } from 'node:stream';
import { runInRoot } from '../root-sandbox.ts';
import { sandboxOf, type TreePlace } from '../tree-place.ts';

export interface LargeFile {
  readonly path: string;
  readonly bytes: number;
  readonly allocatedBytes: number;
}

export const nulTerminated = (paths: readonly string[]): Buffer =>
  Buffer.from(paths.map((path) => `${path}\0`).join(''), 'latin1');

/**
 * Returns the files above 8 MiB that have no other hard link. Omits files that vanish or cannot be read. With `among`,
 * only these paths are checked, and the tree is not walked.
 */
export async function findLargeFiles(
  place: TreePlace,
  signal: AbortSignal,
  among?: readonly string[],
): Promise<LargeFile[]> {
  if (among?.length === 0) return [];
  const start = among ? ['-files0-from', '-', '-maxdepth', '0'] : ['/rootfs'];
  const chunks: string[] = [];
  const expression = ['-type', 'f', '-links', '1', '-size', '+8M', '-printf', '%s %b %p\\0'];
  await runInRoot(sandboxOf(place), '/usr/bin/find', [...start, ...expression], {
    inputFrom: Readable.from([nulTerminated(among?.map((path) => `/rootfs${path.slice(1)}`) ?? [])]),
    onData: async (bytes: Buffer) => void chunks.push(bytes.toString('latin1')),
    okCodes: [0, 1],
    signal,
  });
  const lines = chunks.join('').split('\0').slice(0, -1);
  return lines.map((line) => {
    const [bytes, blocks, ...path] = line.split(' ');
    return {
      path: path.join(' ').replace('/rootfs', '.'),
      bytes: Number(bytes),
      allocatedBytes: Number(blocks) * 512,
    };
  });
}

export async function removeFiles(
  place: TreePlace,
  paths: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  await runInRoot(sandboxOf(place), '/usr/bin/xargs', ['--null', 'rm', '--force', '--'], {
    inputFrom: Readable.from([nulTerminated(paths.map((path) => `/rootfs/${path}`))]),
    signal,
  });
}
