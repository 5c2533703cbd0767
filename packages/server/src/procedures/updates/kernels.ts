/** Lists the installed kernels, and decides which of them the machine still needs. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { nodeAptCleanupPlan } from '@ryokan/api/methods/node/packages.ts';
import { readDirOrEmpty, readTextIfPresent } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';
import { readTrialRecords } from './kernel-trial/state.ts';
import { flavorOf, type Machine } from './reboot.ts';

export type Kernel = ResultOf<typeof nodeAptCleanupPlan>['kernels'][number];

interface InstalledPackage {
  readonly name: string;
  readonly isHeld: boolean;
  readonly isConfigured: boolean;
  readonly bytes: number;
  readonly dependencies: readonly string[];
}

export const newestFirst = (a: string, b: string): number => b.localeCompare(a, 'en', { numeric: true });

export const releaseOfImage = (name: string): string | undefined =>
  /^linux-image-(\d.*)/.exec(name)?.[1]?.replace(/-(?:unsigned|dbg)$/, '');

export const bootFileBytes = (root: string, file: string, release: string): number =>
  statSync(join(root, 'boot', `${file}-${release}`), { throwIfNoEntry: false })?.size ?? 0;

async function installedPackages(root: string): Promise<InstalledPackage[]> {
  const fields = [
    'Package',
    'db:Status-Want',
    'db:Status-Status',
    'Installed-Size',
    'Depends',
    'Pre-Depends',
  ];
  const format = `--showformat=${fields.map((field) => `\${${field}}`).join('\t')}\n`;
  const args = [`--admindir=${join(root, 'var/lib/dpkg')}`, '--show', format];
  const { stdout } = await run('dpkg-query', args, { timeout: 120_000 });
  return stdout.split('\n').flatMap((line) => {
    const [name, want, status, kib, ...depends] = line.split('\t');
    if (!name || status === 'config-files' || status === 'not-installed') return [];
    const dependencies = depends.join().split(/[\s,|:]/);
    return {
      name,
      isHeld: want === 'hold',
      isConfigured: status === 'installed',
      bytes: Number(kib) * 1024,
      dependencies,
    };
  });
}

/** Returns the settings that select GRUB's default entry and the entry for the next boot. */
function bootSelection(root: string): string {
  const parts = readDirOrEmpty(join(root, 'etc/default/grub.d')).filter((name) => name.endsWith('.cfg'));
  return ['etc/default/grub', 'boot/grub/grubenv', ...parts.map((name) => `etc/default/grub.d/${name}`)]
    .flatMap((path) => readTextIfPresent(join(root, path))?.split('\n') ?? [])
    .filter((line) => !line.trimStart().startsWith('#'))
    .join('\n');
}

/**
 * Returns how many of the newest kernels a selection by position, such as `1>4`, depends on. Removing one of them
 * would make GRUB boot another kernel.
 */
function selectedByPosition(selection: string): number {
  const entriesPerKernel = /GRUB_DISABLE_RECOVERY=["']?true/.test(selection) ? 1 : 2;
  const positions = selection.matchAll(/(?:GRUB_DEFAULT|_entry)=["']?(?:.*> *)?(\d+)(?![\w.])/g);
  return Math.max(
    0,
    ...[...positions].map(([, position]) => Math.floor(Number(position) / entriesPerKernel) + 1),
  );
}

/** Returns the image, headers and build tools of a release, without those that `others` share with it. */
function packagesOf(release: string, others: readonly string[], installed: readonly InstalledPackage[]) {
  const versionOf = (kernel: string) => kernel.replace(`-${flavorOf(kernel)}`, '');
  const version = versionOf(release);
  const names = ['headers', 'modules', 'binary', 'base'].map((kind) => `linux-${kind}-${release}`);
  if (!others.some((other) => versionOf(other) === version))
    names.push(`linux-headers-${version}-common`, `linux-kbuild-${version}`);
  return installed.filter(({ name }) => releaseOfImage(name) === release || names.includes(name));
}

/** Returns the kernels, newest first. Those without `keep` can be removed. */
export async function listKernels({ root, kernel: running }: Machine): Promise<Kernel[]> {
  const installed = await installedPackages(root);
  const releases = [...new Set(installed.flatMap(({ name }) => releaseOfImage(name) ?? []))].sort(
    newestFirst,
  );
  const bootable = releases.filter(
    (release) =>
      ['vmlinuz', 'initrd.img'].every((file) => bootFileBytes(root, file, release) > 0) &&
      installed.some(({ name, isConfigured }) => isConfigured && releaseOfImage(name) === release),
  );
  const like = (kernel: string) => (other: string) => flavorOf(other) === flavorOf(kernel);
  // A kernel that is newer than the running one may never have booted, so an older one is the better fallback.
  const older = bootable.filter(like(running)).find((release) => newestFirst(running, release) < 0);
  const fallbacks = [readTrialRecords(root).state.proven, ...(older ? [older] : bootable.slice(0, 2))];
  const selection = bootSelection(root);
  const reasonToKeep = (release: string, own: readonly InstalledPackage[]): Kernel['keep'] => {
    if (release === running) return 'running';
    if (release === releases.find(like(release))) return 'newest';
    // If no kernel looks bootable, /boot is not mounted or has another layout.
    if (fallbacks.includes(release) || bootable.length === 0) return 'fallback';
    if (selection.includes(release) || own.some(({ isHeld }) => isHeld)) return 'pinned';
    if (releases.indexOf(release) < selectedByPosition(selection)) return 'pinned';
    const needsIt = (other: InstalledPackage) =>
      !own.includes(other) && own.some(({ name }) => other.dependencies.includes(name));
    return installed.some(needsIt) ? 'required' : undefined;
  };
  return releases.map((release) => {
    const own = packagesOf(
      release,
      releases.filter((other) => other !== release),
      installed,
    );
    const keep = reasonToKeep(release, own);
    const size = own.reduce((sum, { bytes }) => sum + bytes, bootFileBytes(root, 'initrd.img', release));
    return { release, packages: own.map(({ name }) => name), size, ...(keep ? { keep } : {}) };
  });
}
