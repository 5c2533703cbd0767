/**
 * A small Debian VM with its own kernel, for features that the host kernel may lack: device mapper, ZFS and
 * network file systems. It boots in seconds without systemd, mounts the host's file system and runs tests
 * from the checkout.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, readdir, rename, rm, truncate, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { build } from 'esbuild';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { bootFile } from '../../../packages/server/src/launch/builders/debian-root.ts';
import { cachedAsset } from '../images/asset-cache.ts';
import { cloudKernel, debianMirror, hostDebian } from '../images/debian-packages.ts';
import { projectRoot } from '../node/node.ts';
import { waitFor } from '../node/wait.ts';
import { guestAgent, runInGuest } from '../vm/guest-agent.ts';
import { type RawQemu, startRawQemu } from '../vm/raw-qemu.ts';

const { suite } = hostDebian;
const rootSizeMiB = 4096;

const packages = [
  ...['udev', 'kmod', 'qemu-guest-agent', 'iproute2', 'procps', 'libstdc++6', 'linux-image-cloud-amd64'],
  // Storage backends under test, and the servers that the network storages need.
  ...['lvm2', 'thin-provisioning-tools', 'qemu-utils', 'gdisk', 'e2fsprogs', 'xfsprogs', 'smartmontools'],
  ...['netbase', 'nfs-common', 'nfs-kernel-server', 'cifs-utils', 'samba', 'smbclient', 'open-iscsi', 'tgt'],
];
/** ZFS tools and the sources for building its kernel modules. */
const zfsPackages = ['zfs-dkms', 'linux-headers-cloud-amd64', 'zfsutils-linux'];

const init = `#!/bin/bash
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mkdir -p /dev/pts /dev/shm
mount -t devpts pts /dev/pts
mount -t tmpfs run /run
mount -t tmpfs tmp /tmp
mkdir -p /run/lock /run/lvm
for module in virtio_pci virtio_console virtio_blk virtiofs dm_mod; do modprobe $module; done
/lib/systemd/systemd-udevd --daemon
udevadm trigger --action=add --subsystem-match=block --subsystem-match=virtio-ports
udevadm settle --timeout=20
ip link set lo up
mount -t virtiofs host /host
# The kernel hands on what it does not know.
mkdir -p "$checkout"
mount --bind "/host$checkout" "$checkout"
exec qemu-ga -p /dev/virtio-ports/org.qemu.guest_agent.0 -t /run
`;

/**
 * Builds the image or returns it from the cache. A build needs root, takes about five minutes and downloads
 * 400 MB.
 */
export async function labImage(cacheDir: string): Promise<string> {
  const kernel = await cloudKernel();
  return cachedAsset(cacheDir, {
    name: 'kernel-lab',
    inputs: { revision: 1, suite, rootSizeMiB, packages, zfsPackages, init, kernel: kernel.version },
    async build(directory) {
      const root = join(directory, 'root');
      const mirror = (await debianMirror()) ?? 'http://deb.debian.org/debian';
      await run('debootstrap', ['--variant=minbase', '--components=main,contrib', suite, root, mirror], {
        timeout: 1_200_000,
      });
      await writeFile(join(root, 'usr/sbin/policy-rc.d'), '#!/bin/sh\nexit 101\n');
      await chmod(join(root, 'usr/sbin/policy-rc.d'), 0o755);
      const install = ['apt-get', '-y', '--no-install-recommends', 'install'];
      await runInChroot(root, [...install, ...packages]);
      await runInChroot(root, [...install, ...zfsPackages]);
      await runInChroot(root, ['apt-get', 'clean']);
      await writeFile(join(root, 'lab-init'), init);
      await chmod(join(root, 'lab-init'), 0o755);
      await mkdir(join(root, 'host'));
      await rename(await bootFile(join(root, 'boot'), 'vmlinuz-'), join(directory, 'kernel'));
      const image = join(directory, 'root.ext4');
      await writeFile(image, '');
      await truncate(image, rootSizeMiB * 1024 * 1024);
      await run('mke2fs', ['-q', '-t', 'ext4', '-F', '-d', root, image], { timeout: 600_000 });
      await rm(root, { recursive: true });
    },
  });
}

function runInChroot(root: string, command: readonly string[]): Promise<unknown> {
  const env = {
    ...process.env,
    PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
    LC_ALL: 'C.UTF-8',
    DEBIAN_FRONTEND: 'noninteractive',
  };
  return run('chroot', [root, ...command], { timeout: 1_800_000, env });
}

/**
 * Compiles the ZFS modules for the image's kernel, in a copy of the image. This takes about three minutes on
 * two CPUs.
 */
