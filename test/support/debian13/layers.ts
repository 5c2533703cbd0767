/** Builds and caches the file system layers of Debian 13, from the mirror that this machine's apt uses. */
import { cp, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { ensurePackages, readPackageList } from '../../../scripts/build/debian.ts';
import { inProject } from '../../../scripts/checkout.ts';
import { cachedAsset, testCacheDir } from '../images/asset-cache.ts';
import { debianMirror } from '../images/debian-packages.ts';
import { Namespaces } from './namespaces.ts';

/**
 * - `minimal`: a fresh installation with systemd.
 * - `node`: adds Node.js, npm, udev and the packages that a node needs.
 * - `tests`: adds to `node` the packages that the tests need.
 */
export type Debian13Root = 'minimal' | 'node' | 'tests';

const buildTimeoutMs = 1_800_000;

/** Returns the folders that make up a root, topmost first. Building a missing layer takes minutes. */
export async function debian13Layers(root: Debian13Root): Promise<string[]> {
  if (root === 'minimal') return [await minimalLayer()];
  const listed = (path: string) => readPackageList(inProject(path), '13');
  const node = await addLayer('node', await debian13Layers('minimal'), [
    'udev',
    ...listed('packaging/debian-packages.txt'),
  ]);
  const below = root === 'node' ? node : await addLayer(root, node, listed('test/packages.txt'));
  return [await nodeJsLayer(), ...below];
}

/** Debian 13's Node.js is too old, so the system gets that of this machine, with its npm. */
async function nodeJsLayer(): Promise<string> {
  const directory = await cachedAsset(testCacheDir(), {
    name: 'debian13-nodejs',
    inputs: { revision: 1, version: process.version },
    build: async (target) => {
      const prefix = join(target, 'root/usr/local');
      const npm = 'lib/node_modules/npm';
      await cp(process.execPath, join(prefix, 'bin/node'));
      await cp(join(process.execPath, '../..', npm), join(prefix, npm), { recursive: true });
      await symlink(`../${npm}/bin/npm-cli.js`, join(prefix, 'bin/npm'));
    },
  });
  return join(directory, 'root');
}

async function minimalLayer(): Promise<string> {
  const include = ['systemd-sysv', 'dbus', 'ca-certificates', 'ifupdown', 'procps'];
  const directory = await cachedAsset(testCacheDir(), {
    name: 'debian13-minimal',
    inputs: { revision: 1, include },
    build: async (target) => {
      await ensurePackages(['debootstrap', 'debian-archive-keyring', 'iproute2']);
      const root = join(target, 'root');
      const mirror = await debianMirror();
      const options = ['--variant=minbase', `--include=${include.join(',')}`];
      // The mount namespace keeps an interrupted debootstrap from leaving /proc mounted in the cache.
      await run(
        'unshare',
        ['--mount', 'debootstrap', ...options, 'trixie', root, ...(mirror ? [mirror] : [])],
        {
          timeout: buildTimeoutMs,
        },
      );
      await writeFile(join(root, 'etc/dpkg/dpkg.cfg.d/unsafe-io'), 'force-unsafe-io\n');
    },
  });
  return join(directory, 'root');
}

/** Installs the packages given as arguments without starting their services. */
const installScript = `
printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
apt-get update -q
apt-get install -q -y --no-install-recommends -o Acquire::Retries=3 "$@"
apt-get clean
rm /usr/sbin/policy-rc.d
`;

async function addLayer(
  name: string,
  layers: readonly string[],
  names: readonly string[],
): Promise<string[]> {
  const packages = [...new Set(names)].sort();
  const directory = await cachedAsset(testCacheDir(), {
    name: `debian13-${name}`,
    inputs: { revision: 1, below: layers.map((layer) => basename(join(layer, '..'))), packages },
    build: async (target) => {
      const folder = join(target, 'build');
      const namespaces = await Namespaces.start({ folder, layers });
      try {
        const command = ['sh', '-ec', installScript, 'sh', ...packages];
        await run(...namespaces.commandLine(command, { hostNetwork: true }), { timeout: buildTimeoutMs });
      } finally {
        await namespaces.kill();
      }
      await rename(join(folder, 'upper'), join(target, 'root'));
      await rm(folder, { recursive: true });
    },
  });
  return [join(directory, 'root'), ...layers];
}
