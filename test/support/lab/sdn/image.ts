/** A Debian 13 disk and kernel with FRR, ifupdown2 and WireGuard. It starts only the guest agent. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { inProject } from '../../../../scripts/checkout.ts';
import { debian13Layers } from '../../debian13/layers.ts';
import { withDebian13 } from '../../debian13/system.ts';
import { cachedAsset, testCacheDir } from '../../images/asset-cache.ts';

const sources = inProject('test/support/lab/sdn');

export async function sdnImage(): Promise<string> {
  const script = readFileSync(join(sources, 'build-image.sh'), 'utf8');
  return cachedAsset(testCacheDir(), {
    name: 'sdn-machine',
    inputs: { revision: 1, layers: await debian13Layers('node'), script },
    async build(output) {
      await withDebian13(
        { root: 'node', mounts: { '/mnt/sources': sources, '/mnt/output': output } },
        (system) =>
          system.run(['sh', '/mnt/sources/build-image.sh'], { hostNetwork: true, timeout: 1_800_000 }),
      );
    },
  });
}
