/**
 * Builds MBR disk images that boot a given kernel under SeaBIOS (syslinux) and, optionally, OVMF (GRUB). syslinux and
 * mtools write to a FAT file system in a regular file.
 *
 * Layout:
 * - Sector 0: boot code and partition table
 * - Partition 1, starting at 1 MiB: FAT with the kernel, initrd and boot loaders
 * - Partition 2, optional: a prebuilt root file system
 */
import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { run } from '../../host/process/exec.ts';
import { firstPartitionOffset, mebibyte, type Partition, sectorSize, writeMbrDisk } from './mbr-disk.ts';

export interface BootDisk {
  /** Path of the raw image to write. */
  readonly path: string;
  readonly kernel: string;
  readonly initrd: string;
  /** Kernel command line. */
  readonly append: string;
  /** Path of the file system image for partition 2. */
  readonly rootFileSystem?: string;
  /** Omits GRUB. */
  readonly biosOnly?: boolean;
  /** Folder into which the packages were unpacked. Default: they are installed. */
  readonly packageRoot?: string;
}

/** Increment this when the output of `writeBootDisk` changes. Callers include it in their cache key. */
export const bootDiskRevision = 1;

/** Packages that provide the files and programs used by `writeBootDisk`. Their versions belong in the cache key. */
export const biosBootPackages = ['syslinux', 'syslinux-common', 'mtools', 'dosfstools'];
export const bootDiskPackages = [...biosBootPackages, 'grub-efi-amd64-bin'];
export const syslinuxMbr = 'usr/lib/syslinux/mbr/mbr.bin';

export async function writeBootDisk(disk: BootDisk): Promise<void> {
  const directory = await mkdtemp(join(dirname(disk.path), 'boot-'));
  try {
    const partitions: Partition[] = [{ type: 'fat', image: await writeBootFileSystem(directory, disk) }];
    if (disk.rootFileSystem !== undefined) partitions.push({ type: 'linux', image: disk.rootFileSystem });
    await writeMbrDisk(disk.path, await readFile(join(disk.packageRoot ?? '/', syslinuxMbr)), partitions);
  } finally {
    await rm(directory, { recursive: true });
  }
}

/**
 * Returns the size of the boot partition in bytes, rounded up to whole MiB. The partition holds the kernel
 * and initrd, plus 16 MiB for boot loaders and FAT overhead.
 */
async function bootPartitionSize(disk: BootDisk): Promise<number> {
  const files = await Promise.all([disk.kernel, disk.initrd].map(async (file) => (await stat(file)).size));
  const total = files.reduce((sum, size) => sum + size, 16 * mebibyte);
  return Math.ceil(total / mebibyte) * mebibyte;
}

/** Returns the path of the FAT image. */
async function writeBootFileSystem(directory: string, disk: BootDisk): Promise<string> {
  const { packageRoot = '/' } = disk;
  const fat = join(directory, 'boot.fat');
  const folders = ['usr/sbin', 'usr/bin', 'sbin', 'bin'].map((name) => join(packageRoot, name));
  // A node does not have these tools installed. syslinux runs mtools from the PATH too.
  const runTool = (name: string, args: string[]) => run(name, args, { env: { PATH: folders.join(':') } });
  const add = (source: string, target: string) => runTool('mcopy', ['-i', fat, source, `::/${target}`]);
  const addText = async (target: string, text: string) => {
    await writeFile(join(directory, 'text'), text);
    await add(join(directory, 'text'), target);
  };
  // `-h` sets the number of sectors before the partition, which syslinux needs to locate its second stage.
  const hidden = String(firstPartitionOffset / sectorSize);
  const sizeKiB = String((await bootPartitionSize(disk)) / 1024);
  await runTool('mkfs.vfat', ['-C', '-n', 'BOOT', '-h', hidden, fat, sizeKiB]);
  await add(disk.kernel, 'linux');
  await add(disk.initrd, 'initrd.img');
  await addText(
    'syslinux.cfg',
    `default linux\nprompt 0\nlabel linux\n  linux /linux\n  append initrd=/initrd.img ${disk.append}\n`,
  );
  if (!disk.biosOnly) {
    await runTool('mmd', ['-i', fat, '::/EFI', '::/EFI/BOOT', '::/boot', '::/boot/grub', '::/.disk']);
    await addText(
      'boot/grub/grub.cfg',
      `set timeout=0\nmenuentry Linux {\n  linux /linux ${disk.append}\n  initrd /initrd.img\n}\n`,
    );
    await addText('.disk/info', 'boot disk\n');
    await add(join(packageRoot, 'usr/lib/grub/x86_64-efi/monolithic/gcdx64.efi'), 'EFI/BOOT/BOOTX64.EFI');
  }
  await runTool('syslinux', ['--install', fat]);
  return fat;
}
