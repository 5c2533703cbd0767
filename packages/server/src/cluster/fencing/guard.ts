/**
 * Starts, queries and stops this node's guard process (packages/guard/main.c). Like a guest, the guard
 * outlives the daemon.
 */
import { spawn } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readDirOrEmpty, readTextIfPresent } from '../../host/files.ts';
import { installedPath } from '../../host/install-layout.ts';
import type { DataPaths } from '../../host/paths.ts';
import { cgroupMounts } from '../../host/process/cgroup.ts';
import { claimPidFile, readPidFile, removePidFile } from '../../host/process/pidfile.ts';
import { bootId } from '../../host/process/procfs.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { limits } from './keys.ts';

const program = installedPath('ryokan-guard');
/** Response timeouts. The `end` request gets longer because it waits for the cluster. */
const responseTimeoutMs = 3000;
const endTimeoutMs = 8000;

export const guardSocket = (paths: DataPaths): string => join(paths.run, 'guard.sock');
const pidFile = (paths: DataPaths): string => join(paths.run, 'guard.pid');
/** Records the revision of the running guard. */
const revisionFile = (paths: DataPaths): string => join(paths.run, 'guard.revision');
/**
 * Raise this if the daemon cannot work with an earlier guard or heartbeat process, or if a fix to them cannot wait for
 * the next reboot. The upgrade then replaces the guard, which leaves the guests unprotected for a moment.
 */
const guardRevision = '5';

/** What the guard does to a guest at the deadline. See docs/decisions/0022-riding-out-outages.md. */
export type FenceMethod = 'freeze' | 'hold' | 'kill' | 'reset';

export interface GuardStatus {
  /** In phase `alive`, heartbeats succeed and HA guests may run. In phase `resigned`, none may start. */
  readonly phase: 'waiting' | 'alive' | 'resigned' | 'frozen' | 'killing' | 'idle' | 'stopping';
  /** Time in ms since the last successful heartbeat was sent, or -1 if there has been none. */
  readonly heartbeatAge: number;
  readonly guests: number;
  /** The watchdog's identity string, or empty if no watchdog is running. */
  readonly watchdog: string;
  /** Watchdog timeout in seconds, as confirmed by the device. */
  readonly timeout: number;
  /** The reason why the watchdog is not running. */
  readonly problem: string;
  /** True if the last reboot was caused by the watchdog. */
  readonly resetLastTime: boolean;
  readonly realtime: boolean;
  readonly locked: boolean;
  /** Beginning and end of the last freeze in ms since boot, or 0. */
  readonly frozenAt: number;
  readonly frozenUntil: number;
  /** Whether the node's NFS traffic is blocked. */
  readonly holdsNfs: boolean;
}

export const isGuardRunning = (paths: DataPaths): boolean => readPidFile(pidFile(paths)) !== undefined;

export const isGuardOutdated = (paths: DataPaths): boolean =>
  readTextIfPresent(revisionFile(paths)) !== guardRevision;

/** Returns the parent cgroup of all guests, once for each cgroup hierarchy that can be used to kill them. */
function groupParents(controlGroup: string): string[] {
  const { v1, v2 } = cgroupMounts();
  const mounts = v1.cpu === undefined ? [v2?.path] : [v1.cpu, v1.freezer];
  return [...new Set(mounts.filter((mount) => mount !== undefined))].map((mount) =>
    join(mount, controlGroup),
  );
}

