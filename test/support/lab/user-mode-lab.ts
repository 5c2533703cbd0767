/**
 * Runs the system from kernel-lab.ts on User-Mode Linux, a kernel that runs as a host process. User-Mode
 * Linux needs no virtualization and executes programs natively. File server tests therefore run ten times
 * faster than on an emulated CPU. LVM tests gain less, because spawning processes is the most expensive
 * operation on this kernel. The kernel has device mapper and the NFS, CIFS and iSCSI clients and servers. It
 * has no ZFS and only one CPU.
 */
import { appendFileSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm, symlink, truncate, writeFile } from 'node:fs/promises';
import { cpus } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { cachedAsset } from '../images/asset-cache.ts';
import { projectRoot } from '../node/node.ts';
import { buildQuickFork, bundleInside, labImage } from './kernel-lab.ts';

/**
 * Returns the directory of the unpacked Debian package, which contains usr/bin/linux.uml and
 * usr/lib/uml/modules.
 */
export async function userModeKernel(cacheDir: string): Promise<string> {
  const show = await run('apt-cache', ['show', '--no-all-versions', 'user-mode-linux']);
  const version = /^Version: (.*)$/m.exec(show.stdout)?.[1] ?? '';
  return cachedAsset(cacheDir, {
    name: 'user-mode-linux',
    inputs: { revision: 1, version },
    async build(directory) {
      await run('apt-get', ['download', `user-mode-linux=${version}`], { cwd: directory, timeout: 120_000 });
      const file = (await readdir(directory)).find((name) => name.endsWith('.deb')) ?? '';
      await run('dpkg-deb', ['-x', join(directory, file), directory]);
      await rm(join(directory, file));
    },
  });
}

/** Marker printed just before the script's exit code. */
const exitCodeMarker = 'The script ended with exit code ';

/** Returns the init script of the system. It mounts the host's file system at /host. */
const init = (kernel: string, script: string) => `
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root
mount -t proc proc /proc
mount -t sysfs sys /sys
mkdir -p /dev/pts /dev/shm
mount -t devpts pts /dev/pts
mount -t tmpfs run /run
mount -t tmpfs tmp /tmp
mkdir -p /run/lock /run/lvm
mount -t hostfs -o / none /host
modules=/lib/modules/$(uname -r)
mkdir -p $modules '${projectRoot}'
mount --bind "/host${kernel}/usr/lib/uml/modules/$(uname -r)" $modules
mount --bind '/host${projectRoot}' '${projectRoot}'
modprobe -a dm_mod dm_thin_pool dm_snapshot
# Five hundred terminals of an old kind, at which LVM looks each time.
rm -f /dev/[pt]ty[a-z]?
/lib/systemd/systemd-udevd --daemon 2>/dev/null
udevadm trigger --action=add --subsystem-match=block
udevadm settle --timeout=20
ip link set lo up
(
cd '${projectRoot}'
${script}
) > /dev/console 2>&1
echo "${exitCodeMarker}$?" > /dev/console
echo o > /proc/sysrq-trigger
sleep 60
`;

export interface UserModeOptions {
  /**
   * Disks that appear as /dev/ubdb, /dev/ubdc and so on. Each entry is either the size in GiB of an empty
   * temporary disk or the path of a persistent image.
   */
  readonly disks: readonly (number | string)[];
  /** Names the disks /dev/xvdb and so on. Neither GRUB nor the node's list of disks knows the usual names. */
  readonly hasXenNames?: boolean;
  /** Timeout in seconds. */
  readonly timeout: number;
  /** Called for each line of output as it arrives. */
  readonly onLine?: (line: string) => void;
}

/** Boots the system, runs a shell script in it and powers it off. Returns the script's output. */
export async function runInUserMode(
  cacheDir: string,
  script: string,
  options: UserModeOptions & { readonly imageFolder?: string },
): Promise<string> {
  const kernel = await userModeKernel(cacheDir);
  const image = options.imageFolder ?? (await labImage(cacheDir));
  return runKernel(kernel, options, async (folder) => {
    const steps = init(kernel, script);
    // The shell reads the init script from a block device, so pad the script to whole sectors.
    const first = join(folder, 'init');
    await writeFile(first, steps.padEnd(Math.ceil(Buffer.byteLength(steps) / 512) * 512, '\n'));
    const last = options.disks.length + 1;
    const prefix = options.hasXenNames ? '/dev/xvd' : '/dev/ubd';
    return [
      ...[`ubd0=${join(folder, 'root')},${join(image, 'root.ext4')}`, `ubd${last}=${first}`],
      ...[`root=${prefix}a`, 'rw', 'init=/bin/bash', '--', `${prefix}${String.fromCharCode(97 + last)}`],
    ];
  });
}

/** The kernel has no option for the names of its disks, so this replaces their format string. */
async function copyWithXenNames(program: string, copy: string): Promise<string> {
  const bytes = await readFile(program);
  bytes.write('xvd', bytes.indexOf('ubd%c\0'));
  await writeFile(copy, bytes, { mode: 0o755 });
  return copy;
}

/** Returns the least busy CPU that this process may use, so that two labs do not share one. */
async function idlestCpu(): Promise<number> {
  const [, mask = '1'] = /^Cpus_allowed:\s*(\S+)/m.exec(await readFile('/proc/self/status', 'utf8')) ?? [];
  const allowed = BigInt(`0x${mask.replaceAll(',', '')}`);
  const before = cpus();
  await sleep(300);
  const idleMs = cpus().map(({ times }, cpu) =>
    (allowed >> BigInt(cpu)) & 1n ? times.idle - (before[cpu]?.times.idle ?? 0) : -1,
  );
  return idleMs.indexOf(Math.max(...idleMs));
}

