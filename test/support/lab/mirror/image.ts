/** Builds the system that the tests of the disk replacement and of the kernel trial install. */
import { run } from '../../../../packages/server/src/host/process/exec.ts';
import { inProject } from '../../../../scripts/checkout.ts';
import { debian13Layers } from '../../debian13/layers.ts';
import { withDebian13 } from '../../debian13/system.ts';
import { cachedAsset, testCacheDir } from '../../images/asset-cache.ts';

/** Returns the folder with the results of build-image.sh. */
export async function mirrorImage(): Promise<string> {
  const [sources, node] = [inProject('test/support/lab/mirror'), inProject('packaging/iso/node')];
  const copied = [`${sources}/build-image.sh`, `${node}/usr`, `${node}/etc/initramfs-tools`];
  const { stdout } = await run('grep', ['--recursive', '--no-filename', '', ...copied]);
  return cachedAsset(testCacheDir(), {
    name: 'mirror-system',
    inputs: { revision: 1, layers: await debian13Layers('minimal'), lines: stdout.split('\n').sort() },
    async build(output) {
      const mounts = { '/mnt/sources': sources, '/mnt/node': node, '/mnt/output': output };
      await withDebian13({ root: 'minimal', mounts }, (system) =>
        system.run(['sh', '/mnt/sources/build-image.sh'], { hostNetwork: true, timeout: 1_800_000 }),
      );
    },
  });
}
