/**
 * A Debian 13 VM that runs a Ryokan node. It provides systemd, udev, AppArmor, cgroup v2 and a kernel with
 * modules, which the test host may lack. Ryokan's packages are on a separate disk, mounted at /packages.
 */
import { mkdir, mkdtemp, rename, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { bootFile } from '../../../packages/server/src/launch/builders/debian-root.ts';
import { readPackageList } from '../../../scripts/build/debian.ts';
import { cachedAsset } from '../images/asset-cache.ts';
import { type Changes, customizeDebian, debootstrap } from '../images/debian-image.ts';
import { freePort, projectRoot } from '../node/node.ts';
import { waitFor } from '../node/wait.ts';
import { buildPackages } from '../package/debian-packages.ts';
import { runInGuest } from '../vm/guest-agent.ts';
import { type RawQemu, startRawQemu } from '../vm/raw-qemu.ts';

const suite = 'trixie';
const rootSizeMiB = 8192;
/** The agent logs each poll, which takes a large share of an emulated CPU. */
const agentPollIntervalMs = 3000;
const readBootId = 'cat /proc/sys/kernel/random/boot_id';
const productPackages = () => readPackageList(join(projectRoot, 'packaging/debian-packages.txt'), '13');
const basePackages = ['systemd-sysv', 'udev', 'dbus', 'iproute2', 'kmod', 'apparmor', 'qemu-guest-agent'];
/** The cloud kernel has no USB drivers, so use the one that hosts run. */
const morePackages = ['ca-certificates', 'busybox-static', 'linux-image-amd64'];

/** Installing these under emulation would take longer than the test of Ceph itself. */
const cephPackages = ['ceph-mon', 'ceph-mgr', 'ceph-osd', 'ceph-volume', 'ceph-mds', 'ceph-fuse'];

const changes: Changes = {
  packages: [...morePackages, ...cephPackages],
  files: {
    'etc/hostname': 'machine13\n',
    'etc/hosts': '127.0.0.1 localhost\n127.0.1.1 machine13\n',
    'etc/fstab': '/dev/vda / ext4 defaults 0 1\nLABEL=packages /packages ext4 defaults 0 0\n',
    'etc/machine-id': '',
    'etc/systemd/network/80-dhcp.network': '[Match]\nName=en* eth*\n\n[Network]\nDHCP=ipv4\n',
    'etc/dpkg/dpkg.cfg.d/small': 'path-exclude=/usr/share/doc/*\npath-exclude=/usr/share/man/*\n',
  },
};

/**
 * Builds the VM's root disk or returns it from the cache. A build needs root, takes about ten minutes and
 * downloads 600 MB.
 */
async function machineDisk(cacheDir: string): Promise<string> {
  const products = productPackages();
  return cachedAsset(cacheDir, {
    name: 'debian-machine',
    inputs: { revision: 1, suite, rootSizeMiB, basePackages, products, changes },
    build: async (directory) => {
      const root = join(directory, 'root');
      await debootstrap(root, suite, basePackages);
      await customizeDebian(root, { ...changes, packages: [...changes.packages, ...products] });
      await mkdir(join(root, 'packages'), { recursive: true });
      const boot = join(root, 'boot');
      await rename(await bootFile(boot, 'vmlinuz-'), join(directory, 'kernel'));
      await rename(await bootFile(boot, 'initrd.img-'), join(directory, 'initrd'));
      await writeFileSystem(join(directory, 'root.ext4'), root, 'root', rootSizeMiB);
      await rm(root, { recursive: true });
    },
  });
}

/** Creates a disk with the Debian packages of the working tree in its folder `repository`. */
async function packagesDisk(path: string): Promise<void> {
  const folder = await buildPackages();
  try {
    await writeFileSystem(path, folder, 'packages', 512);
  } finally {
    await rm(folder, { recursive: true });
  }
}

async function writeFileSystem(path: string, root: string, label: string, sizeMiB: number): Promise<void> {
  await writeFile(path, '');
  await truncate(path, sizeMiB * 1024 * 1024);
  await run('mke2fs', ['-q', '-t', 'ext4', '-F', '-L', label, '-d', root, path], { timeout: 600_000 });
}

/** Returns the path at which the VM sees one of its empty disks. Names such as /dev/sda can change at each boot. */
export const diskPath = (name: string): string => `/dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_${name}`;

async function emptyDiskArguments(
  directory: string,
  sizesGiB: Readonly<Record<string, number>>,
): Promise<string[]> {
  const args: string[] = [];
  for (const [name, sizeGiB] of Object.entries(sizesGiB)) {
    const file = join(directory, `${name}.raw`);
    await writeFile(file, '');
    await truncate(file, sizeGiB * 2 ** 30);
    args.push('-drive', `file=${file},format=raw,if=none,id=file-${name},cache=unsafe,discard=unmap`);
    args.push('-device', `scsi-hd,drive=file-${name},id=${name},serial=${name},device_id=${name}`);
  }
  return args.length > 0 ? ['-device', 'virtio-scsi-pci', ...args] : [];
}

/** Handle to the running VM. */
export class DebianMachine {
  readonly #qemu: RawQemu;
  readonly #directory: string;
  /** URL at which the host reaches the VM's Web UI. */
  readonly url: string;

  private constructor(qemu: RawQemu, directory: string, url: string) {
    this.#qemu = qemu;
    this.#directory = directory;
    this.url = url;
  }

  /**
   * Boots the VM and waits for its guest agent. This takes a minute or two under emulation.
   * `emptyDisksGiB` adds SCSI disks with these sizes, by name. `diskPath` returns their paths in the VM.
   */
  static async boot(
    cacheDir: string,
    emptyDisksGiB: Readonly<Record<string, number>> = {},
  ): Promise<DebianMachine> {
    const image = await machineDisk(cacheDir);
    const directory = await mkdtemp('/tmp/ryokan-machine-');
    const port = await freePort();
    const packages = join(directory, 'packages.ext4');
    await packagesDisk(packages);
    const disk = (file: string) => ['-drive', `file=${file},format=raw,if=virtio,snapshot=on,cache=unsafe`];
    const qemu = await startRawQemu({
      directory,
      memory: 3072,
      args: [
        // The Debian 13 kernel panics on QEMU 7.2's emulation of cmpxchg16b. ERMS, SMAP, MPX and PKU are slow.
        ...['-cpu', 'max,-cx16,-la57,-erms,-smap,-mpx,-pku'],
        // Node.js changes page permissions all the time, and each change stalls all emulated CPUs.
        ...['-smp', '1'],
        ...['-kernel', join(image, 'kernel'), '-initrd', join(image, 'initrd')],
        // KVM on an emulated CPU is the slowest way to run guests, so only the test of KVM loads it.
        // On a busy host, udev misses systemd's timeout for disks, and the boot would end in emergency mode.
        ...[
          '-append',
          'root=/dev/vda rw console=ttyS0 mitigations=off init_on_alloc=0 norandmaps modprobe.blacklist=kvm_amd systemd.default_device_timeout_sec=1200',
        ],
        ...disk(join(image, 'root.ext4')),
        ...disk(packages),
        ...(await emptyDiskArguments(directory, emptyDisksGiB)),
        ...['-device', 'qemu-xhci'],
        ...[
          '-netdev',
          `user,id=net0,hostfwd=tcp:127.0.0.1:${port}-:8006`,
          '-device',
          'virtio-net-pci,netdev=net0',
        ],
      ],
    });
    const machine = new DebianMachine(qemu, directory, `https://127.0.0.1:${port}`);
    try {
      await machine.#waitForBoot();
    } catch (error) {
      const log = await qemu.serialLog();
      await machine.remove();
      throw new Error(`${String(error)}\n${log.slice(-3000)}`);
    }
    return machine;
  }

  /** Waits until the guest agent reports a boot ID that differs from `formerId`. */
  async #waitForBoot(formerId?: string): Promise<void> {
    const hasBooted = async () => {
      this.#qemu.assertRunning();
      return (await this.run(readBootId).catch(() => formerId)) !== formerId;
    };
    await waitFor(hasBooted, { timeout: 1200, every: 1000, what: 'the guest agent of the machine' });
  }

  /** Runs systemd's shutdown sequence and boots again. */
  async reboot(): Promise<void> {
    const bootId = await this.run(readBootId);
    await this.#qemu.command('set-action', { reboot: 'reset' });
    // The delay lets the agent respond before systemd stops it.
    await this.run('systemd-run --quiet --on-active=10 systemctl reboot');
    await this.#waitForBoot(bootId);
  }

  /**
   * Runs a shell script in the VM and returns its output. Rejects with the output if the script fails.
   * `timeout` is in seconds.
   */
  run(script: string, timeout = 120): Promise<string> {
    return runInGuest(this.#qemu.agentPath, script, timeout, agentPollIntervalMs);
  }

  /** Pulls one of the empty disks out of the running machine. */
  async unplugDisk(name: string): Promise<void> {
    await this.#qemu.command('device_del', { id: name });
  }

  async remove(): Promise<void> {
    await this.#qemu.kill();
    await rm(this.#directory, { recursive: true, force: true });
  }
}