async function zfsModules(cacheDir: string, image: string): Promise<string> {
  return cachedAsset(cacheDir, {
    name: 'zfs-modules',
    inputs: { revision: 1, image },
    async build(directory) {
      const copy = join(directory, 'root.ext4');
      const root = join(directory, 'root');
      await mkdir(root);
      await run('cp', ['--sparse=always', join(image, 'root.ext4'), copy]);
      await run('mount', ['-o', 'loop', copy, root]);
      try {
        const [release = ''] = await readdir(join(root, 'lib/modules'));
        const source = (await readdir(join(root, 'usr/src'))).find((name) => name.startsWith('zfs-')) ?? '';
        await run('mount', ['-t', 'proc', 'proc', join(root, 'proc')]);
        await runInChroot(root, ['dkms', 'install', '-k', release, source.replace('-', '/')]);
        const built = join(root, 'lib/modules', release, 'updates/dkms');
        await run('cp', ['-r', built, join(directory, 'modules')]);
      } finally {
        await run('umount', ['--recursive', root]);
      }
      await rm(copy);
      await rm(root, { recursive: true });
    },
  });
}

/** Mount point in the lab VM of the root file system that `systemScript` sets up. */
const systemRoot = '/system';

/**
 * Returns a shell script that prepares the host's root file system for use with the lab kernel. The script
 * mounts an overlay with its writable layer on `disk`, so changes survive a reboot. `packages` is an optional
 * tar archive with extra files for the overlay.
 */
export const systemScript = (disk: string, packages?: string): string => `
modprobe -a overlay 8021q bonding openvswitch bridge veth nf_tables nf_conntrack
blkid ${disk} || mkfs.ext4 -q ${disk}
mkdir -p /layer ${systemRoot}
mount ${disk} /layer
mkdir -p /layer/upper /layer/work
${packages ? `tar -x -C /layer/upper -f /host${packages}` : ''}
mount -t overlay overlay -o lowerdir=/host,upperdir=/layer/upper,workdir=/layer/work ${systemRoot}
for name in proc sys dev; do mount --rbind /$name ${systemRoot}/$name; done
mount -t tmpfs run ${systemRoot}/run
mkdir -p ${systemRoot}/run/lock ${systemRoot}/lib/modules
mount --bind /lib/modules ${systemRoot}/lib/modules`;

/**
 * Returns a shell command that runs a bundle from test/lab/inside, chrooted into the root that `systemScript`
 * sets up.
 */
export const commandInSystem = (program: string, only: string): string =>
  `chroot ${systemRoot} sh -c ${quoted(
    // The commands of a node look for Node.js in the PATH.
    `cd ${projectRoot} && PATH=${dirname(process.execPath)}:$PATH RYOKAN_TEST_CHECKOUT=${projectRoot} ${process.execPath} ${program} '${only}'`,
  )}`;

const raw = (path: string): string => `format=raw,file.driver=file,file.filename=${path}`;

const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

/**
 * Bundles a file of test/lab/inside with all its imports and returns the bundle's path. `name` has no
 * extension.
 */
export async function bundleInside(name: string): Promise<string> {
  const outfile = join(projectRoot, 'test-output', `${name}.mjs`);
  await build({
    entryPoints: [join(projectRoot, 'test/lab/inside', `${name}.ts`)],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    logLevel: 'warning',
    // These packages contain native binaries and cannot be bundled.
    external: ['koffi'],
    alias: { vitest: join(projectRoot, 'test/lab/inside/small-runner.ts') },
    // Bundled CommonJS packages need `require`.
    banner: {
      js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);",
    },
  });
  return outfile;
}

/**
 * Compiles quick-fork.c, a preload library that makes `fork` behave like `vfork` for Node.js in a lab. In a
 * lab, most of the cost of spawning a process comes from copying the memory map.
 */
export async function buildQuickFork(): Promise<string> {
  const built = join(projectRoot, 'test-output/quick-fork.so');
  const source = join(projectRoot, 'test/support/lab/quick-fork.c');
  await mkdir(dirname(built), { recursive: true });
  await run('gcc', ['-O2', '-shared', '-fPIC', '-o', built, source]);
  return built;
}

/** virtiofsd is part of the QEMU packages in Debian 12, and a separate package in later releases. */
const virtiofsd = ['/usr/lib/qemu/virtiofsd', '/usr/libexec/virtiofsd'].find((path) => existsSync(path));

export class KernelLab {
  private constructor(
    private readonly qemu: RawQemu,
    private readonly files: ChildProcess,
    private readonly directory: string,
  ) {}

