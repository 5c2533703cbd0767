/** Provides a file system whose type and free space do not depend on the machine that runs the tests. */
import { chmod, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';

export interface SparseFileSystem {
  readonly path: string;
  remove(): Promise<void>;
}

/**
 * Mounts a new file system from a sparse image. Call this before starting a node, because a node with its own
 * network namespace does not see later mounts. Remove the file system after stopping the node. `size` uses the
 * syntax of truncate(1).
 */
export async function mountSparseFileSystem(type: 'btrfs' | 'ext4', size: string): Promise<SparseFileSystem> {
  const folder = await mkdtemp(`/tmp/ryokan-${type}-`);
  const [path, image] = [join(folder, 'pool'), join(folder, 'pool.img')];
  // The gateway and QEMU do not run as root.
  await chmod(folder, 0o755);
  await mkdir(path);
  await run('truncate', ['--size', size, image]);
  await run(`mkfs.${type}`, ['-q', image]);
  await run('mount', ['-o', 'loop', image, path]);
  return {
    path,
    remove: async () => {
      // A worker of the stopped node can still have its log open.
      await run('umount', ['--lazy', path]);
      await rm(folder, { recursive: true });
    },
  };
}
