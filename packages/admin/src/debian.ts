/** Debian packages: which of a list are missing, and installing them without a question. */
import { readFileSync } from 'node:fs';
import { symlink, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorCode, readTextIfPresent } from '@ryokan/server/host/files.ts';
import { ExecError, run } from '@ryokan/server/host/process/exec.ts';
import { note, Problem } from './terminal.ts';

/** How long another apt is waited for (ms). */
const lockPatience = 120_000;

/** The packages of a list for one release of Debian: one entry a line, `#` starts a comment. */
export function readPackageList(path: string, release: string = debianRelease()): string[] {
  return readFileSync(path, 'utf8')
    .split('\n')
    .map((line) => line.replace(/#.*/, '').trim())
    .filter(Boolean)
    .flatMap((entry) => packageFor(entry, release) ?? []);
}

/** Of `a [12] | b` the first that is not for another release. */
export function packageFor(entry: string, release: string): string | undefined {
  const fitting = entry
    .split('|')
    .map((alternative) => /^(\S+)(?: \[(\d+)\])?$/.exec(alternative.trim()))
    .find((match) => match && (match[2] === undefined || match[2] === release));
  return fitting?.[1];
}

/** `12`; empty for testing and for other distributions, which get what the newest release does. */
function debianRelease(): string {
  const text = readTextIfPresent('/etc/os-release') ?? '';
  return /^VERSION_ID="?(\d+)"?$/m.exec(text)?.[1] ?? '';
}

/** Those of `names` that are not fully installed; one call for all. */
export async function missingPackages(names: readonly string[]): Promise<string[]> {
  if (names.length === 0) return [];
  // biome-ignore lint/suspicious/noTemplateCurlyInString: dpkg-query's own placeholders
  const format = '--showformat=${db:Status-Status} ${Package}\\n';
  // Exit code 1: some names are unknown to dpkg, which is an answer too.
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
 * Installs those of `names` that are missing; returns them. Asks neither apt nor the network when none is. Throws a
 * Problem that says what apt said.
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
  if (missing.includes('lxc')) await keepLxcBridgeAway();
  if (missing.includes('etcd-server')) await keepEtcdServiceAway();
  try {
    await aptInstall(missing);
  } catch {
    // Most often the package lists are absent or old.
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
 * As it comes, the package lxc makes the bridge lxcbr0 with addresses and DHCP on every boot. Containers use the
 * bridges of the node, and its network is nobody's to change unasked. A file that is there already is somebody's
 * choice.
 */
async function keepLxcBridgeAway(): Promise<void> {
  const text = '# Written by Ryokan: containers use the bridges of the node.\nUSE_LXC_BRIDGE="false"\n';
  await writeFile('/etc/default/lxc-net', text, { flag: 'wx' }).catch((error: unknown) => {
    if (errorCode(error) !== 'EEXIST') throw error;
  });
}

/**
 * The package etcd-server starts a service of its own. A node runs etcd itself, and only in a cluster, so the service
 * is masked as systemctl does it. Machines that had the package before keep theirs.
 */
async function keepEtcdServiceAway(): Promise<void> {
  await symlink('/dev/null', '/etc/systemd/system/etcd.service').catch((error: unknown) => {
    // ENOENT: there is no systemd.
    if (!['EEXIST', 'ENOENT'].includes(errorCode(error))) throw error;
  });
}

function aptInstall(names: readonly string[]): Promise<unknown> {
  return apt(['install', '-y', '-q', '--no-install-recommends', ...names]);
}

/** Another apt at work (unattended upgrades) is waited for. */
async function apt(args: readonly string[]): Promise<unknown> {
  for (const end = Date.now() + lockPatience; ; await sleep(1000)) {
    try {
      return await runApt(args);
    } catch (error) {
      // apt waits by itself for the lock of dpkg, but not for that of the package lists.
      const isLocked = error instanceof ExecError && /Could not get lock|Unable to lock/.test(error.stderr);
      if (!isLocked || Date.now() > end) throw error;
    }
  }
}

function runApt(args: readonly string[]): Promise<unknown> {
  // A configuration file that differs stays as it is.
  const options = [
    `DPkg::Lock::Timeout=${lockPatience / 1000}`,
    'Dpkg::Options::=--force-confdef',
    'Dpkg::Options::=--force-confold',
  ];
  return run('apt-get', [...options.flatMap((one) => ['-o', one]), ...args], {
    env: { ...process.env, LC_ALL: 'C.UTF-8', DEBIAN_FRONTEND: 'noninteractive' },
  });
}

function lastLines(error: unknown): string {
  if (!(error instanceof ExecError)) return String(error);
  const lines = error.stderr.split('\n').filter((line) => /^[EW]: /.test(line));
  return lines.slice(-2).join(' ') || error.message;
}
