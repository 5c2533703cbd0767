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
  return readFileSync(path, 'utf8')
    .split('\n')
    .map((line) => line.replace(/#.*/, '').trim())
    .filter(Boolean)
    .flatMap((entry) => packageFor(entry, release) ?? []);
}

/**
 * Picks a package from an entry such as `a [12] | b`. Returns the first alternative that applies to the given
 * release.
 */
export function packageFor(entry: string, release: string): string | undefined {
  const matching = entry
    .split('|')
    .map((alternative) => /^(\S+)(?: \[(\d+)\])?$/.exec(alternative.trim()))
    .find((match) => match && (match[2] === undefined || match[2] === release));
  return matching?.[1];
}

/**
 * Returns the release number, such as `12`. It is empty for Debian testing and other distributions, which get
 * the packages of the newest release.
 */
function debianRelease(): string {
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
  if (missing.includes('etcd-server')) await maskEtcdService();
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

/**
 * Masks the systemd service that the etcd-server package would start, in the same way as systemctl does. A
 * node runs its own etcd process, and only while the node is in a cluster. If the package was already
 * installed, its service is left alone.
 */
async function maskEtcdService(): Promise<void> {
  await symlink('/dev/null', '/etc/systemd/system/etcd.service').catch((error: unknown) => {
    // ENOENT means that systemd is not installed.
    if (!['EEXIST', 'ENOENT'].includes(errorCode(error))) throw error;
  });
}

function aptInstall(names: readonly string[]): Promise<unknown> {
  return apt(['install', '-y', '-q', '--no-install-recommends', ...names]);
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
