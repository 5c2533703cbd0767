/** Launches the processes of a VM in their confinement, and adds files to a running QEMU. */

import { existsSync, readlinkSync, realpathSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import type { Owner } from '../../../host/files.ts';
import type { DataPaths } from '../../../host/paths.ts';
import {
  addEntries,
  type ConfinedLaunchOptions,
  type ConfinedProcess,
  initOf,
  launchConfined,
  type RootEntry,
  removeUnusedEntries,
} from '../../../host/process/confine.ts';
import { minimalEnv } from '../../../host/process/launch.ts';
import { claimPidFile, type ProcessId, readPidFile } from '../../../host/process/pidfile.ts';
import { signalProcess, waitForExit } from '../../../host/process/terminate.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { guestAccount, vmGroupId } from '../guest-account.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { confinementFolder, PrivateRunFolder } from './run-folder.ts';

/** A symlink is only copied. The mount of its target would go unused, and the kernel is slow to discard a mount. */
function programFolder(path: string): RootEntry {
  try {
    const target = readlinkSync(path);
    return /^\/?usr\//.test(target) ? ['link', path, target] : ['read', path];
  } catch {
    return ['read', path];
  }
}

/** What every program needs. /etc comes without the mounts below it, such as /etc/pve. */
const systemEntries = (): RootEntry[] => [
  ['read', '/usr', 'recursive'],
  ['read', '/etc'],
  ['read', '/sys', 'recursive'],
  ...['/bin', '/sbin', '/lib', '/lib64'].map(programFolder),
  ['read', '/etc/hosts'],
  ['read', '/etc/resolv.conf'],
  ...['null', 'zero', 'full', 'random', 'urandom'].map((name): RootEntry => ['write', `/dev/${name}`]),
  ['link', '/dev/fd', '/proc/self/fd'],
  ...['stdin', 'stdout', 'stderr'].map(
    (name, fd): RootEntry => ['link', `/dev/${name}`, `/proc/self/fd/${fd}`],
  ),
];

export interface VmProcessOptions extends ConfinedLaunchOptions {
  readonly account: Owner;
  readonly folder: PrivateRunFolder;
  /** What the process may use, apart from the system's programs and its private folder. */
  readonly entries: readonly RootEntry[];
}

export function launchVmProcess(
  services: GuestServices,
  vmid: number,
  command: readonly string[],
  { account, folder, entries, ...options }: VmProcessOptions,
): Promise<ConfinedProcess> {
  folder.create(account);
  const ordered = rootEntries(services, folder, shareRunFiles(folder, entries));
  const env = { ...minimalEnv, ...options.env, TMPDIR: services.paths.qemuRun };
  return launchConfined({ account, group: vmGroupId(vmid), entries: ordered }, command, { ...options, env });
}

/** Returns the complete file system of a process that may use `entries`. Changes nothing. */
export function rootEntries(
  services: GuestServices,
  folder: PrivateRunFolder,
  entries: readonly RootEntry[],
): RootEntry[] {
  const all: RootEntry[] = [
    ...systemEntries(),
    ...entries,
    // /usr or a folder from `args` may contain the data of other guests.
    ...dataFolders(services).map((path): RootEntry => ['hide', path]),
    ['replace', services.paths.qemuRun, folder.path],
  ];
  // A folder comes before its content. Among equal paths, an entry that asks for the folder wins over hiding it.
  const rank = ([kind, path]: RootEntry) => path.split('/').length * 2 - (kind === 'hide' ? 1 : 0);
  return all.sort((a, b) => rank(a) - rank(b));
}

/** The path of a storage is not resolved, because it may be on a server that does not respond. */
function dataFolders({ paths, storage }: GuestServices): string[] {
  const storages = storage.configs().flatMap(({ properties }) => properties.path ?? []);
  const isApart = (path: string) => !/^\/(?:usr|etc)?\/?$/.test(path) && !path.startsWith(`${paths.root}/`);
  return [...new Set([realpathSync(paths.root), ...storages.filter(isApart)])];
}

/** Links the entries that are in the shared run folder into the private one, and returns the others. */
function shareRunFiles(folder: PrivateRunFolder, entries: readonly RootEntry[]): RootEntry[] {
  for (const [, path] of entries) if (folder.covers(path)) folder.share(path);
  return entries.filter(([, path]) => !folder.covers(path));
}

export const qemuFolder = (paths: DataPaths, vmid: number): PrivateRunFolder =>
  new PrivateRunFolder(paths, vmid, 'qemu');

const initPidFile = (paths: DataPaths, vmid: number): string =>
  join(confinementFolder(paths, vmid), 'init-pid');

/** Records the init process of a new QEMU and returns it. It belongs in the VM's cgroup, because QEMU ends with it. */
export function recordInit(paths: DataPaths, vmid: number, qemu: ProcessId): ProcessId | undefined {
  const init = initOf(qemu);
  if (init) claimPidFile(initPidFile(paths, vmid), init.pid);
  return init;
}

/** Returns the VM's QEMU, unless it is not running, or has been running since before it could be confined. */
export function confinedQemu(paths: DataPaths, vmid: number): ProcessId | undefined {
  const qemu = readPidFile(qemuRunPaths(paths, vmid).pid);
  return qemu && initOf(qemu) && existsSync(qemuFolder(paths, vmid).path) ? qemu : undefined;
}

/** Lets the running QEMU of a VM use more files. Does nothing if there is no confined QEMU. */
export async function allowQemu(
  paths: DataPaths,
  vmid: number,
  entries: readonly RootEntry[],
): Promise<void> {
  const qemu = entries.length === 0 ? undefined : confinedQemu(paths, vmid);
  if (qemu) await addEntries(qemu.pid, guestAccount().uid, shareRunFiles(qemuFolder(paths, vmid), entries));
}

/** Unmounts the disks and USB devices that the running QEMU of a VM has closed. Never rejects. */
export async function takeBackClosedFiles(
  { paths, log }: Pick<GuestServices, 'paths' | 'log'>,
  vmid: number,
): Promise<void> {
  const qemu = confinedQemu(paths, vmid);
  if (!qemu) return;
  await removeUnusedEntries(qemu.pid).catch((error: unknown) => {
    if (confinedQemu(paths, vmid))
      log.warn({ vmid, reason: messageOf(error) }, 'closed files could not be taken back from QEMU');
  });
}

/** Ends the init process of an exited QEMU, which cannot exit by itself in a frozen cgroup. Idempotent. */
export async function endInit(paths: DataPaths, vmid: number): Promise<void> {
  const init = readPidFile(initPidFile(paths, vmid));
  if (!init) return;
  signalProcess(init, 'SIGKILL');
  await waitForExit(init, 1000);
}

/** Removes the private folders of a VM whose processes have all exited. Idempotent. */
export function removePrivateFolders(paths: DataPaths, vmid: number): void {
  qemuFolder(paths, vmid).withdrawSockets();
  rmSync(confinementFolder(paths, vmid), { recursive: true, force: true });
}
