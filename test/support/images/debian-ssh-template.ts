/** A Debian 13 container template with an SSH server. It reuses the minimal root, which is much faster than a bootstrap. */
import { copyFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { debian13Layers } from '../debian13/layers.ts';
import { cachedAsset, testCacheDir } from './asset-cache.ts';
import { runInChroot } from './debian-image.ts';

const basePackages = ['openssh-server', 'isc-dhcp-client'];
const omitted = [
  'var/cache/apt/*',
  'var/lib/apt/lists/*',
  'usr/share/doc',
  'usr/share/man',
  'usr/share/locale',
  'dev/*',
  'etc/ssh/ssh_host_*',
];

export async function debianSshTemplate(extraPackages: readonly string[] = []): Promise<string> {
  const packages = [...basePackages, ...extraPackages];
  const [minimal = ''] = await debian13Layers('minimal');
  const folder = await cachedAsset(testCacheDir(), {
    name: ['debian13-ssh-template', ...extraPackages].join('-'),
    inputs: { revision: 1, minimal, packages },
    async build(target) {
      const root = join(target, 'root');
      const slow = { timeout: 600_000 };
      await run('cp', ['-a', minimal, root], slow);
      await copyFile('/etc/hosts', join(root, 'etc/hosts'));
      await writeFile(join(root, 'usr/sbin/policy-rc.d'), '#!/bin/sh\nexit 101\n', { mode: 0o755 });
      await runInChroot(root, 'apt-get', ['update']);
      await runInChroot(root, 'apt-get', ['-y', '--no-install-recommends', 'install', ...packages]);
      await run(
        'tar',
        [
          '-C',
          root,
          '--numeric-owner',
          ...omitted.map((path) => `--exclude=./${path}`),
          '-I',
          'zstd -1',
          '-cf',
          join(target, 'debian.tar.zst'),
          '.',
        ],
        slow,
      );
      await rm(root, { recursive: true });
    },
  });
  return join(folder, 'debian.tar.zst');
}
