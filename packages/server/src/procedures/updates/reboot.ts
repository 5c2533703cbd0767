/** Decides whether the machine needs a reboot, and whether a reboot is safe. */
import { existsSync, statSync } from 'node:fs';
import { release, uptime } from 'node:os';
import { join } from 'node:path';
import { textOf } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { readDirOrEmpty, readTextIfPresent } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';
import { failedKernel, readTrialRecords } from './kernel-trial/state.ts';

export interface Machine {
  readonly root: string;
  /** Release of the running kernel, such as `6.12.43+deb13-amd64`. */
  readonly kernel: string;
  readonly bootTimeMs: number;
}

export const thisMachine = (): Machine => ({
  root: '/',
  kernel: release(),
  bootTimeMs: Date.now() - uptime() * 1000,
});

export const flavorOf = (kernel: string): string | undefined => /-([a-z][\w-]*)$/.exec(kernel)?.[1];

/** Returns the newest installed kernel of the running flavor, which is the one that the boot loader prefers. */
function newestKernel({ root, kernel }: Machine): string | undefined {
  return readDirOrEmpty(join(root, 'boot'))
    .flatMap((name) => /^vmlinuz-(.+)/.exec(name)?.[1] ?? [])
    .filter((candidate) => flavorOf(candidate) === flavorOf(kernel))
    .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
    .at(-1);
}

/** Returns the installed kernel that a reboot would start for the first time. It can have the running release. */
export function unbootedKernel(machine: Machine): string | undefined {
  const { root, kernel, bootTimeMs } = machine;
  const records = readTrialRecords(root);
  const { kernel: preferred, fallback, problem } = records.plan ?? {};
  // GRUB may prefer a new kernel of another flavor.
  const isPlanned = !problem && preferred !== fallback && preferred !== kernel;
  const next = failedKernel(records) ? fallback : isPlanned ? preferred : newestKernel(machine);
  const image = statSync(join(root, `boot/vmlinuz-${next}`), { throwIfNoEntry: false });
  // Debian's kernel packages create no marker, and an update may keep the name of the release.
  return image && (next !== kernel || image.ctimeMs > bootTimeMs) ? next : undefined;
}

/** The CPU loads new microcode only at boot, and these packages create no marker. */
const microcodePackages = ['intel-microcode', 'amd64-microcode'];

/** Other packages ask for a reboot only while they are being installed. */
export const updateNeedsReboot = (name: string): boolean =>
  name.startsWith('linux-image-') || microcodePackages.includes(name);

/** Returns the packages that require a reboot, as far as they are known, or undefined if none is required. */
export function rebootReasons(machine = thisMachine()): string[] | undefined {
  const { root, bootTimeMs } = machine;
  const marker = join(root, 'run/reboot-required');
  const packages = new Set(readTextIfPresent(`${marker}.pkgs`)?.split('\n').filter(Boolean));
  for (const name of microcodePackages) {
    // dpkg rewrites this file whenever it unpacks the package.
    const list = statSync(join(root, `var/lib/dpkg/info/${name}.list`), { throwIfNoEntry: false });
    if (list?.size && list.mtimeMs > bootTimeMs) packages.add(name);
  }
  const kernel = unbootedKernel(machine);
  if (kernel) return [...packages.add(`linux-image-${kernel}`)];
  return existsSync(marker) || microcodePackages.some((name) => packages.has(name))
    ? [...packages]
    : undefined;
}

/** Returns what the newest kernel lacks in comparison with the running one. */
export function bootProblem(machine = thisMachine()): Text | undefined {
  const newest = newestKernel(machine);
  if (!newest) return undefined;
  const filesOf = (kernel: string) => [
    ...(statSync(join(machine.root, `boot/initrd.img-${kernel}`), { throwIfNoEntry: false })?.size
      ? ['initrd.img']
      : []),
    ...readDirOrEmpty(join(machine.root, `lib/modules/${kernel}/updates/dkms`)).map((name) =>
      name.replace(/\.ko\..*/, '.ko'),
    ),
  ];
  const present = filesOf(newest);
  const missing = filesOf(machine.kernel).filter((name) => !present.includes(name));
  if (missing.length === 0) return undefined;
  return msg`[updates.kernelIncomplete] Kernel ${newest} lacks ${missing.join(', ')}. Check the free space in /boot and 'dkms status' before you reboot`;
}

/** Ceph's packages keep the data of a daemon in `osd/ceph-ID`, and cephadm keeps it in `FSID/osd.ID`. */
export function cephDaemonIds(kind: 'mon' | 'osd', folder = '/var/lib/ceph'): string[] {
  const idsIn = (parent: string, prefix: string) =>
    readDirOrEmpty(join(folder, parent)).flatMap((name) =>
      name.startsWith(prefix) ? name.slice(prefix.length) : [],
    );
  const clusters = readDirOrEmpty(folder).filter((name) => /^[\da-f-]{36}$/.test(name));
  return [
    ...new Set([...idsIn(kind, 'ceph-'), ...clusters.flatMap((fsid) => idsIn(fsid, `${kind}.`))]),
  ].sort();
}

/** Asks Ceph whether it can spare the monitors and OSDs of this machine. */
export async function cephProblem(): Promise<Text | undefined> {
  for (const kind of ['mon', 'osd'] as const) {
    const ids = cephDaemonIds(kind);
    if (ids.length === 0) continue;
    try {
      await run('ceph', [kind, 'ok-to-stop', ...ids], { timeout: 10_000 });
    } catch (error) {
      return msg`[updates.cephNotReady] Ceph cannot spare the node: ${textOf(error)}`;
    }
  }
  return undefined;
}
