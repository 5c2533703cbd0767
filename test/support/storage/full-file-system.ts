/** Small real file systems that a test can fill completely. */
import { appendFileSync, closeSync, mkdirSync, openSync, symlinkSync, writeSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoreNoSpace } from '../../../packages/server/src/host/files.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';

/** The smallest sizes that the tools accept for XFS and btrfs. */
const formats = {
  ext4: { size: '64M', options: ['-b', '4096', '-N', '2000', '-m', '0'] },
  xfs: { size: '300M', options: ['-i', 'maxpct=1'] },
  btrfs: { size: '120M', options: [] },
};

export interface FillableFileSystem {
  readonly path: string;
  /** Uses up all blocks, or all inodes. On btrfs, which has no limit on inodes, that means all space for metadata. */
  fill(what: 'blocks' | 'inodes'): Promise<void>;
  /** Reverts `fill`. */
  empty(): Promise<void>;
  remove(): Promise<void>;
}

export async function createFillableFileSystem(
  type: keyof typeof formats,
  parent = '/tmp',
): Promise<FillableFileSystem> {
  const folder = await mkdtemp(join(parent, 'ryokan-full-'));
  const [image, path] = [join(folder, 'image'), join(folder, 'fs')];
  await chmod(folder, 0o755);
  await mkdir(path);
  await run('truncate', ['--size', formats[type].size, image]);
  await run(`mkfs.${type}`, ['-q', ...formats[type].options, image]);
  await run('mount', ['-o', 'loop', image, path]);
  const filler = join(path, 'filler');
  mkdirSync(filler);
  appendFileSync(join(filler, 'blocks'), '');
  let count = 0;
  const fillers = {
    blocks() {
      const file = openSync(join(filler, 'blocks'), 'a');
      for (const data of [Buffer.alloc(1024 ** 2), Buffer.alloc(4096)])
        untilFull(() => writeSync(file, data));
      closeSync(file);
    },
    inodes() {
      // btrfs stores the target of a link in its metadata.
      untilFull(() => symlinkSync('x'.repeat(type === 'btrfs' ? 3900 : 1), join(filler, String(count++))));
      untilFull(() => appendFileSync(join(filler, String(count++)), ''));
    },
  };
  return {
    path,
    async fill(what) {
      // A sync releases the space that was reserved for delayed allocations.
      for (let round = 0; round < 2; round++) {
        await run('sync', ['--file-system', path]);
        fillers[what]();
      }
    },
    async empty() {
      await run('find', [filler, '-mindepth', '1', '-delete']);
      appendFileSync(join(filler, 'blocks'), '');
      await run('sync', ['--file-system', path]);
    },
    async remove() {
      await run('umount', ['--lazy', path]);
      await rm(folder, { recursive: true });
    },
  };
}

function untilFull(write: () => void): void {
  try {
    for (;;) write();
  } catch (error) {
    ignoreNoSpace(error);
  }
}
