/** Builds the files of the KVM machine and its guests, at native speed. */
import { readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../../packages/server/src/host/process/exec.ts';
import { inProject } from '../../../../scripts/checkout.ts';
import { debian13Layers } from '../../debian13/layers.ts';
import { withDebian13 } from '../../debian13/system.ts';
import { cachedAsset, testCacheDir } from '../../images/asset-cache.ts';
import { writeBootDisk } from '../../images/boot-disk.ts';

export const sourceFolder = inProject('test/support/lab/kvm');
const readSource = (name: string) => readFileSync(join(sourceFolder, name), 'utf8');

async function runBuildScript(output: string, script: string, ...args: string[]): Promise<void> {
  const mounts = { '/mnt/sources': sourceFolder, '/mnt/output': output };
  await withDebian13({ root: 'node', mounts }, (system) =>
    system.run(['sh', `/mnt/sources/${script}`, ...args], { hostNetwork: true, timeout: 3_600_000 }),
  );
}

/** Returns the folder with the results of build-image.sh. */
export async function machineImage(): Promise<string> {
  const sources = ['build-image.sh', 'writer.c'].map(readSource);
  return cachedAsset(testCacheDir(), {
    name: 'kvm-machine',
    inputs: { revision: 1, layers: await debian13Layers('node'), sources },
    build: (output) => runBuildScript(output, 'build-image.sh'),
  });
}

/** Returns a folder with the ZFS modules for a kernel release. */
export const zfsModules = (release: string): Promise<string> =>
  cachedAsset(testCacheDir(), {
    name: 'kvm-machine-zfs',
    inputs: { revision: 1, release, source: readSource('build-zfs.sh') },
    build: (output) => runBuildScript(output, 'build-zfs.sh', release),
  });

/**
 * Writes a compressed qcow2 image, the format of Ubuntu's cloud images. It boots Linux with BusyBox and offers a shell
 * on port 23 of 192.0.2.N, where N is the last byte of its MAC address.
 */
export async function writeGuestImage(path: string, image: string): Promise<void> {
  const raw = `${path}.raw`;
  await writeBootDisk({
    path: raw,
    kernel: join(image, 'kernel'),
    initrd: join(image, 'guest-initrd'),
    // Each character on a console exits to the emulated host several times.
    append: 'quiet loglevel=1 mitigations=off init_on_alloc=0 nokaslr norandmaps scsi_mod.scan=sync',
  });
  await run('qemu-img', ['convert', '-c', '-f', 'raw', '-O', 'qcow2', raw, path]);
  await rm(raw);
}

/** Writes a container template of a minimal Debian 13 with systemd, as a tar.zst. */
export async function writeDebian13Template(path: string): Promise<void> {
  const [root = ''] = await debian13Layers('minimal');
  const omitted = [
    'dev',
    'var/cache/apt',
    'var/lib/apt/lists',
    'usr/share/doc',
    'usr/share/man',
    'usr/share/locale',
  ];
  const excludes = omitted.map((folder) => `--exclude=./${folder}/*`);
  await run('tar', ['-C', root, '--numeric-owner', ...excludes, '--zstd', '-cf', path, '.']);
}