/**
 * Runs the kernel and returns its output. `prepare` returns the kernel arguments that select the root file
 * system and init.
 */
async function runKernel(
  kernel: string,
  { disks, hasXenNames, timeout, onLine = () => {} }: UserModeOptions,
  prepare: (folder: string) => Promise<readonly string[]>,
): Promise<string> {
  const folder = await mkdtemp('/tmp/ryokan-user-mode-');
  try {
    const drives: string[] = [];
    for (const [index, size] of disks.entries()) {
      const path = typeof size === 'string' ? size : join(folder, `disk-${index}`);
      if (typeof size === 'number') {
        await writeFile(path, '');
        await truncate(path, size * 1024 ** 3);
      }
      drives.push(`ubd${index + 1}=${path}`);
    }
    const args = [
      ...['mem=1536M', ...drives, 'quiet', 'con=null', 'con0=null,fd:1', `uml_dir=${folder}`],
      // The kernel can lose a timer interrupt. Unlike a periodic timer, a one-shot timer then never fires again.
      ...['nohz=off', 'highres=off'],
      ...(await prepare(folder)),
    ];
    const env = { ...process.env, TMPDIR: '/dev/shm' };
    const original = join(kernel, 'usr/bin/linux.uml');
    const program = hasXenNames ? await copyWithXenNames(original, join(folder, 'linux.uml')) : original;
    const lines: string[] = [];
    const collectLine = (line: string) => {
      lines.push(line);
      onLine(line);
    };
    const options = { timeout: timeout * 1000, env, onLine: collectLine };
    // --pdeathsig takes effect when the test process exits for any reason. The PID namespace extends that to the
    // kernel's helper processes, which lock the images. setsid is PID 1, because PID 1 ignores most signals.
    const supervisors = [
      '--pdeathsig',
      'KILL',
      'unshare',
      '--pid',
      '--kill-child',
      'setsid',
      '--fork',
      '--wait',
    ];
    // The kernel and its processes take turns at every system call, which is much faster on one CPU.
    const pinned = ['taskset', '--cpu-list', String(await idlestCpu()), program];
    await run('setpriv', [...supervisors, ...pinned, ...args], options).catch((error: unknown) => {
      // Some kernels abort after powering off.
      if (!lines.some((line) => line.startsWith(exitCodeMarker))) throw error;
    });
    const [output = '', code] = lines.join('\n').split(exitCodeMarker);
    if (!code?.startsWith('0')) throw new Error(output);
    return output;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/**
 * Runs the test file `name` from test/lab/inside on User-Mode Linux, with the host's file system as a
 * read-only root. This boots in a second and needs no image. `modules` names further kernel modules to load.
 */
export async function runTestsOnHostRoot(
  cacheDir: string,
  name: string,
  options: UserModeOptions & { readonly modules?: readonly string[] },
): Promise<string> {
  const kernel = await userModeKernel(cacheDir);
  const program = await bundleInside(`${name}.test`);
  const quickFork = await buildQuickFork();
  return runKernel(kernel, options, async (folder) => {
    const modules = join(folder, 'lib/modules');
    await mkdir(dirname(modules), { recursive: true });
    await symlink(join(kernel, 'usr/lib/uml/modules'), modules);
    const script = join(folder, 'init');
    const first = `export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/run TMPDIR=/run LVM_SYSTEM_DIR=/run/lvm
export RYOKAN_NETWORK_STORAGE='${join(projectRoot, 'dist/network-storage.js')}'
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t tmpfs run /run
mkdir -p /run/lock /run/lvm
modprobe -d '${folder}' -a dm_mod dm_thin_pool dm_snapshot ${options.modules?.join(' ') ?? ''}
rm -f /dev/[pt]ty[a-z]?
cd '${projectRoot}'
LD_PRELOAD='${quickFork}' '${process.execPath}' '${program}' > /dev/console 2>&1
echo "${exitCodeMarker}$?" > /dev/console
echo o > /proc/sysrq-trigger
sleep 60
`;
    await writeFile(script, first);
    return ['root=/dev/root', 'rootfstype=hostfs', 'rootflags=/', 'ro', 'init=/bin/bash', '--', script];
  });
}

/**
 * Runs a test file from test/lab/inside on User-Mode Linux, like `KernelLab.runTests`. The output is also
 * streamed to test-output/NAME-ONLY.log.
 */
export async function runTestsInUserMode(
  cacheDir: string,
  name: string,
  only: string,
  options: UserModeOptions,
): Promise<string> {
  const program = await bundleInside(`${name}.test`);
  await bundleInside('driver-process');
  const disks = options.disks.map((_, index) => `/dev/ubd${String.fromCharCode(98 + index)}`).join(' ');
  const log = join(projectRoot, 'test-output', `${name}-${only.trim().replace(/\W+/g, '-')}.log`);
  await writeFile(log, '');
  const quickFork = await buildQuickFork();
  const script = `export RYOKAN_NETWORK_STORAGE='${join(projectRoot, 'dist/network-storage.js')}'
# QEMU's NFS client, which the system itself does not have.
cp -n /host/usr/lib/x86_64-linux-gnu/libnfs.so.* /usr/lib/x86_64-linux-gnu/
export QEMU_MODULE_DIR=/host/usr/lib/x86_64-linux-gnu/qemu
export RYOKAN_STORAGE_PATIENCE=4 LAB_DISKS='${disks}'
LD_PRELOAD='${quickFork}' /host${process.execPath} '${program}' '${only}'`;
  return runInUserMode(cacheDir, script, { ...options, onLine: (line) => appendFileSync(log, `${line}\n`) });
}
