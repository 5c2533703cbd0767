/**
 * Makes each system disk bootable, with BIOS and with UEFI. Kernels and grub.cfg are on the root file system, which
 * GRUB reads from any disk of a mirror. A kernel update therefore reaches all disks without any copying.
 */
import { appendFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { shellQuoted } from '@ryokan/api/command-line/shell-quoted.ts';
import type { Plan, PlannedDisk } from '../plan/plan.ts';
import { writeInTarget } from './configure.ts';
import type { CreatedFileSystem } from './file-systems.ts';
import { inTarget, type Machine } from './machine.ts';

const biosDisks = ({ disks }: Plan): PlannedDisk[] =>
  disks.filter(({ partitions }) => partitions.some(({ purpose }) => purpose === 'bios-boot'));

function grubDefaults({ boot }: Plan): string {
  const kernelArguments = boot.kernelArguments.join(' ');
  const lines = ['# Written by the installer of Ryokan.'];
  if (kernelArguments !== '')
    lines.push(`GRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX "${shellQuoted(kernelArguments)}`);
  if (boot.serial)
    lines.push(
      'GRUB_TERMINAL="console serial"',
      `GRUB_SERIAL_COMMAND="serial --unit=${boot.serial.unit} --speed=${boot.serial.speed}"`,
    );
  // For a graphical menu, update-grub would probe the disks again to locate the font and the theme.
  else lines.push('GRUB_TERMINAL=console');
  return `${lines.join('\n')}\n`;
}

/** The GRUB package uses these answers at each of its updates. Its first installation writes no loader. */
export async function configureGrub(machine: Machine, plan: Plan): Promise<void> {
  await writeInTarget(machine, '/etc/default/grub.d/ryokan.cfg', grubDefaults(plan));
  const devices = biosDisks(plan).map(({ stablePath }) => stablePath);
  const input =
    plan.boot.mode === 'bios'
      ? `grub-pc grub-pc/install_devices multiselect ${devices.join(', ')}\n`
      : 'grub-efi-amd64 grub2/force_efi_extra_removable boolean true\n';
  await inTarget(machine, 'debconf-set-selections', [], { input });
}

/**
 * Returns the paths that the ready initramfs lacks, relative to the root. Without the link files, udev would first name
 * the interfaces after their PCI slots. Once the slots have changed, such a name can block another card's pinned name.
 */
function missingInInitramfs({ files, mirror }: Plan): string[] {
  return [
    ...(mirror ? ['etc/mdadm/mdadm.conf'] : []),
    // The kernel does not create parent directories.
    ...['etc/systemd', 'etc/systemd/network'],
    ...files.filter(({ path }) => path.endsWith('.link')).map(({ path }) => path.slice(1)),
  ];
}

/**
 * Building a new initramfs would take longer than the rest of the installation. The kernel unpacks concatenated
 * archives in order, so an appended file replaces the earlier one.
 */
async function appendToInitramfs({ run, target }: Machine, paths: readonly string[]): Promise<void> {
  const { stdout } = await run('cpio', ['--create', '--format=newc', '--quiet'], {
    cwd: target,
    input: `${paths.join('\n')}\n`,
    onLine: () => {},
  });
  const folder = join(target, 'boot');
  for (const name of (await readdir(folder)).filter((entry) => entry.startsWith('initrd.img-')))
    await appendFile(join(folder, name), gzipSync(stdout));
}

export async function installBootLoaders(
  machine: Machine,
  plan: Plan,
  fileSystems: readonly CreatedFileSystem[],
): Promise<void> {
  await appendToInitramfs(machine, missingInInitramfs(plan));
  for (const { path } of biosDisks(plan)) await inTarget(machine, 'grub-install', ['--target=i386-pc', path]);
  const uuids = fileSystems.filter(({ type }) => type === 'vfat').map(({ uuid }) => `${uuid}\n`);
  await writeInTarget(machine, '/etc/ryokan/boot-partitions', uuids.join(''));
  await inTarget(machine, '/usr/local/sbin/ryokan-update-boot-partitions', []);
  await inTarget(machine, 'update-grub', []);
  if (plan.boot.kernelArguments.includes('rootflags=degraded')) await wrapGrubProbe(machine);
}

/** update-grub has the path of grub-probe built in, so only a diversion can put the wrapper in its place. */
async function wrapGrubProbe(machine: Machine): Promise<void> {
  const program = '/usr/sbin/grub-probe';
  await inTarget(machine, 'dpkg-divert', ['--local', '--rename', '--add', program]);
  await inTarget(machine, 'ln', ['--symbolic', '/usr/local/sbin/ryokan-grub-probe', program]);
}

/** Some firmware refuses or loses these entries. It then starts EFI/BOOT/BOOTX64.EFI, which each disk has too. */
export async function addFirmwareEntries({ run }: Machine, { disks }: Plan): Promise<void> {
  // Each new entry becomes the first of the boot order.
  for (const { path, partitions } of [...disks].reverse())
    for (const { number } of partitions.filter(({ purpose }) => purpose === 'esp')) {
      const entry = ['--label', 'Ryokan', '--loader', '\\EFI\\debian\\shimx64.efi'];
      await run('efibootmgr', ['--create', '--disk', path, '--part', String(number), ...entry]);
    }
}