/** Starts the guard unless it is already running. `watchdog` is the device path. */
export function startGuard(paths: DataPaths, controlGroup: string, watchdog: string): void {
  if (isGuardRunning(paths)) return;
  const parents = groupParents(controlGroup);
  if (!existsSync(program) || parents.length === 0)
    throw new RyokanError(
      'unsupported',
      msg`[ha.noGuard] this node cannot protect HA guests: ${parents.length === 0 ? 'it has no control groups' : `${program} is missing`}`,
    );
  const heartbeat = [process.execPath, '--max-semi-space-size=2', installedPath('heartbeat.js'), paths.root];
  writeFileSync(revisionFile(paths), guardRevision);
  const child = spawn(
    program,
    [
      ...['serve', guardSocket(paths), watchdog, String(limits.deadline * 1000), String(limits.watchdog)],
      ...[...parents, '--', ...heartbeat],
    ],
    { detached: true, cwd: '/', stdio: 'ignore', env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' } },
  );
  child.on('error', () => {});
  if (child.pid !== undefined) claimPidFile(pidFile(paths), child.pid);
  child.unref();
}

/** Stops the guard cleanly, which also stops the watchdog. Returns false if the watchdog has to keep running. */
export async function endGuard(paths: DataPaths, mode: 'fenced' | 'open'): Promise<boolean> {
  if (!isGuardRunning(paths)) return true;
  const response = await sendGuardRequest(paths, `end ${mode}`, endTimeoutMs);
  if (response === 'ended') removePidFile(pidFile(paths));
  // In phase `stopping`, the guard may stay without its watchdog until the power is off.
  return response === 'ended' || response === 'disarmed';
}

/** Returns undefined if the guard is not running or does not respond. */
export async function guardStatus(paths: DataPaths): Promise<GuardStatus | undefined> {
  const response = isGuardRunning(paths) ? await sendGuardRequest(paths, 'status') : undefined;
  return response === undefined ? undefined : (JSON.parse(response) as GuardStatus);
}

const methodSuffixes: Readonly<Record<FenceMethod, string>> = {
  freeze: '*',
  hold: '~',
  kill: '',
  reset: '!',
};

export async function setGuardedGuests(
  paths: DataPaths,
  methods: ReadonlyMap<number, FenceMethod>,
  isSelfContained: (vmid: number) => boolean,
): Promise<void> {
  const words = [...methods].map(
    ([vmid, method]) =>
      `${vmid}${methodSuffixes[method]}${method === 'freeze' && isSelfContained(vmid) ? '=' : ''}`,
  );
  await sendGuardRequest(paths, ['guests', ...words].join(' '));
}

/** Changes the method of one guest ahead of the daemon's next list. Throws 'state' if the guard may use the old one. */
export async function announceMethod(paths: DataPaths, vmid: number, method: FenceMethod): Promise<void> {
  // A guard that starts later gets a current list.
  const response = await waitUntil(
    async () =>
      isGuardRunning(paths) ? sendGuardRequest(paths, `announce ${vmid}${methodSuffixes[method]}`) : 'ok',
    { intervalMs: 100, timeoutMs: responseTimeoutMs },
  );
  if (response === undefined || response === 'late')
    throw new RyokanError(
      'state',
      msg`[ha.cannotAttach] HA guest ${vmid} cannot open a disk while this node is not protected. Check the node with 'ha-manager status', and try again`,
    );
}

/** Kills the HA guests if they are frozen, for a node that will not wait for its cluster. */
export async function abandonFrozenGuests(paths: DataPaths): Promise<void> {
  await sendGuardRequest(paths, 'abandon');
}

/**
 * Tells the guard whether the machine is shutting down. If so, frozen guests no longer wait for the cluster: the
 * self-contained ones continue without a network, and the others are killed.
 */
export async function setGuardShutdown(paths: DataPaths, isOn: boolean): Promise<void> {
  if (isGuardRunning(paths)) await sendGuardRequest(paths, `shutdown ${isOn ? 'on' : 'off'}`);
}

/** Contains the ID of the boot in which an administrator has fenced this node. */
const fenceRecord = (paths: DataPaths): string => join(paths.run, 'fenced-boot');

export const wasFencedInThisBoot = (paths: DataPaths): boolean =>
  readTextIfPresent(fenceRecord(paths)) === bootId();

/** Records an administrator's fence until the next boot, because a disarm ends the guard. */
export const recordFence = (paths: DataPaths): Promise<void> => writeFile(fenceRecord(paths), bootId());

const discardedFolder = (paths: DataPaths): string => join(paths.run, 'guard-discarded');

/** Records that frozen guests could not continue, for the daemon to report. */
export async function recordDiscardedGuests(paths: DataPaths, vmids: readonly number[]): Promise<void> {
  await mkdir(discardedFolder(paths), { recursive: true });
  for (const vmid of vmids) await writeFile(join(discardedFolder(paths), String(vmid)), '');
}

/** Returns and forgets the guests of `recordDiscardedGuests`. */
export function takeDiscardedGuests(paths: DataPaths): number[] {
  const names = readDirOrEmpty(discardedFolder(paths));
  for (const name of names) rmSync(join(discardedFolder(paths), name), { force: true });
  return names.map(Number);
}

/** Sends a one-line request and returns the one-line response, or undefined if there is none. */
export function sendGuardRequest(
  paths: DataPaths,
  request: string,
  timeoutMs = responseTimeoutMs,
): Promise<string | undefined> {
  return new Promise((resolve) => {
    let response = '';
    const socket = connect(guardSocket(paths));
    socket.setTimeout(timeoutMs, () => socket.destroy());
    socket.on('data', (data) => {
      response += String(data);
    });
    socket.on('error', () => {});
    socket.on('close', () => resolve(response.endsWith('\n') ? response.trimEnd() : undefined));
    socket.write(`${request}\n`);
  });
}

/**
 * Returns a command prefix for running a program as part of an HA guest. The wrapper joins the given cgroups
 * and executes the program only if the guard allows the guest to run on this node. It must be started as
 * root.
 */
export const underGuard = (paths: DataPaths, vmid: number, groups: readonly string[]): string[] => [
  program,
  'enter',
  guardSocket(paths),
  String(vmid),
  ...groups,
  '--',
];

/** Returns a command that arms the watchdog at `path` and never feeds it. */
export const testWatchdogCommand = (path: string): string[] => [
  program,
  'test',
  path,
  String(limits.watchdog),
];