  /** Boots the lab VM. `disks` lists the sizes in GiB of the empty disks /dev/vda, /dev/vdb, … */
  static async boot(cacheDir: string, disks: readonly number[]): Promise<KernelLab> {
    const image = await labImage(cacheDir);
    const directory = await mkdtemp('/tmp/ryokan-kernel-lab-');
    const socket = join(directory, 'files');
    if (!virtiofsd) throw new Error('virtiofsd is missing');
    const share = ['-o', 'source=/', '-o', 'sandbox=chroot', '-o', 'cache=always'];
    const files = spawn(virtiofsd, [`--socket-path=${socket}`, ...share], { stdio: 'ignore' });
    await waitFor(() => existsSync(socket), { timeout: 10, what: 'virtiofsd' });
    const drives: string[] = [];
    for (const [index, size] of disks.entries()) {
      const path = join(directory, `disk-${index}`);
      await writeFile(path, '');
      await truncate(path, size * 1024 ** 3);
      const drive = `id=disk${index},if=none,file=${path},format=raw,cache=unsafe,discard=unmap`;
      drives.push('-drive', drive, '-device', `virtio-blk-pci,drive=disk${index},serial=LAB${index}`);
    }
    const memory = 2048;
    const qemu = await startRawQemu({
      directory,
      memory,
      args: [
        ...['-object', `memory-backend-memfd,id=memory,size=${memory}M,share=on`],
        ...['-machine', 'pc,memory-backend=memory'],
        ...['-kernel', join(image, 'kernel')],
        ...[
          '-append',
          `console=ttyS0 root=/dev/nvme0n1 rw quiet mitigations=off init=/lab-init checkout=${projectRoot}`,
        ],
        // Locking is off because the image is never written to and other labs open it at the same time.
        ...[
          '-drive',
          `id=root,if=none,file.locking=off,snapshot=on,cache=unsafe,${raw(join(image, 'root.ext4'))}`,
        ],
        ...['-device', 'nvme,serial=root,drive=root'],
        ...['-chardev', `socket,id=files,path=${socket}`],
        ...['-device', 'vhost-user-fs-pci,chardev=files,tag=host'],
        // Two NICs that look physical to the guest and are connected to each other.
        ...[1, 2].flatMap((number) => [
          ...['-netdev', `hubport,id=net${number},hubid=1`],
          ...['-device', `virtio-net-pci,netdev=net${number},mac=52:54:00:00:00:0${number}`],
        ]),
        ...drives,
      ],
    });
    const lab = new KernelLab(qemu, files, directory);
    try {
      await lab.#isUp();
    } catch (error) {
      const log = await qemu.serialLog();
      await lab.remove();
      throw new Error(`${String(error)}\n${log.slice(-3000)}`);
    }
    return lab;
  }

  async #isUp(): Promise<void> {
    const agentResponds = () =>
      guestAgent(this.qemu.agentPath, 'guest-ping').then(
        () => true,
        () => undefined,
      );
    await waitFor(agentResponds, { timeout: 600, every: 300, what: 'the agent of the lab' });
  }

  /**
   * Runs a shell script in the lab VM and returns its output. Rejects with the output if the script fails.
   * `timeout` is in seconds.
   */
  run(script: string, timeout = 600): Promise<string> {
    return runInGuest(this.qemu.agentPath, `export PATH=/usr/sbin:/usr/bin:/sbin:/bin\n${script}`, timeout);
  }

  /**
   * Runs a test file of test/lab/inside with the host's Node.js and returns its output. The output is also
   * streamed to test-output/NAME.log. `only` filters tests by name, and `timeout` is in seconds.
   */
  async runTests(
    name: string,
    options: { readonly only?: string; readonly timeout: number },
  ): Promise<string> {
    const outfile = await bundleInside(`${name}.test`);
    const quickFork = await buildQuickFork();
    const files = `RYOKAN_NETWORK_STORAGE=${join(projectRoot, 'dist/network-storage.js')}`;
    const program = `${files} RYOKAN_STORAGE_PATIENCE=20 LD_PRELOAD=${quickFork}`;
    const { only = '' } = options;
    const node = `${program} /host${process.execPath} ${outfile} '${only}'`;
    const log = join(projectRoot, 'test-output', `${name}.log`);
    return this.run(`set -o pipefail; cd ${projectRoot} && ${node} 2>&1 | tee ${log}`, options.timeout);
  }

  /** Installs and loads the ZFS modules in the guest. */
  async addZfs(cacheDir: string): Promise<void> {
    const modules = join(await zfsModules(cacheDir, await labImage(cacheDir)), 'modules');
    const target = '/lib/modules/$(uname -r)/updates';
    await this.run(`mkdir -p ${target} && cp -r /host${modules} ${target}/zfs && depmod && modprobe zfs`);
  }

  async remove(): Promise<void> {
    await this.qemu.kill();
    this.files.kill();
    await rm(this.directory, { recursive: true, force: true });
  }
}
