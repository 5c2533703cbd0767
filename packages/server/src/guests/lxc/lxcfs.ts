/**
 * Manages lxcfs, which provides /proc files that show a container's own memory, CPUs and uptime. On systemd
 * hosts, systemd runs lxcfs. Elsewhere, the first container start launches it. A single instance serves all
 * nodes and containers of the machine and outlives the daemon, because running containers have its files mounted.
 *
 * lxcfs is stopped by unmounting it, never by a signal. The kernel refuses that while a starting container has a file
 * open, and lxcfs exits only when the mounts of all containers have gone too.
 */
import { closeSync, existsSync, mkdirSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { readDirOrEmpty, removeFiles } from '../../host/files.ts';
import { type Mount, readMounts } from '../../host/mount-table.ts';
import type { DataPaths } from '../../host/paths.ts';
import { run } from '../../host/process/exec.ts';
import { launch } from '../../host/process/launch.ts';
import { claimPidFile, readPidFile, releasePidFile } from '../../host/process/pidfile.ts';
import { mountNamespaceOf } from '../../host/process/procfs.ts';
import { waitForExit } from '../../host/process/terminate.ts';
import { deadline } from '../../util/deadline.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { GuestServices } from '../core/guest-services.ts';
import { lxcfsRoot } from './host-input.ts';

const program = '/usr/bin/lxcfs';
/** Held by the process that is launching lxcfs, so that two nodes do not both mount one. */
const startLockFile = '/run/ryokan-lxcfs.lock';
/** Timeout for lxcfs to mount its file system. */
const mountTimeout = deadline(5_000, 'load');
const exitTimeoutMs = 1000;

/** Identifies the lxcfs that this node has started. */
const ownerFile = (paths: DataPaths): string => join(paths.run, 'lxcfs.owner');

/**
 * Starts lxcfs if necessary, and keeps it mounted until the result is disposed of. Returns undefined if lxcfs is
 * unavailable, in which case containers start without it.
 */
export async function holdLxcfs({ locks, paths, log }: GuestServices): Promise<Disposable | undefined> {
  const held = tryHold();
  if (held || existsSync('/run/systemd/system') || !existsSync(program)) return held;
  try {
    return await locks.with('lxcfs', () => withStartLock(async () => tryHold() ?? (await start(paths))));
  } catch (error) {
    log.warn({ reason: messageOf(error) }, 'lxcfs could not be started');
    return undefined;
  }
}

async function withStartLock<T>(work: () => Promise<T>): Promise<T> {
  const polling = { intervalMs: 20, timeoutMs: 2 * mountTimeout.ms() };
  if (!(await waitUntil(() => claimPidFile(startLockFile) === undefined, polling)))
    throw new Error(`another node holds ${startLockFile}`);
  try {
    return await work();
  } finally {
    releasePidFile(startLockFile);
  }
}

async function start(paths: DataPaths): Promise<Disposable | undefined> {
  // A killed lxcfs leaves a stale mount on which every access fails.
  if ((await readMounts()).some(isMainMount)) await run('umount', ['--lazy', lxcfsRoot]);
  mkdirSync(lxcfsRoot, { recursive: true });
  // lxcfs writes and locks this file itself. An unmounted instance may still be serving other mount namespaces.
  const ownPidFile = join(paths.run, 'lxcfs.pid');
  removeFiles([ownPidFile, ownerFile(paths)]);
  const lxcfs = launch(program, ['--pidfile', ownPidFile, lxcfsRoot], {
    log: join(paths.log, 'lxcfs.log'),
    pidFile: ownerFile(paths),
  });
  const polling = { intervalMs: 10, timeoutMs: mountTimeout.ms() };
  const outcome = await waitUntil(() => lxcfs.hasExited() || tryHold(), polling);
  return typeof outcome === 'object' ? outcome : undefined;
}

/** Opens a file of lxcfs if it is working. Reads the file, because the mount remains after the process has died. */
function tryHold(): Disposable | undefined {
  try {
    using files = new DisposableStack();
    const fd = files.adopt(openSync(join(lxcfsRoot, 'proc/uptime'), 'r'), closeSync);
    return readSync(fd, Buffer.alloc(64)) > 0 ? files.move() : undefined;
  } catch {
    return undefined;
  }
}

const isMainMount = ({ point, type }: Mount): boolean => point === lxcfsRoot && type === 'fuse.lxcfs';

/** Stops the lxcfs that this node has started, unless a container of any node is using it or is starting. */
export async function stopUnusedLxcfs(paths: DataPaths): Promise<void> {
  const lxcfs = readPidFile(ownerFile(paths));
  if (!lxcfs) return;
  // The node may run in another mount namespace than the caller.
  const [mount, another] = (await mountsOf(lxcfs.pid)).filter(isMainMount);
  if (!mount || another || (await isUsedByContainer(mount))) return;
  // umount exits with 32 if the mount is busy.
  const { code } = await run('umount', ['--namespace', String(lxcfs.pid), lxcfsRoot], { okCodes: [0, 32] });
  if (code !== 0) return;
  removeFiles([ownerFile(paths)]);
  await waitForExit(lxcfs, exitTimeoutMs);
}

async function isUsedByContainer({ device }: Mount): Promise<boolean> {
  const pids = readDirOrEmpty('/proc').map(Number).filter(Boolean);
  // One process represents each mount namespace.
  for (const pid of new Map(pids.map((pid) => [mountNamespaceOf(pid), pid])).values())
    if ((await mountsOf(pid)).some((mount) => mount.device === device && !isMainMount(mount))) return true;
  return false;
}

/** Returns an empty list for a process that has exited. */
const mountsOf = (pid: number): Promise<Mount[]> => readMounts(pid).catch(() => []);
