/** Finds missing Debian packages and installs them non-interactively. */
import { readFileSync } from 'node:fs';
import { symlink, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { note, Problem } from '@ryokan/admin/terminal.ts';
import { errorCode, readTextIfPresent } from '@ryokan/server/host/files.ts';
import { ExecError, run } from '@ryokan/server/host/process/exec.ts';

/** How long to wait for another apt process to release its lock. */
const lockTimeoutMs = 120_000;

/**
 * Reads a package list and returns the packages for a Debian release. The file has one entry per line, and
 * `#` starts a comment.
 */
export function readPackageList(path: string, release: string = debianRelease()): string[] {
  return readAlternatives(path, release).flatMap((names) => names.slice(0, 1));
}

/** Like `readPackageList`, but returns all packages that satisfy each entry, the preferred one first. */
export function readAlternatives(path: string, release: string = debianRelease()): string[][] {
  return readFileSync(path, 'utf8')
    .split('\n')
    .map((line) => alternativesFor(line.replace(/#.*/, '').trim(), release))
    .filter((names) => names.length > 0);
}

/**
 * Returns the packages of an entry such as `a [12] | b | c` that apply to a release. A package that is marked
 * with the release is the only choice there.
 */
export function alternativesFor(entry: string, release: string): string[] {
  const parsed = entry.split('|').map((alternative) => /^(\S+)(?: \[(\d+)\])?$/.exec(alternative.trim()));
  const marked = (mark: string | undefined) =>
    parsed.flatMap((match) => (match?.[1] !== undefined && match[2] === mark ? [match[1]] : []));
  return marked(release).length > 0 ? marked(release) : marked(undefined);
}

/**
 * Like `readPackageList`, but prefers an alternative that is installed. Alternatives can conflict, as busybox
 * and busybox-static do, and no package is ever removed.
 */
export async function choosePackages(path: string): Promise<string[]> {
  const entries = readAlternatives(path);
  const missing = new Set(await missingPackages(entries.flat()));
  return entries.flatMap((names) => names.find((name) => !missing.has(name)) ?? names.slice(0, 1));
}

/** Services that Ryokan does not use, by the package that would start them. A node runs its own instances. */
export const unusedServices: Readonly<Record<string, readonly string[]>> = {
  'etcd-server': ['etcd.service'],
  // lxc.service would wait 30 s at each boot for the bridge of lxc-net. apparmor.service loads the same profiles.
  lxc: ['lxc.service', 'lxc-net.service', 'lxc-monitord.service'],
  // A dependency of skopeo recommends this package.
  netavark: [
    'netavark-dhcp-proxy.service',
    'netavark-dhcp-proxy.socket',
    'netavark-firewalld-reload.service',
  ],
  ulogd2: ['ulogd2.service', 'ulogd.service'],
};

/**
 * Returns the release number, such as `12`. It is empty for Debian testing and other distributions, which get
 * the packages of the newest release.
 */
export function debianRelease(): string {
  const text = readTextIfPresent('/etc/os-release') ?? '';
  return /^VERSION_ID="?(\d+)"?$/m.exec(text)?.[1] ?? '';
}

/** Returns the packages in `names` that are not fully installed, using a single dpkg-query call. */
export async function missingPackages(names: readonly string[]): Promise<string[]> {
  if (names.length === 0) return [];
  // biome-ignore lint/suspicious/noTemplateCurlyInString: these placeholders are expanded by dpkg-query
  const format = '--showformat=${db:Status-Status} ${Package}\\n';
  // Exit code 1 only means that dpkg does not know some of the packages.
  const { stdout } = await run('dpkg-query', ['--show', format, ...names], { okCodes: [0, 1] });
  const installed = new Set(
    stdout
      .split('\n')
      .filter((line) => line.startsWith('installed '))
      .map((line) => line.slice('installed '.length)),
  );
  return names.filter((name) => !installed.has(name));
}

/**
 * Installs the missing packages in `names` and returns them. Uses neither apt nor the network if none is
 * missing. Throws a `Problem` with apt's error output on failure.
 */
export async function ensurePackages(names: readonly string[]): Promise<string[]> {
  return install(await missingPackages(names));
}

async function install(missing: readonly string[]): Promise<string[]> {
  if (missing.length === 0) return [];
  if (process.getuid?.() !== 0) {
    throw new Problem(`Debian packages are missing and only root can install them: ${missing.join(' ')}`);
  }
  note(`installing Debian packages: ${missing.join(' ')}`);
  if (missing.includes('lxc')) await disableLxcBridge();
  for (const unit of missing.flatMap((name) => unusedServices[name] ?? [])) await maskService(unit);
  try {
    await aptInstall(missing);
  } catch {
    // The most common cause is missing or outdated package lists, so update them and retry.
    try {
      await apt(['update', '-q']);
      await aptInstall(missing);
    } catch (error) {
      throw new Problem(`apt-get could not install ${missing.join(' ')}: ${lastLines(error)}`);
    }
  }
  return [...missing];
}

/**
 * By default, the lxc package creates the bridge lxcbr0 with addresses and DHCP on every boot. Disable that,
 * because containers use the node's bridges and the installer must not change the node's network on its own.
 * An existing config file is left as the administrator set it.
 */
async function disableLxcBridge(): Promise<void> {
  const text = '# Written by Ryokan: containers use the bridges of the node.\nUSE_LXC_BRIDGE="false"\n';
  await writeFile('/etc/default/lxc-net', text, { flag: 'wx' }).catch((error: unknown) => {
    if (errorCode(error) !== 'EEXIST') throw error;
  });
}

/** Masks a service in the same way as systemctl does, so that its package cannot start it. */
async function maskService(unit: string): Promise<void> {
  await symlink('/dev/null', `/etc/systemd/system/${unit}`).catch((error: unknown) => {
    // ENOENT means that systemd is not installed.
    if (!['EEXIST', 'ENOENT'].includes(errorCode(error))) throw error;
  });
}

function aptInstall(names: readonly string[]): Promise<unknown> {
  return apt(['install', '-y', '-q', '--no-remove', '--no-install-recommends', ...names]);
}

/** Runs apt-get, waiting for any other apt process such as unattended upgrades to finish. */
async function apt(args: readonly string[]): Promise<unknown> {
  for (const end = Date.now() + lockTimeoutMs; ; await sleep(1000)) {
    try {
      return await runApt(args);
    } catch (error) {
      // apt waits for the dpkg lock by itself, but not for the lock on the package lists.
      const isLocked = error instanceof ExecError && /Could not get lock|Unable to lock/.test(error.stderr);
      if (!isLocked || Date.now() > end) throw error;
    }
  }
}

function runApt(args: readonly string[]): Promise<unknown> {
  // Keep config files that were modified locally.
  const options = [
    `DPkg::Lock::Timeout=${lockTimeoutMs / 1000}`,
    'Dpkg::Options::=--force-confdef',
    'Dpkg::Options::=--force-confold',
  ];
  return run('apt-get', [...options.flatMap((option) => ['-o', option]), ...args], {
    env: { ...process.env, LC_ALL: 'C.UTF-8', DEBIAN_FRONTEND: 'noninteractive' },
  });
}

function lastLines(error: unknown): string {
  if (!(error instanceof ExecError)) return String(error);
  const lines = error.stderr.split('\n').filter((line) => /^[EW]: /.test(line));
  return lines.slice(-2).join(' ') || error.message;
}
