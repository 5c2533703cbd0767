/** Builds the ZFS module of an ISO on this machine. In an emulated one, the build takes about an hour. */
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';

/** Runs in the unpacked system, with the installer's command. /etc/dkms/no-autoinstall keeps DKMS from building again. */
const buildScript = `mount -t proc -o ro proc /proc
printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
echo update_initramfs=no >/etc/initramfs-tools/update-initramfs.conf
dpkg --force-unsafe-io --force-confold --install /mnt/*.deb
kernel=$(ls /usr/lib/modules)
dkms status -k "$kernel" | grep '^zfs.*: installed'
mkdir -p /package/DEBIAN /package/etc/dkms; cd /package
cp -R --parents "/usr/lib/modules/$kernel/updates" .
touch etc/dkms/no-autoinstall
printf 'Package: a-prebuilt-zfs\\nVersion: 1\\nArchitecture: amd64\\nMaintainer: test\\nDescription: test\\n' >DEBIAN/control
printf '#!/bin/sh\\ndepmod %s\\n' "$kernel" >DEBIAN/postinst; chmod +x DEBIAN/postinst
dpkg-deb -Znone --build . /prebuilt.deb`;

/** Returns a Debian package with the modules that DKMS has built from the pool of `iso`. It is kept in `folder`. */
export async function buildZfsPackage(iso: string, folder: string): Promise<string> {
  const target = join(folder, 'a-prebuilt-zfs_1_amd64.deb');
  if (existsSync(target)) return target;
  const work = join(folder, 'zfs-build');
  const [image, root] = [join(work, 'image'), join(work, 'root')];
  const extract = (from: string, to: string) =>
    run('xorriso', ['-osirrox', 'on', '-indev', iso, '-extract', from, to]);
  const removeWork = () => run('rm', ['-rf', '--one-file-system', work]);
  // A killed run leaves its folder in the cache.
  await removeWork();
  await mkdir(work);
  try {
    await extract('/live/filesystem.squashfs', image);
    await run('unsquashfs', ['-quiet', '-no-progress', '-dest', root, image]);
    await extract('/pool/zfs', join(root, 'mnt'));
    await run(
      'unshare',
      ['--mount', '--pid', '--net', '--fork', '--kill-child', 'chroot', root, 'sh', '-ec', buildScript],
      {
        env: { PATH: '/usr/sbin:/usr/bin', LC_ALL: 'C.UTF-8', DEBIAN_FRONTEND: 'noninteractive' },
      },
    );
    await run('cp', [join(root, 'prebuilt.deb'), target]);
    return target;
  } finally {
    await removeWork();
  }
}

/** Writes a copy of `iso` whose pool for ZFS also has the package `deb`. */
export async function addToZfsPool(iso: string, deb: string, output: string): Promise<void> {
  const add = ['-map', deb, '/pool/zfs/a-prebuilt-zfs_1_amd64.deb'];
  await run('xorriso', ['-indev', iso, '-outdev', output, ...add, '-boot_image', 'any', 'replay']);
}
