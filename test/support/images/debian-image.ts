/**
 * Builds a full Debian disk image with systemd, udev, a DHCP client, the guest agent and a login on the
 * serial console. It boots under SeaBIOS and OVMF from every disk bus that Ryokan supports.
 */
import { mkdir, rename, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import {
  bootDiskPackages,
  bootDiskRevision,
  writeBootDisk,
} from '../../../packages/server/src/launch/builders/boot-disk.ts';
import {
  bootFile,
  clearResolvConf,
  installPackages,
  writeTexts,
} from '../../../packages/server/src/launch/builders/debian-root.ts';
import { rootPartUuid } from '../../../packages/server/src/launch/builders/mbr-disk.ts';
import { cachedAsset } from './asset-cache.ts';
import { cloudKernel, debianMirror, hostDebian, packageVersions } from './debian-packages.ts';

export interface DebianImage {
  /**
   * Path of the qcow2 image, with a virtual size of 1.1 GiB. Boot a snapshot or a copy, because later runs
   * reuse the cached file.
   */
  readonly path: string;
  readonly login: { readonly user: string; readonly password: string };
}

const login = { user: 'root', password: 'ryokan' } as const;

/** Login prompt that appears on the serial console once the guest has booted. */
export const debianLoginPrompt = /ryokan-debian login:/;

const { suite } = hostDebian;
const rootSizeMiB = 1024;
/** No separate DHCP client is needed, because systemd-networkd is part of the systemd package. */
const packages = ['systemd-sysv', 'udev', 'dbus', 'iproute2', 'iputils-ping', 'qemu-guest-agent', 'kmod'];

/** Drivers for every disk bus that tests use. An explicit list keeps the initrd small and quick to boot. */
const initrdModules = [
  'virtio_pci',
  'virtio_blk',
  'virtio_scsi',
  'sd_mod',
  'ata_piix',
  'ahci',
  'nvme',
  'ext4',
];

/** Extra packages for the cloud-init image. cloud-init configures DNS through systemd-resolved. */
const cloudPackages = ['cloud-init', 'systemd-resolved', 'openssh-server'];

/** Units that tests do not need. They add seconds to an emulated boot or start in the middle of a test. */
const disabledUnits = [
  'e2scrub_reap.service',
  'systemd-networkd-wait-online.service',
  ...['apt-daily', 'apt-daily-upgrade', 'dpkg-db-backup', 'e2scrub_all', 'fstrim'].map(
    (name) => `${name}.timer`,
  ),
];

/** Files to add to the image or overwrite in it, keyed by path. */
const files: Readonly<Record<string, string>> = {
  'etc/hostname': 'ryokan-debian\n',
  'etc/hosts': '127.0.0.1 localhost\n127.0.1.1 ryokan-debian\n',
  'etc/fstab': `PARTUUID=${rootPartUuid} / ext4 defaults 0 0\n`,
  // With an empty file, each copy of the image generates its own machine ID.
  'etc/machine-id': '',
  // On a busy host, udev can miss the default of 90 s, and the serial console then never gets a login prompt.
  'etc/systemd/system.conf.d/slow.conf': '[Manager]\nDefaultDeviceTimeoutSec=600\n',
  'etc/systemd/network/80-dhcp.network':
    '[Match]\nName=en* eth*\n\n[Network]\nDHCP=ipv4\n\n[DHCPv4]\nClientIdentifier=mac\nUseDNS=no\n',
  'etc/initramfs-tools/modules': `${initrdModules.join('\n')}\n`,
  'etc/initramfs-tools/conf.d/ryokan': 'MODULES=list\nCOMPRESS=gzip\nFSTYPE=ext4\n',
  // Exclude documentation and translations. Unpacking them would cost more than unpacking the rest of the
  // image.
  'etc/dpkg/dpkg.cfg.d/small':
    'path-exclude=/usr/share/doc/*\npath-exclude=/usr/share/man/*\npath-exclude=/usr/share/locale/*\n',
};

const commandLine = `root=PARTUUID=${rootPartUuid} ro console=tty0 console=ttyS0 quiet`;

interface Variant {
  readonly name: string;
  /**
   * Extra packages. They are installed with apt-get together with the kernel, because debootstrap cannot
   * resolve all their dependencies.
   */
  readonly extra: readonly string[];
  readonly files: Readonly<Record<string, string>>;
}

const plain: Variant = { name: 'debian-image', extra: [], files };

/** Returns the variant in which cloud-init configures the network and the host name. */
function withCloudInit(): Variant {
  const { 'etc/systemd/network/80-dhcp.network': _network, ...others } = files;
  const modules = 'etc/initramfs-tools/modules';
  return {
    name: 'debian-cloud-image',
    extra: cloudPackages,
    files: {
      ...others,
      // cloud-init looks for its data source before udev loads any drivers, so the initrd must already
      // provide CD-ROM support.
      [modules]: `${files[modules]}sr_mod\nisofs\n`,
      // Generating a locale needs an extra package and takes minutes under emulation.
      'etc/cloud/cloud.cfg.d/90_no_locale.cfg': 'locale: false\n',
    },
  };
}

/**
 * Builds the image or returns it from the cache. A build needs root, takes one to two minutes and downloads
 * about 150 MB. With `cloudInit`, the image reads its user, host name and network settings from a cloud-init
 * data source.
 */
export async function buildDebianImage(
  cacheDir: string,
  { cloudInit = false }: { readonly cloudInit?: boolean } = {},
): Promise<DebianImage> {
  const variant = cloudInit ? withCloudInit() : plain;
  const kernel = await cloudKernel();
  const tools = await packageVersions([...bootDiskPackages, 'debootstrap', 'e2fsprogs', 'qemu-utils']);
  const directory = await cachedAsset(cacheDir, {
    name: variant.name,
    inputs: {
      revision: 1,
      bootDisk: bootDiskRevision,
      tools,
      kernel: kernel.version,
      suite,
      packages,
      disabled: disabledUnits,
      files: variant.files,
      commandLine,
      login,
      rootSizeMiB,
      ...(cloudInit ? { extra: variant.extra } : {}),
    },
    build: (directory) => buildInto(directory, variant),
  });
  return { path: join(directory, 'debian.qcow2'), login };
}

async function buildInto(directory: string, variant: Variant): Promise<void> {
  const root = join(directory, 'root');
  await debootstrap(root, suite, packages);
  await customizeDebian(root, {
    files: variant.files,
    packages: ['linux-image-cloud-amd64', ...variant.extra],
  });
  const rootFileSystem = join(directory, 'root.ext4');
  await rename(join(root, 'boot'), join(directory, 'boot'));
  await mkdir(join(root, 'boot'));
  await writeFile(rootFileSystem, '');
  await truncate(rootFileSystem, rootSizeMiB * 1024 * 1024);
  await run('mke2fs', ['-q', '-t', 'ext4', '-F', '-d', root, '-L', 'ryokan-root', rootFileSystem]);
  const raw = join(directory, 'debian.raw');
  await writeBootDisk({
    path: raw,
    kernel: await bootFile(join(directory, 'boot'), 'vmlinuz-'),
    initrd: await bootFile(join(directory, 'boot'), 'initrd.img-'),
    append: commandLine,
    rootFileSystem,
  });
  await run('qemu-img', ['convert', '-O', 'qcow2', raw, join(directory, 'debian.qcow2')]);
  for (const name of ['root', 'boot', 'root.ext4', 'debian.raw']) {
    await rm(join(directory, name), { recursive: true });
  }
}

/** Bootstraps a minimal Debian plus the `include` packages, using the mirror of this machine. */
export async function debootstrap(root: string, release: string, include: readonly string[]): Promise<void> {
  const mirror = await debianMirror();
  await run(
    'debootstrap',
    ['--variant=minbase', `--include=${include.join(',')}`, release, root, ...(mirror ? [mirror] : [])],
    { timeout: 1_200_000 },
  );
}

export interface Changes {
  /** Packages to install with apt-get, because debootstrap cannot resolve all dependencies. */
  readonly packages: readonly string[];
  readonly files: Readonly<Record<string, string>>;
}

/**
 * Configures a bootstrapped Debian for booting: installs packages and files, sets the root password and
 * enables networking.
 */
export async function customizeDebian(root: string, { files, packages }: Changes): Promise<void> {
  await writeTexts(root, files);
  await installPackages(root, (program, args) => runInChroot(root, program, args), packages);
  await runInChroot(root, 'chpasswd', [], `${login.user}:${login.password}\n`);
  await runInChroot(root, 'systemctl', ['enable', 'systemd-networkd.service']);
  await runInChroot(root, 'systemctl', ['disable', ...disabledUnits]);
  await clearResolvConf(root);
  for (const path of ['var/lib/apt/lists', 'usr/share/doc', 'usr/share/man', 'usr/share/locale']) {
    await rm(join(root, path), { recursive: true, force: true });
  }
}

export function runInChroot(
  root: string,
  program: string,
  args: readonly string[],
  input?: string,
): Promise<unknown> {
  return run('chroot', [root, program, ...args], {
    input,
    timeout: 1_800_000,
    // Inherit the environment, which may contain proxy settings.
    env: {
      ...process.env,
      PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
      LC_ALL: 'C.UTF-8',
      DEBIAN_FRONTEND: 'noninteractive',
    },
  });
}
