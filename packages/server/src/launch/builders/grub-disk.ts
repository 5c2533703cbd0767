/**
 * Packs a Debian system into a disk that boots with BIOS and UEFI. GRUB reads its menu and the kernel from the root
 * file system, so that kernel updates in the guest take effect. grub-install is not used, because it needs a block device.
 */
import { readFile, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { run } from '../../host/process/exec.ts';
import { bootFile, type RunInRoot, writeTexts } from './debian-root.ts';
import { writeMbrDisk } from './mbr-disk.ts';

/** The system must have these packages. */
export const grubDiskPackages = ['grub2-common', 'grub-pc-bin', 'grub-efi-amd64-bin', 'dosfstools', 'mtools'];

export interface GrubDisk {
  /** Path of the raw image to write. Temporary files are written next to it. */
  readonly path: string;
  readonly root: string;
  readonly rootUuid: string;
  readonly rootSizeMiB: number;
  /** Kernel command line, except for the root device. */
  readonly append: string;
}

export async function writeGrubDisk(
  disk: GrubDisk,
  runInRoot: RunInRoot,
  signal?: AbortSignal,
): Promise<void> {
  const { path, root, rootUuid } = disk;
  const fileName = async (prefix: string) => basename(await bootFile(join(root, 'boot'), prefix));
  // update-grub replaces this menu at the first kernel update.
  await writeTexts(root, {
    'boot/grub/grub.cfg': `insmod all_video
set timeout=0
menuentry Debian {
  linux /boot/${await fileName('vmlinuz-')} root=UUID=${rootUuid} ro ${disk.append}
  initrd /boot/${await fileName('initrd.img-')}
}
`,
    'boot-build/.keep': '',
  });
  for (const [platform, ...drivers] of [['i386-pc', 'biosdisk'], ['x86_64-efi']]) {
    await runInRoot('cp', ['-r', `/usr/lib/grub/${platform}`, '/boot/grub/']);
    await runInRoot('grub-mkimage', [
      ...[`--format=${platform}`, `--output=/boot-build/${platform}`, '--prefix=(,msdos2)/boot/grub'],
      ...['part_msdos', 'ext2', ...drivers],
    ]);
  }
  const efi = '/boot-build/efi.fat';
  await runInRoot('mkfs.vfat', ['-C', '-n', 'EFI', efi, String(32 * 1024)]);
  await runInRoot('mmd', ['-i', efi, '::/EFI', '::/EFI/BOOT']);
  await runInRoot('mcopy', ['-i', efi, '/boot-build/x86_64-efi', '::/EFI/BOOT/BOOTX64.EFI']);
  const built = `${path}.boot`;
  await run('mv', [join(root, 'boot-build'), built]);

  const rootImage = `${path}.ext4`;
  const options = ['-q', '-t', 'ext4', '-U', rootUuid, '-d', root];
  await run('mke2fs', [...options, rootImage, `${disk.rootSizeMiB}M`], { signal });
  // boot.img loads the core image from the sector after it.
  const bootCode = [join(root, 'boot/grub/i386-pc/boot.img'), join(built, 'i386-pc')];
  await writeMbrDisk(path, Buffer.concat(await Promise.all(bootCode.map((file) => readFile(file)))), [
    { type: 'efi', image: join(built, 'efi.fat') },
    { type: 'linux', image: rootImage },
  ]);
  for (const temporary of [built, rootImage]) await rm(temporary, { recursive: true });
}
