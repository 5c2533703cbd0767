/** Finds a Linux system, and reads what it expects of its hardware. */
import { type Controller, controllers, linesOf, type SystemFacts } from './facts.ts';
import type { GuestFileSystem, InspectionContext } from './guest-files.ts';
import { modulesIn } from './initramfs.ts';
import { readInterfaces } from './linux-network.ts';

const neededModules: Readonly<Record<Controller, readonly string[]>> = {
  'virtio-scsi': ['virtio_scsi', 'virtio_pci'],
  ahci: ['ahci'],
  pvscsi: ['vmw_pvscsi'],
  piix: ['ata_piix'],
  lsi: ['sym53c8xx'],
  megasas: ['megaraid_sas'],
  'virtio-blk': ['virtio_blk', 'virtio_pci'],
};

/** The btrfs subvolumes in which Ubuntu, Debian, Fedora and SUSE put the root. */
const rootSubvolumes = ['/@/.snapshots/1/snapshot', '/@', '/@rootfs', '/root'];
// A collator at this level would load 3 MB of ICU into every process.
const byVersion = (a: string, b: string): number => a.localeCompare(b, 'en', { numeric: true });

export async function inspectLinux(
  fileSystems: readonly GuestFileSystem[],
  context: InspectionContext,
): Promise<SystemFacts | undefined> {
  const candidates = fileSystems
    .filter(({ type }) => !['fat', 'ntfs'].includes(type))
    .flatMap((files) => [files, ...(files.type === 'btrfs' ? rootSubvolumes.map(files.below) : [])]);
  // A later disk can hold a backup or an old system, so the first disk and LVM take precedence.
  const firstDisk = fileSystems.find(({ disk }) => disk)?.disk;
  const isLater = ({ disk }: GuestFileSystem) => Number(disk !== undefined && disk !== firstDisk);
  let found: { root: GuestFileSystem; etc: string[] } | undefined;
  for (const root of candidates.sort((a, b) => isLater(a) - isLater(b))) {
    const etc = await root.list('/etc');
    if (!etc.includes('fstab') && !etc.includes('os-release')) continue;
    if ((await root.list('/lib/modules')).length > 0) return describe(root, etc, fileSystems, context);
    // Without kernel modules, this is more likely a copy of /etc or a container.
    found ??= { root, etc };
  }
  return found && describe(found.root, found.etc, fileSystems, context);
}

async function describe(
  root: GuestFileSystem,
  etc: readonly string[],
  fileSystems: readonly GuestFileSystem[],
  context: InspectionContext,
): Promise<SystemFacts> {
  const release = linesOf(await root.text('/etc/os-release', 8192));
  const field = (key: string) =>
    release.find((line) => line.startsWith(`${key}=`))?.replace(/^\w+=|["']|[^ -~]/g, '') ?? '';
  const devices = linesOf(await root.text('/etc/fstab')).flatMap(
    (line) => /^\/dev\/(?:[shv]d[a-z]|xvd|nvme|disk\/by-(?:path|id)\/)[\w.:-]{0,80}/.exec(line.trim()) ?? [],
  );
  return {
    family: 'linux',
    name: field('PRETTY_NAME').slice(0, 80) || 'Linux',
    disk: root.disk?.key,
    bootsFrom: await bootControllers(root, fileSystems, context),
    interfaces: await readInterfaces(root, etc),
    // Red Hat Enterprise Linux 10 and its rebuilds.
    needsCpuV3: /^platform:el1\d$/.test(field('PLATFORM_ID')),
    mountedDevices: devices.filter((device) => !/by-id\/(?:dm|lvm|md)-/.test(device)).slice(0, 8),
    hasLvmDiskIds: etc.includes('lvm/') && (await hasLvmDiskIds(root)),
    hasPredictableNames: await hasPredictableNames(root),
    hasVmwareCloudInit: etc.includes('cloud/') && (await hasVmwareCloudInit(root)),
  };
}

/** See lvmdevices(8). LVM searches again for a disk that is recorded by its device name or by a UUID in its data. */
const hasLvmDiskIds = async (root: GuestFileSystem): Promise<boolean> =>
  /^IDTYPE=(?:sys_|wwid_|mpath_)/m.test(await root.text('/etc/lvm/devices/system.devices'));

async function hasPredictableNames(root: GuestFileSystem): Promise<boolean> {
  if (!(await root.list('/lib/systemd/network')).includes('99-default.link')) return false;
  return !/^[^#\n]{0,512}net\.ifnames=0/m.test(await root.text('/etc/default/grub', 16_384));
}

async function hasVmwareCloudInit(root: GuestFileSystem): Promise<boolean> {
  if ((await root.list('/etc/cloud')).includes('cloud-init.disabled')) return false;
  return /^DataSource(?:VMware|OVF)/.test(await root.text('/var/lib/cloud/instance/datasource', 256));
}

/** Checks the newest kernel, which is the one that a boot loader starts by default. */
async function bootControllers(
  root: GuestFileSystem,
  fileSystems: readonly GuestFileSystem[],
  context: InspectionContext,
): Promise<Controller[] | undefined> {
  const others = fileSystems.filter(({ device, type }) => device !== root.device && type !== 'ntfs');
  // A separate /boot hides whatever the root has in that folder.
  for (const [files, folder] of [...others.map((other) => [other, ''] as const), [root, '/boot'] as const]) {
    const names = await files.list(folder);
    const imageOf = (version: string) =>
      [`initrd.img-${version}`, `initramfs-${version}.img`, `initrd-${version}`, `initramfs-${version}`].find(
        (name) => names.includes(name),
      );
    const version = names
      .flatMap((name) => /^vmlinuz-(?!0-rescue)(.+)$/.exec(name)?.[1] ?? [])
      .filter(imageOf)
      .sort(byVersion)
      .at(-1);
    if (version === undefined) continue;
    const builtIn = await builtInModules(root, version);
    const modules = builtIn && (await modulesIn(files, `${folder}/${imageOf(version)}`, context));
    if (!builtIn || !modules) return undefined;
    return controllers.filter((controller) =>
      neededModules[controller].every((name) => modules.has(name) || builtIn.has(name)),
    );
  }
  return undefined;
}

async function builtInModules(root: GuestFileSystem, version: string): Promise<Set<string> | undefined> {
  const releases = (await root.list('/lib/modules')).filter((name) => /^\d/.test(name)).sort(byVersion);
  // Arch and Alpine name their kernel after its package.
  const release = /^\d/.test(version) ? `${version}/` : releases.at(-1);
  const text = release === undefined ? '' : await root.text(`/lib/modules/${release}modules.builtin`);
  const names = linesOf(text).flatMap((line) => /\/([\w-]{1,64})\.ko$/.exec(line)?.[1] ?? []);
  return names.length > 0 ? new Set(names.map((name) => name.replaceAll('-', '_'))) : undefined;
}
