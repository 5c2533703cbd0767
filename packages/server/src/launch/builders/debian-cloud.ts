/**
 * Builds a cloud image or a container's files of Debian 13 from this machine's apt mirror. Debian's keys verify all packages. Their scripts
 * run as root in separate namespaces, so that their mounts and processes end with the build.
 */
import { randomUUID } from 'node:crypto';
import { chmod, mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../host/files.ts';
import { ExecError, type RunOptions, run } from '../../host/process/exec.ts';
import { BuildProgress, buildFailure, planBuild } from '../../storage/sources/templates/distribution.ts';
import { aptFailure } from './apt-download.ts';
import { type AptMirror, aptMirror, aptProxy } from './apt-mirror.ts';
import { type BuildContext, buildEnv } from './build-context.ts';
import {
  clearResolvConf,
  type FileTexts,
  installPackages,
  type RunInRoot,
  writeTexts,
} from './debian-root.ts';
import { grubDiskPackages, writeGrubDisk } from './grub-disk.ts';
import { hostDebian } from './host-debian.ts';

const suite = 'trixie';
const rootSizeMiB = 1536;
/** The tree, its file system and the disk exist at the same time. */
export const scratchBytes = 2.5 * 1024 ** 3;

const basePackages = [
  ...['systemd-sysv', 'systemd-resolved', 'dbus', 'login', 'openssh-server'],
  ...['ca-certificates', 'curl', 'iproute2', 'iputils-ping', 'less', 'nano', 'netbase', 'procps', 'tzdata'],
];

const vmPackages = [
  ...['linux-image-cloud-amd64', 'initramfs-tools', 'zstd', ...grubDiskPackages],
  ...['systemd-timesyncd', 'libpam-systemd', 'udev'],
  ...['cloud-init', 'cloud-guest-utils', 'e2fsprogs', 'qemu-guest-agent', 'sudo'],
];

/** What an image has beyond the base system. */
export interface Additions {
  readonly packages: readonly string[];
  readonly files: FileTexts;
  /** The systemd units to enable. */
  readonly units: readonly string[];
  /** The space that this needs on the disk of a VM. */
  readonly sizeMiB: number;
}

const noAdditions: Additions = { packages: [], files: {}, units: [], sizeMiB: 0 };

const append = 'console=tty0 console=ttyS0,115200';

function sourcesOf({ main, security, hasUpdates }: AptMirror): string {
  const source = (url: string, suites: string) =>
    `Types: deb\nURIs: ${url}\nSuites: ${suites}\nComponents: main\nSigned-By: /usr/share/keyrings/debian-archive-keyring.gpg\n`;
  const updates = hasUpdates ? ` ${suite}-updates` : '';
  return [source(main, suite + updates), ...(security ? [source(security, `${suite}-security`)] : [])].join(
    '\n',
  );
}

const vmFiles = (rootUuid: string): FileTexts => ({
  'etc/fstab': `UUID=${rootUuid} / ext4 errors=remount-ro 0 1\n`,
  'etc/default/grub.d/cloud.cfg': `GRUB_CMDLINE_LINUX="${append}"\nGRUB_TIMEOUT=1\n`,
  // cloud-init looks for its drive before udev loads any drivers.
  'usr/share/initramfs-tools/modules.d/cloud-init': 'virtio_pci\nvirtio_scsi\nsr_mod\nisofs\n',
  'etc/initramfs-tools/conf.d/cloud': 'RESUME=none\nFSTYPE=ext4\n',
  'etc/cloud/cloud.cfg.d/90_ryokan.cfg': `datasource_list: [NoCloud, ConfigDrive, OpenNebula, None]
apt:
  preserve_sources_list: true
locale: false
system_info:
  network:
    renderers: [networkd]
    activators: [networkd]
`,
  // Without KVM, udev can miss the default of 90 s.
  'etc/systemd/system.conf.d/device-timeout.conf': '[Manager]\nDefaultDeviceTimeoutSec=600\n',
});

/** Returns the path of a qcow2 image in `work`, an empty folder that only root can enter. */
export async function buildDebianCloudImage(
  work: string,
  context: BuildContext,
  additions = noAdditions,
): Promise<string> {
  const { step, signal } = context;
  const rootUuid = randomUUID();
  const packages = [...vmPackages, ...additions.packages];
  const files = { ...vmFiles(rootUuid), ...additions.files };
  const { root, runInRoot } = await buildDebianRoot(work, { ...additions, packages, files }, context);

  step?.(0.9, msg`[imageBuild.writing] writing the image`);
  const [raw, image] = [join(work, 'debian.raw'), join(work, 'debian.qcow2')];
  const disk = { path: raw, root, rootUuid, rootSizeMiB: rootSizeMiB + additions.sizeMiB, append };
  await writeGrubDisk(disk, runInRoot, signal);
  await run('qemu-img', ['convert', '-f', 'raw', '-O', 'qcow2', raw, image], { signal });
  for (const path of [root, raw]) await rm(path, { recursive: true });
  return image;
}

/** Installs a system without a kernel in a folder of `work`. */
export async function buildDebianRoot(work: string, additions: Additions, context: BuildContext) {
  const { step, signal } = context;
  const mirror = await aptMirror(hostDebian().suite);
  if (!mirror)
    throw new RyokanError(
      'state',
      msg`[imageBuild.noMirror] the apt sources of this node have no HTTP or HTTPS mirror of Debian. Add one, and repeat the action`,
    );
  const proxy = (await aptProxy(mirror.main)) ?? context.proxy;
  const env = { ...buildEnv({ proxy }), ...(proxy === 'DIRECT' ? { http_proxy: '', https_proxy: '' } : {}) };
  const options = { env, signal, waitForExitOnAbort: true, umask: 0o022 };
  const root = join(work, 'root');

  step?.(0, msg`[imageBuild.bootstrapping] installing the base system of Debian from ${mirror.main}`);
  await bootstrap(root, mirror.main, options, context);
  await rm(join(root, 'etc/apt/sources.list'), { force: true });
  await writeTexts(root, { 'etc/apt/sources.list.d/debian.sources': sourcesOf(mirror), ...additions.files });
  step?.(0.3, msg`[templates.installingPackages] installing packages`);
  await install(root, additions, options, context);
  await removeIdentity(root);
  return { root, runInRoot: inRoot(root, options) };
}

const namespaces = ['--mount', '--pid', '--ipc', '--uts', '--fork', '--kill-child'];

const inRoot =
  (root: string, options: RunOptions): RunInRoot =>
  (program, args) =>
    run('unshare', [...namespaces, `--root=${root}`, '--mount-proc', '--', program, ...args], options);

async function bootstrap(root: string, mirror: string, options: RunOptions, context: BuildContext) {
  const host = { id: 'debian', codename: suite, arch: 'amd64', suites: new Set([suite]), mirror };
  const plan = planBuild({ storage: '', distribution: 'debian' }, host, '');
  const progress = new BuildProgress();
  const lines: string[] = [];
  const onLine = (line: string) => {
    lines.push(line);
    context.log?.(line);
    const state = progress.parseLine(line);
    if (state) context.progress?.(state.fraction / 3, state.note);
  };
  await mkdir(root);
  await chmod(root, 0o755);
  const args = ['--variant=minbase', '--force-check-gpg', `--keyring=${plan.keyring}`, suite, root, mirror];
  await run('unshare', [...namespaces, '--mount-proc', '--', '/usr/sbin/debootstrap', ...args], {
    ...options,
    onLine,
  }).catch((cause: unknown) => {
    if (!(cause instanceof ExecError) || context.signal?.aborted) throw cause;
    throw new RyokanError('failed', buildFailure(plan, lines), { cause });
  });
}

/** The files with which apt in the new system reaches the mirror as apt on this machine does. */
const networkFiles = { 'etc/hosts': '/etc/hosts', 'tmp/authorities': '/etc/ssl/certs/ca-certificates.crt' };

async function install(
  root: string,
  { packages, units }: Additions,
  options: RunOptions,
  { log, progress, signal }: BuildContext,
): Promise<void> {
  for (const [name, source] of Object.entries(networkFiles))
    await writeTexts(root, { [name]: readTextIfPresent(source) ?? '' });
  let [total, done] = [1, 0];
  const onLine = (line: string) => {
    log?.(line);
    const count = /^\d+ upgraded, (\d+) newly installed/.exec(line)?.[1];
    // Each package is downloaded, unpacked and configured.
    if (count) [total, done] = [3 * Number(count), 0];
    if (total > 1 && /^(?:Get:|Unpacking |Setting up )/.test(line))
      progress?.(0.35 + 0.55 * Math.min(1, ++done / total), line);
  };
  const runInRoot = inRoot(root, { ...options, onLine });
  const aptOptions = [
    ...['Acquire::https::CaInfo=/tmp/authorities', 'Acquire::Languages=none', 'Acquire::Retries=3'],
    // An interrupted build is discarded, so it needs no fsync.
    ...['DPkg::Options::=--force-unsafe-io', 'DPkg::Use-Pty=0'],
  ].map((option) => `--option=${option}`);
  try {
    await runInRoot('apt-get', [...aptOptions, 'update', '--error-on=any']);
    // debootstrap knows no security updates. This comes first, because systemd-resolved replaces resolv.conf.
    await runInRoot('apt-get', [...aptOptions, '-y', 'upgrade']);
    await installPackages(root, runInRoot, [...basePackages, ...packages], aptOptions);
  } catch (cause) {
    const isDownload = cause instanceof ExecError && !cause.stderr.includes('Sub-process');
    throw isDownload && !signal?.aborted ? aptFailure(cause) : cause;
  }
  await runInRoot('systemctl', ['enable', 'systemd-networkd.service', ...units]);
}

/** Removes what belongs to this machine, and what each guest must generate for itself. */
async function removeIdentity(root: string): Promise<void> {
  const generated = [
    ...(await readdir(join(root, 'etc/ssh')))
      .filter((name) => name.startsWith('ssh_host_'))
      .map((name) => `etc/ssh/${name}`),
    ...['var/lib/dbus/machine-id', 'var/lib/systemd/random-seed', 'var/lib/apt/lists', 'tmp/authorities'],
  ];
  for (const name of generated) await rm(join(root, name), { recursive: true, force: true });
  await clearResolvConf(root);
  await writeTexts(root, {
    'etc/machine-id': '',
    'etc/hostname': 'debian\n',
    'etc/hosts': '127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n',
    'etc/locale.conf': 'LANG=C.UTF-8\n',
  });
}
